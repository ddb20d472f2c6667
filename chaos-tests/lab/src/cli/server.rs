//! Serves commands from other terminals. Each has its own thread; a lock serializes access to the laboratory.

use std::{
    fmt::Write as _,
    os::unix::net::{UnixListener, UnixStream},
    process,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use asterism_lab::{
    BridgeRef, Controller, Daemons, HostName, Lab, LabError, VmSpec, dhcp::Lease, probe::ProbePlan, wait,
};
use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};

use super::{
    remote::{Action, Cable, Node, ProbeCommand, VmCommand},
    wire::{self, Answer, Location, Request},
};

/// A laboratory that several terminals work on.
pub(super) struct Server {
    lab: Mutex<Lab>,
    init_pid: u32,
    since: Instant,
}

impl Server {
    pub(super) fn new(lab: Lab, init_pid: u32) -> Arc<Self> {
        Arc::new(Self { lab: Mutex::new(lab), init_pid, since: Instant::now() })
    }

    /// Serves until the process ends.
    pub(super) fn serve(self: &Arc<Self>, listener: &UnixListener) -> Result<()> {
        loop {
            let (stream, _) = listener.accept().context("waiting for commands")?;
            let server = Arc::clone(self);
            thread::spawn(move || server.handle(&stream));
        }
    }

    fn handle(&self, stream: &UnixStream) {
        // An abstract socket has no permissions. Only the user who started the laboratory maps to uid 0.
        if !getsockopt(stream, PeerCredentials).is_ok_and(|peer| peer.uid() == 0) {
            drop(wire::send(stream, &Answer::Refused("this laboratory belongs to another user".into())));
            return;
        }
        let answer = wire::receive(stream).and_then(|request| {
            let ends = matches!(request, Request::Act(Action::Down));
            let answer = self.answer(request)?;
            Ok((answer, ends))
        });
        let (answer, ends) = answer.unwrap_or_else(|error| (Answer::Refused(format!("{error:#}")), false));
        // The client may have disconnected.
        drop(wire::send(stream, &answer));
        if ends {
            process::exit(0); // the sandbox goes with us
        }
    }

    fn lab(&self) -> MutexGuard<'_, Lab> {
        self.lab.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, request: Request) -> Result<Answer> {
        match request {
            Request::Status => self.status().map(Answer::Text),
            Request::Locate { node } => self.locate(&node).map(Answer::Located),
            Request::Act(action) => self.act(action).map(Answer::Text),
        }
    }

    fn act(&self, action: Action) -> Result<String> {
        Ok(match action {
            Action::Vm(VmCommand::Add { name, host, network, bridge, address: Some(address), mtu }) => {
                let mut lab = self.lab();
                let bridge = match bridge {
                    Some(bridge) => BridgeRef::Named(bridge),
                    None => BridgeRef::OfNetwork(lab.network(&network)?.id),
                };
                let text = format!("{name} runs on {host}");
                let (host, cidr) = (host.parse()?, address.parse()?);
                lab.add_vm(VmSpec { name, host, network, bridge, cidr, mtu })?;
                text
            }
            Action::Vm(VmCommand::Add { name, host, network, address: None, .. }) => {
                let mut lab = self.lab();
                lab.add_new_guest(&name, host.parse()?, &network)?;
                let Lease { cidr, mtu } = lab.start_dhcp(&name)?;
                format!("{name} runs on {host}, and got the address {cidr} and the MTU {mtu} by DHCP")
            }
            Action::Vm(VmCommand::Move { name, host }) => {
                self.lab().move_vm(&name, host.parse()?)?;
                format!("{name} is on {host}")
            }
            Action::Site(command) => command.run(&mut self.lab())?,
            Action::Probe(probe) => self.probe(probe)?,
            Action::Cut(cable) => self.cable(cable, true)?,
            Action::Restore(cable) => self.cable(cable, false)?,
            Action::Freeze { node, ovsdb_only } => {
                let which = if ovsdb_only { Daemons::Ovsdb } else { Daemons::Both };
                self.each(&node, |lab, host| lab.freeze(host, which), Controller::pause)?;
                format!("{node} is frozen")
            }
            Action::Thaw(Node { node }) => {
                self.each(&node, Lab::thaw, Controller::resume)?;
                format!("{node} resumed")
            }
            Action::Kill(Node { node }) => {
                self.each(&node, Lab::kill_host, Controller::kill)?;
                format!("{node} killed")
            }
            Action::Start(Node { node }) => {
                self.each(&node, Lab::revive_host, Controller::start)?;
                format!("{node} is running")
            }
            Action::Reboot(Node { node }) => self.reboot(&node)?,
            Action::AddHost { pool, mute, unregistered } => self.add_host(&pool, mute, !unregistered)?,
            Action::Rows(Node { node }) => {
                serde_json::to_string_pretty(&self.lab().host(node.parse()?)?.rows()?.tables)?
            }
            Action::Down => "laboratory stopped".into(),
        })
    }

    fn status(&self) -> Result<String> {
        let mut lab = self.lab();
        let mut text = format!("up for {} s\n\n", self.since.elapsed().as_secs());
        writeln!(text, "{:<8} {:<10} {:<14} {:<22} BRIDGES", "HOST", "STATE", "TRANSPORT", "OVSDB")?;
        for host in lab.hosts() {
            let state = format!("{:?}", host.state());
            let bridges = host.vsctl().bridges().map_or_else(|_| "?".into(), |bridges| bridges.join(" "));
            let name = host.name();
            writeln!(
                text,
                "{:<8} {state:<10} {:<14} {:<22} {bridges}",
                name.to_string(),
                name.transport(),
                host.ovsdb_remote()
            )?;
        }
        if lab.vms().next().is_some() {
            writeln!(text, "\n{:<12} {:<8} {:<12} ADDRESS", "VM", "HOST", "NETWORK")?;
        }
        for vm in lab.vms() {
            let spec = vm.spec();
            writeln!(
                text,
                "{:<12} {:<8} {:<12} {}",
                vm.name(),
                vm.host().to_string(),
                spec.network,
                spec.cidr
            )?;
        }
        if lab.controllers().next().is_some() {
            writeln!(text, "\n{:<12} {:<10} ENDPOINT", "CONTROLLER", "STATE")?;
        }
        for controller in lab.controllers_mut() {
            let state = format!("{:?}", controller.state());
            writeln!(text, "c{:<11} {state:<10} {}", controller.node(), controller.endpoint())?;
        }
        writeln!(text, "\n{}", lab.describe_sites().join("\n"))?;
        Ok(text.trim_end().to_owned())
    }

    fn locate(&self, node: &str) -> Result<Location> {
        let mut lab = self.lab();
        let netns = lab.netns(node)?.name().to_owned();
        let host = node.parse::<HostName>().ok().and_then(|name| lab.host(name).ok());
        let of_host = host.map(|host| (host.environment(), host.dir().join("ovs-vswitchd.log")));
        let (environment, log) = match (of_host, controller_number(node)) {
            (Some((environment, log)), _) => (environment, Some(log)),
            (None, Some(number)) => {
                (Vec::new(), lab.controller_mut(number).ok().map(|controller| controller.log()))
            }
            (None, None) if node == "operator" => (lab.operator_environment(), None),
            (None, None) => (Vec::new(), None),
        };
        Ok(Location {
            init_pid: self.init_pid,
            netns,
            environment: environment.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
            log: log.map(|path| path.display().to_string()),
        })
    }

    fn probe(&self, ProbeCommand { seconds, interval_ms, pair, ring }: ProbeCommand) -> Result<String> {
        let interval = Duration::from_millis(interval_ms);
        let length = Duration::try_from_secs_f64(seconds).ok().filter(|length| length.as_secs() < 3600);
        let length = length.with_context(|| format!("--seconds {seconds}: expected 0 to 3600"))?;
        let probe = {
            let lab = self.lab();
            let plan = match (pair.as_slice(), ring) {
                ([], true) => ProbePlan::new().ring(lab.vms(), interval),
                ([], false) => ProbePlan::new().all_pairs(lab.vms(), interval),
                (pairs, _) => {
                    pairs.iter().fold(ProbePlan::new(), |plan, (from, to)| plan.pair(from, to, interval))
                }
            };
            if plan.flows().is_empty() {
                bail!("probing needs two VMs in one network; add them with `asterism-lab vm add`");
            }
            lab.probe(&plan)?
        };
        let start = probe.mark();
        // The lock is not held here, so other commands can inject faults during the probe.
        wait::pause(length);
        Ok(probe.report(start).to_string())
    }

    fn cable(&self, Cable { node, link }: Cable, pulled: bool) -> Result<String> {
        let underlays = link.underlays();
        let mut lab = self.lab();
        match (controller_number(&node), pulled) {
            (Some(number), true) => lab.isolate_controller(number)?,
            (Some(number), false) => lab.rejoin_controller(number)?,
            (None, true) => underlays.iter().try_for_each(|underlay| lab.cut(node.parse()?, *underlay))?,
            (None, false) => {
                underlays.iter().try_for_each(|underlay| lab.restore(node.parse()?, *underlay))?
            }
        }
        Ok(format!("{node}: {}", if pulled { "cut" } else { "restored" }))
    }

    fn reboot(&self, node: &str) -> Result<String> {
        let name: HostName = node.parse()?;
        let mut lab = self.lab();
        lab.reboot_host(name)?;
        let count = lab.vms().filter(|vm| vm.host() == name).count();
        lab.replug_vms(name)?;
        Ok(format!("{name} rebooted with an empty OVSDB; {count} VMs reattached"))
    }

    fn add_host(&self, pool: &str, mute: bool, register: bool) -> Result<String> {
        let number = pool.strip_prefix('p').and_then(|number| number.parse().ok());
        let number = number.with_context(|| format!("invalid pool {pool}: expected p1, p2 ..."))?;
        let mut lab = self.lab();
        let name = if mute { lab.add_mute_host(number)?.name() } else { lab.add_host(number)? };
        if register && lab.controllers().next().is_some() && !lab.is_behind_xapi(number) {
            lab.register_host(name)?;
        }
        Ok(format!("{name} is running"))
    }

    /// Applies the host action or the controller action, depending on the node's name.
    fn each(
        &self,
        node: &str,
        host: impl FnOnce(&mut Lab, HostName) -> Result<(), LabError>,
        controller: impl FnOnce(&mut Controller) -> Result<(), LabError>,
    ) -> Result<()> {
        let mut lab = self.lab();
        match controller_number(node) {
            Some(number) => controller(lab.controller_mut(number)?)?,
            None => host(&mut lab, node.parse()?)?,
        }
        Ok(())
    }
}

fn controller_number(node: &str) -> Option<u8> {
    node.strip_prefix('c')?.parse().ok()
}
