//! One network of each run has a firewall. Its VMs may probe each other, except on one port. Beside each of
//! them runs a *denied* VM, which may send nothing.

use std::time::{Duration, Instant};

use asterism_lab::{
    Cidr, Lab, Result, Vm, VmSpec,
    probe::{FORBIDDEN_PORT, LeakProbe},
    wait,
};

use super::{
    Options, TIMEOUT,
    setup::{BYSTANDER, MAIN, OTHER},
};

const DENIED: &str = "deny-";
/// The time between two forbidden probes of a pair.
const FORBIDDEN_INTERVAL: Duration = Duration::from_millis(20);
/// The name of the first rule.
pub(super) const FIRST_RULE: &str = "port";

/// The network with the firewall. Other properties of a run follow from the seed modulo 2, 3 and 4.
pub(super) fn network(options: &Options) -> &'static str {
    match options.seed % 5 {
        // Deliberate bugs add flows and ports to the other two.
        _ if options.broken.is_some() => BYSTANDER,
        0 | 1 => OTHER,
        2 | 3 => MAIN,
        _ => BYSTANDER,
    }
}

pub(super) fn is_denied(vm: &Vm) -> bool {
    vm.name().starts_with(DENIED)
}

/// Adds the denied VMs and the rules, which are not enforced yet.
pub(super) fn prepare(lab: &mut Lab, options: &Options) -> Result<()> {
    let network = network(options);
    let denied = Vec::from_iter(allowed_vms(lab, network).map(|vm| {
        let host = vm.host();
        let cidr = Cidr::new([172, 16, 100 + host.pool, host.host].into(), 16);
        VmSpec { name: denied_beside(vm), cidr, ..vm.spec().clone() }
    }));
    lab.add_vms(denied)?;
    // The denied VMs need ARP entries for the VMs that only answer.
    lab.silence_half_of_the_vms()?;
    let office = lab.office().map(|machine| format!("{}/32", machine.address()));
    let known = Vec::from_iter(allowed_vms(lab, network).map(|vm| lab.selector(vm)).chain(office)).join(" ");
    for words in [
        format!("set {network} --mode audit --default deny"),
        format!("group {network} known {known}"),
        format!("deny {network} {FIRST_RULE} --from known udp/{FORBIDDEN_PORT}"),
        format!("allow {network} probes --from known --to known udp"),
    ] {
        lab.ctl(&format!("firewall {words} --yes --wait verified"))?;
    }
    Ok(())
}

/// Starts forbidden probes within each host, between hosts, and from the VLAN. Enforces the rules once all
/// have been seen to arrive. Returns them with the time from which none may pass.
pub(super) fn enforce(lab: &Lab, options: &Options) -> Result<(LeakProbe, Instant)> {
    let (network, began) = (network(options), Instant::now());
    let vms = Vec::from_iter(allowed_vms(lab, network));
    let from_caller =
        |pair: &[_]| if Vm::only_answers(pair[0]) { (pair[1], pair[0]) } else { (pair[0], pair[1]) };
    let mut pairs = Vec::from_iter(vms.windows(2).map(from_caller));
    let outside = lab.site_machines().find(|machine| machine.spec().network == network);
    for vm in vms {
        pairs.push((lab.vm(&denied_beside(vm))?, vm));
        pairs.extend(outside.map(|machine| (machine, vm)));
    }
    let probe = LeakProbe::start(&pairs, FORBIDDEN_INTERVAL)?;
    wait::until("all forbidden probes pass the audit", TIMEOUT, || {
        let leaks = probe.since(began);
        let silent = pairs
            .iter()
            .find(|(from, to)| leaks.iter().all(|leak| leak.from != from.name() || leak.to != to.name()));
        silent.map_or(Ok(()), |(from, to)| Err(format!("none from {} to {}", from.name(), to.name())))
    })?;
    lab.ctl(&format!("firewall set {network} --mode enforce --yes --wait verified"))?;
    lab.wait_for_revalidation()?;
    Ok((probe, Instant::now()))
}

fn allowed_vms<'a>(lab: &'a Lab, network: &'a str) -> impl Iterator<Item = &'a Vm> {
    lab.vms().filter(move |vm| vm.spec().network == network && !is_denied(vm))
}

fn denied_beside(vm: &Vm) -> String {
    format!("{DENIED}{}", vm.host().flat())
}
