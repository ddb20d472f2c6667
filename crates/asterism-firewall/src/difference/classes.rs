//! Groups the machines and addresses that neither of two firewalls can tell apart.
//!
//! Arrays of two have the value before the change, and then the value after it.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::firewall::Prefix;

use super::Machine;
use crate::{
    Policy,
    evaluate::Party,
    policy::{Groups, Station},
};

/// Some machines while they use some addresses of one family.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Class {
    /// The place of the machines in [`Classes::machines`].
    pub machines: usize,
    /// The place in [`FAMILIES`](crate::table::packet::FAMILIES).
    pub family: usize,
    pub parties: [Party; 2],
    /// Whether they may use such an address as their source.
    pub may_send: [bool; 2],
    /// The groups that name them, whatever their addresses; `None` unless they are VMs.
    named: [Option<Groups>; 2],
}

pub struct Classes {
    pub all: Vec<Class>,
    pub machines: Vec<Vec<Machine>>,
}

/// IP addresses that are in the same prefixes of rules.
struct Addresses {
    family: usize,
    /// Each stands for its addresses that are in no longer prefix. `None` stands for those in no prefix.
    prefixes: Vec<Option<Prefix>>,
}

impl Class {
    pub fn can_send_to(&self, target: &Self) -> bool {
        self.family == target.family && self.may_send.contains(&true)
    }

    /// Whether these are VMs that the `from` or `to` of a matching rule does not name.
    pub fn is_vm_by_address(&self, when: usize, end: Groups) -> bool {
        self.named[when].is_some_and(|named| named & end != end)
    }
}

impl Classes {
    pub fn of(policies: &[Policy; 2], has_outside: bool) -> Self {
        let (addresses, mut classes) = (addresses(policies), Self { all: Vec::new(), machines: Vec::new() });
        let mut alike = BTreeMap::<Vec<Class>, Vec<Machine>>::new();
        for mac in BTreeSet::from_iter(policies.iter().flat_map(|policy| policy.stations.keys())) {
            let stations = policies.each_ref().map(|policy| policy.station(Some(*mac)));
            if has_outside || !stations.iter().all(Station::is_outside) {
                let own = BTreeSet::from_iter(addresses.iter().map(|some| class(policies, &stations, some)));
                alike.entry(own.into_iter().collect()).or_default().push(Machine::Mac(*mac));
            }
        }
        // Outside machines are known by their addresses. Both families of one class are the same machines.
        let mut outside = BTreeMap::<_, (Vec<Class>, Vec<Machine>)>::new();
        for some in addresses.iter().filter(|some| has_outside && !some.is_multicast()) {
            let class = class(policies, &Default::default(), some);
            let (own, machines) = outside.entry(class.parties).or_default();
            own.push(class);
            machines.extend(some.prefixes.iter().copied().map(Machine::Outside));
        }
        for (own, machines) in alike.into_iter().chain(outside.into_values()) {
            let place = classes.machines.len();
            classes.all.extend(own.into_iter().map(|class| Class { machines: place, ..class }));
            classes.machines.push(machines);
        }
        classes
    }
}

impl Addresses {
    fn is_multicast(&self) -> bool {
        self.prefixes[0].is_some_and(Prefix::is_multicast)
    }
}

fn addresses(policies: &[Policy; 2]) -> Vec<Addresses> {
    let prefixes = BTreeSet::from_iter(policies.iter().flat_map(|policy| policy.prefixes_for(false).all()));
    let prefixes = prefixes.into_iter().map(|prefix| (usize::from(prefix.address().is_ipv6()), Some(prefix)));
    let mut alike = BTreeMap::<_, Vec<Option<Prefix>>>::new();
    for (family, prefix) in [(0, None), (1, None)].into_iter().chain(prefixes) {
        let groups = |policy: &Policy| {
            [true, false]
                .map(|is_guest| prefix.map_or(0, |it| policy.prefixes_for(is_guest).groups_around(it)))
        };
        let is_multicast = prefix.is_some_and(Prefix::is_multicast);
        alike.entry((family, is_multicast, policies.each_ref().map(groups))).or_default().push(prefix);
    }
    alike.into_iter().map(|((family, ..), prefixes)| Addresses { family, prefixes }).collect()
}

fn class(policies: &[Policy; 2], stations: &[Station; 2], addresses: &Addresses) -> Class {
    let parties = [0, 1].map(|when| policies[when].party(&stations[when], addresses.prefixes[0]));
    let may_send = |when: usize| {
        let (policy, station) = (&policies[when], &stations[when]);
        let is_usable = |prefix: &Option<Prefix>| prefix.is_none_or(|it| policy.may_use_part(station, it));
        // Addresses that make no difference to the rules need no search.
        !addresses.is_multicast()
            && (parties[when] == policy.party(station, None) || addresses.prefixes.iter().any(is_usable))
    };
    let named = stations.each_ref().map(|station| (!station.is_outside()).then_some(station.named));
    Class { machines: 0, family: addresses.family, parties, may_send: [0, 1].map(may_send), named }
}
