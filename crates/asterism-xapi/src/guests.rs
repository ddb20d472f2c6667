//! Tracks what the watched records don't show about our networks: the names of their VMs, and which networks
//! are new.
//!
//! This module does no I/O: it selects the next VM to look up, and stores the result. VMs are not watched,
//! since their records are the largest and change most often.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{ObjectRef, pool_objects::POOL_NETWORK_KEY};
use tokio::time::Instant;

use crate::records::{Records, VmRecord};

/// How long a network counts as new. An import makes the VM's interface within a second of its network,
/// unless the pool's master is very busy.
const NEW_FOR: Duration = Duration::from_secs(10);
/// The maximum number of VMs per network that are looked up and shown by name.
const NAMED: usize = 100;
/// How long a VM's record is cached, since the VM may be renamed.
const CACHED_FOR: Duration = Duration::from_secs(600);

/// Data that supplements the watched records.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Guests {
    /// VMs with an interface on one of our networks, as far as they were looked up.
    pub vms: BTreeMap<ObjectRef, VmRecord>,
    /// Networks with our key that appeared a moment ago.
    pub new_networks: BTreeSet<ObjectRef>,
}

/// Maintains [`Guests`] during a session.
#[derive(Debug, Default)]
pub(crate) struct GuestTracker {
    known: Guests,
    /// When each network with our key was seen for the first time in this session.
    appeared: BTreeMap<ObjectRef, Instant>,
    /// The VMs to look up, each with the time of the last attempt.
    looked_up: BTreeMap<ObjectRef, Option<Instant>>,
}

impl GuestTracker {
    /// Updates the networks and VMs from the current records.
    pub(crate) fn update(&mut self, records: &Records, now: Instant) -> &Guests {
        let ours = records.networks.iter().filter(|(_, it)| it.other_config.contains_key(POOL_NETWORK_KEY));
        let mut vms: BTreeMap<&ObjectRef, BTreeSet<&ObjectRef>> =
            ours.map(|(network, _)| (network, BTreeSet::new())).collect();
        self.appeared.retain(|network, _| vms.contains_key(network));
        for network in vms.keys() {
            self.appeared.entry((*network).clone()).or_insert(now);
        }
        let new = self.appeared.iter().filter(|(_, at)| now < **at + NEW_FOR);
        self.known.new_networks = new.map(|(network, _)| network.clone()).collect();

        for vif in records.vifs.values() {
            let on = vif.network.as_ref().and_then(|network| vms.get_mut(network));
            if let (Some(on), Some(vm)) = (on.filter(|on| on.len() < NAMED), &vif.vm) {
                on.insert(vm);
            }
        }
        let vms: BTreeSet<&ObjectRef> = vms.into_values().flatten().collect();
        self.known.vms.retain(|vm, _| vms.contains(vm));
        self.looked_up.retain(|vm, _| vms.contains(vm));
        for vm in vms {
            self.looked_up.entry(vm.clone()).or_default();
        }
        &self.known
    }

    /// Returns the next VM that is due for a lookup, and records the attempt.
    pub(crate) fn next(&mut self, now: Instant) -> Option<ObjectRef> {
        let is_due = |looked_up: &Option<Instant>| looked_up.is_none_or(|at| at + CACHED_FOR <= now);
        let (vm, looked_up) = self.looked_up.iter_mut().find(|(_, looked_up)| is_due(looked_up))?;
        *looked_up = Some(now);
        Some(vm.clone())
    }

    /// Stores the result of a lookup; `None` if the VM no longer exists.
    pub(crate) fn learn(&mut self, vm: ObjectRef, record: Option<VmRecord>) {
        match record {
            Some(record) if self.looked_up.contains_key(&vm) => drop(self.known.vms.insert(vm, record)),
            Some(_) | None => drop(self.known.vms.remove(&vm)),
        }
    }

    /// The next time at which a network stops being new.
    pub(crate) fn changes_at(&self) -> Option<Instant> {
        self.known
            .new_networks
            .iter()
            .filter_map(|network| Some(*self.appeared.get(network)? + NEW_FOR))
            .min()
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::VmKind;
    use serde_json::json;

    use super::*;
    use crate::records::Class;

    fn reference(text: &str) -> ObjectRef {
        ObjectRef(text.to_owned())
    }

    fn records(vifs: &[(&str, &str)]) -> Records {
        let mut records = Records::default();
        let ours = json!({ "other_config": { POOL_NETWORK_KEY: "x" } });
        records.put(Class::Network, reference("ours"), &ours);
        records.put(Class::Network, reference("theirs"), &json!({}));
        for (index, (vm, network)) in vifs.iter().enumerate() {
            let vif = json!({ "VM": vm, "network": network });
            records.put(Class::Vif, reference(&format!("vif{index}")), &vif);
        }
        records
    }

    #[test]
    fn a_vm_on_a_network_of_ours_is_looked_up_once_in_a_while() {
        let (mut tracker, now) = (GuestTracker::default(), Instant::now());
        let both = records(&[("web", "ours"), ("web", "ours"), ("db", "theirs")]);
        tracker.update(&both, now);
        assert_eq!(tracker.next(now), Some(reference("web")));
        assert_eq!(tracker.next(now), None);
        let record = VmRecord { uuid: None, label: "web".into(), kind: VmKind::Vm };
        tracker.learn(reference("web"), Some(record.clone()));
        assert_eq!(tracker.update(&both, now).vms, BTreeMap::from([(reference("web"), record.clone())]));
        assert_eq!(tracker.next(now + CACHED_FOR), Some(reference("web")), "it may have another name");

        assert!(tracker.update(&records(&[("db", "ours")]), now).vms.is_empty());
        tracker.learn(reference("web"), Some(record));
        assert!(tracker.known.vms.is_empty(), "it has left meanwhile");
    }

    #[test]
    fn as_many_vms_are_looked_up_as_are_named() {
        let (mut tracker, now) = (GuestTracker::default(), Instant::now());
        let names: Vec<String> = (0..2 * NAMED).map(|number| format!("vm{number}")).collect();
        let vifs: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "ours")).collect();
        tracker.update(&records(&vifs), now);
        assert_eq!(std::iter::from_fn(|| tracker.next(now)).count(), NAMED);
    }

    #[test]
    fn a_network_is_new_for_a_while() {
        let (mut tracker, now) = (GuestTracker::default(), Instant::now());
        let new = BTreeSet::from([reference("ours")]);
        assert_eq!(tracker.update(&records(&[]), now).new_networks, new);
        assert_eq!(tracker.changes_at(), Some(now + NEW_FOR));
        assert_eq!(tracker.update(&records(&[]), now + NEW_FOR / 2).new_networks, new);
        assert!(tracker.update(&records(&[]), now + NEW_FOR).new_networks.is_empty());
        assert_eq!(tracker.changes_at(), None);
    }
}
