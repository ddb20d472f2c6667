//! `asterism-lab up`: starts a laboratory and keeps it until Ctrl-C.

use std::{process::ExitCode, time::Instant};

use anyhow::{Context, Result};
use asterism_lab::{Cidr, OFFICE, sandbox};
use clap::Args;

use super::{Size, server::Server, wire};

/// Leaves room for the headers of any tunnel around a packet of 1500 bytes.
const TRANSPORT_MTU_WITH_VLAN: u16 = 1600;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab up                                     3 controllers, 3 pools of 3 hosts
  asterism-lab up --xapi 1                            simulate an XCP-ng pool as p1
  asterism-lab up --pools 1 --hosts 2 --controllers 0 hosts only, for experiments with ovs-vsctl")]
pub(crate) struct Up {
    #[command(flatten)]
    size: Size,
    /// Do not initialize the cluster or register pools and hosts
    #[arg(long)]
    bare: bool,

    /// Give the hosts of p1 VLAN 120, with the machine `office` at 192.168.7.254, to try a gateway. The
    /// transport gets the MTU 1600, so that networks can have the VLAN's 1500
    #[arg(long)]
    vlan: bool,
}

impl Up {
    pub(super) fn run(self, name: &str) -> Result<ExitCode> {
        let inside = sandbox::enter_with(|| wire::bind(name).map(Some))?;
        let listener = inside.control.context("the control socket was not passed to the sandbox")?;
        let start = Instant::now();
        let mut builder = self.size.builder(0).shared_tunnels();
        if self.vlan {
            builder = builder.transport_mtu(TRANSPORT_MTU_WITH_VLAN);
        }
        let mut lab = builder.build()?;
        if self.vlan {
            let gateway = lab.add_vlan(1, OFFICE, Cidr::new([192, 168, 7, 254].into(), 24))?;
            eprintln!("A network reaches the machine `{OFFICE}` with `--gateway {gateway}`.");
        }
        if self.size.controllers > 0 && !self.bare {
            lab.bootstrap_cluster().inspect_err(|_| lab.show_logs())?;
        }
        self.greet(name, &lab.attachment(1), start);
        Server::new(lab, inside.init_pid_outside).serve(&listener)?;
        Ok(ExitCode::SUCCESS)
    }

    fn greet(&self, name: &str, attachment: &str, start: Instant) {
        let Size { pools, hosts, controllers, .. } = self.size;
        let flag = if name == "lab" { String::new() } else { format!(" --lab {name}") };
        eprintln!(
            "Started {pools} pools of {hosts} hosts and {controllers} controllers in {:.1} s. \
             Ctrl-C stops them and leaves nothing behind.\n\n\
             From another terminal:\n\
             \x20 asterism-lab{flag} status\n\
             \x20 asterism-lab{flag} exec p1/h1 -- ovs-vsctl show\n\
             \x20 asterism-lab{flag} ctl -- controller status\n\
             \x20 asterism-lab{flag} ctl -- network create blue --pool {attachment}\n\
             \x20 asterism-lab{flag} web\n\
             \x20 asterism-lab --help                       more commands and examples",
            start.elapsed().as_secs_f64()
        );
    }
}
