//! New VMs in two pools get their addresses and their MTU by DHCP.

use std::{
    io::{self, Write as _},
    thread,
    time::Instant,
};

use anyhow::{Context as _, Result};
use asterism_lab::{HostName, driver::Testbed};

use super::{
    report::StepResult,
    testbed::{TIMEOUT, announce},
};

const NETWORK: &str = "orange";
const BYTES: usize = 1 << 20;

/// The VMs start with an MTU that is too large for the tunnels, so the transfer needs the right one.
pub(super) fn hand_out_addresses(testbed: &mut Testbed) -> Result<StepResult> {
    let (lab, options) = (&mut testbed.lab, ["--tunnels", "shared", "--subnet", "192.168.7.0/24"]);
    announce(&format!("   asterctl network create {NETWORK} --pool p1 --pool p2 {}", options.join(" ")));
    lab.create_network(NETWORK, &[1, 2], &[&options[..], &["--wait", "verified"]].concat())?;
    let (client, server) = ("web", "db");
    lab.add_new_guest(client, HostName::new(1, 1), NETWORK)?;
    lab.add_new_guest(server, HostName::new(2, 1), NETWORK)?;
    let start = Instant::now();
    let leases = [lab.start_dhcp(client)?, lab.start_dhcp(server)?];
    let took = start.elapsed();
    announce(lab.ctl(&format!("vm list --network {NETWORK} -o hosts"))?.trim_end());

    lab.wait_for_ping(client, server, TIMEOUT)?;
    let ends =
        lab.netns(client)?.connect(&lab.netns(server)?, (leases[1].cidr.address, 80).into(), TIMEOUT)?;
    let [mut sender, mut receiver] = ends.context("the VMs can't connect")?;
    sender.set_write_timeout(Some(TIMEOUT)).and(receiver.set_read_timeout(Some(TIMEOUT)))?;
    let sending = thread::spawn(move || sender.write_all(&vec![0; BYTES]));
    let arrived = io::copy(&mut receiver, &mut io::sink()).unwrap_or_default();
    drop(sending.join());
    Ok(StepResult::default()
        .invariant(arrived == BYTES as u64, || format!("{arrived} of {BYTES} bytes arrived"))
        .took("both had an address", took, None)
        .note(format!("MTU {}; 1 MiB crossed the pools", leases[0].mtu)))
}
