//! The recorded traffic that passes under one firewall, and will be refused under the next.
//!
//! Switches record refused connections one by one, and these are evaluated again.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1;
use asterism_firewall::{Attempt, Policy as Evaluator};
use asterism_model::{
    Listing,
    firewall::{Firewall, FirewallMode},
};

use super::reach::impact_on;
use crate::admin::read::firewall::{Recorded, label};

/// `new` is enforced.
pub fn impacts(old: &Firewall, new: &Firewall, recorded: &Recorded) -> Vec<v1::VmImpact> {
    let mut impacts = Vec::new();
    let [before, after] = [old, new].map(Evaluator::of);
    let is_audit = old.policy().mode == FirewallMode::Audit;
    let passes = |it: &Attempt| is_audit || before.evaluate(it).allowed;
    let attempts = recorded.refused.iter().map(|(_, it)| it.attempt);
    let (lost, kept): (Vec<_>, Vec<_>) = attempts.filter(passes).partition(|it| !after.evaluate(it).allowed);
    let narrower = kept.into_iter().filter(|it| is_audit && after.evaluate(it).is_partial).collect();
    for (what, attempts) in
        [("connections will be refused", lost), ("multicasts will reach only some VMs", narrower)]
    {
        if !attempts.is_empty() {
            let text =
                |it: &Attempt| format!("{} -> {} {}", label(old, it.from), label(old, it.to), it.traffic);
            let listed = Listing::from_iter(BTreeSet::from_iter(attempts.iter().map(text)));
            let ends = attempts.iter().flat_map(|it| [it.from.mac, it.to.mac]).flatten();
            impacts.push(impact_on(old, ends, format!("recorded {what} ({listed})"), true));
        }
    }

    let mut senders = BTreeMap::<&str, BTreeSet<String>>::new();
    for count in recorded.dropped.iter().filter(|_| is_audit) {
        senders.entry(&count.text).or_default().insert(count.from.clone());
    }
    impacts.extend(senders.into_iter().map(|(what, vms)| v1::VmImpact {
        text: format!("the firewall will drop {what}"),
        disconnects: true,
        vms: vms.into_iter().collect(),
    }));
    impacts
}
