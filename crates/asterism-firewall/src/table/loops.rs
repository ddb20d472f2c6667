//! The flows that block a port which sends from the MAC address of another VM, as a loop or a thief does.
//!
//! They come first on each bridge that has flows, also in an audit and without a firewall.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::firewall::{Admission, Mac};
use asterism_openflow::{Action::Call, Field, Flow};

use super::{MAX_PORTS, Ports, layout::*, limits::hold, packet::*, put_in_front};
use crate::{DropReason, Policy};

/// Puts the guard in front of the other flows of a bridge. Ports that no leader has seen have none.
pub fn with_loop_guard(mut flows: Vec<Flow>, policy: &Policy, ports: &Ports) -> Vec<Flow> {
    let forward = put_in_front(&mut flows, LOOPS);
    let mut add =
        |table, priority, matches, actions| flows.push(Flow::new(table, priority, matches, actions));
    add(LOOPS, OTHERWISE, Vec::new(), vec![Call(OWN_VM)]);
    add(OWN_VM, OTHERWISE, Vec::new(), vec![Call(NO_LOOP)]);
    add(OTHER_VM, OTHERWISE, Vec::new(), vec![Call(NO_LOOP)]);
    add(NO_LOOP, OTHERWISE, Vec::new(), forward);
    for mac in policy.firewall.members.keys() {
        add(OTHER_VM, GENERAL, vec![address(Field::EthSrc, *mac)], vec![hold(LOOPS, DropReason::Loop)]);
    }
    let interfaces = interfaces_by_vm(policy);
    for (&number, &admission) in ports.vms.iter().take(MAX_PORTS) {
        let own = match admission {
            Admission::Member(mac) | Admission::Unknown(mac) if policy.is_exempt(mac) => continue,
            Admission::Member(mac) => {
                let siblings = policy.firewall.members.get(&mac).and_then(|it| interfaces.get(&*it.vm));
                siblings.into_iter().flatten().copied().chain(policy.further_macs(mac)).collect()
            }
            // The hypervisor has given it that address. The firewall or an alarm deals with a duplicate.
            Admission::Unknown(mac) | Admission::Taken(mac) => BTreeSet::from([mac]),
            Admission::NoAddress => BTreeSet::new(),
        };
        add(OWN_VM, GENERAL, vec![from_port(number)], vec![Call(OTHER_VM)]);
        for mac in own {
            add(OWN_VM, SPECIFIC, vec![from_port(number), address(Field::EthSrc, mac)], vec![Call(NO_LOOP)]);
        }
    }
    flows
}

/// The MAC addresses of each VM. A bond in the guest uses one of them on all its interfaces.
pub(super) fn interfaces_by_vm(policy: &Policy) -> BTreeMap<&str, Vec<Mac>> {
    let mut all = BTreeMap::<_, Vec<Mac>>::new();
    for (mac, member) in policy.firewall.members.iter() {
        all.entry(member.vm.as_str()).or_default().push(*mac);
    }
    all
}
