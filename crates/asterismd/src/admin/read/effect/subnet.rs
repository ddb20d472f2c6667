//! What a change of a subnet does to VMs.

use std::collections::BTreeSet;

use asterism_api::{ApiError, v1};
use asterism_model::{
    Listing, NetworkState, PrivateNetwork, addresses::Subnet, config::Resource, firewall::Mac,
};
use asterism_planner::verify::Kind;

use super::{Index, firewall::flows_pause, warning_about};
use crate::{
    admin::read::{Reader, require_leading},
    base::busy::run_blocking,
    leader::firewall::problems,
};

impl Reader {
    /// Adds the impacts and warnings of all changed subnets.
    pub(super) fn add_subnets(
        &self,
        state: &NetworkState,
        next: &NetworkState,
        effect: &mut v1::AppliedConfiguration,
    ) -> Result<(), ApiError> {
        let both = next.networks().values().filter_map(|new| Some([state.networks().get(&new.id)?, new]));
        let changed =
            Vec::from_iter(both.filter(|[old, new]| {
                old.addresses.subnet != new.addresses.subnet || begins_to_guard(old, new)
            }));
        if changed.is_empty() {
            return Ok(());
        }
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let index = Index::of(state, leading);
        for [old, new] in changed {
            let resource = Resource::Network(new.name.clone());
            let impacts = run_blocking(|| impacts(old, new, &index.running(new.id, |_| true).vms));
            effect.disconnects |= impacts.iter().any(|it| it.disconnects);
            effect.warnings.extend(impacts.iter().map(|it| warning_about(&resource, &it.text, &it.vms)));
            effect.warnings.extend(unmatched_pins(old, new).map(|text| warning_about(&resource, &text, [])));
            if begins_to_guard(old, new) {
                let problems = problems(state, leading, old, &self.clock).into_iter();
                let texts = problems.filter(|it| it.kind == Kind::DuplicateAddress).map(|it| it.text);
                let text = |text| format!("{text}; a VM that uses the address of another will be cut off");
                effect.warnings.extend(BTreeSet::from_iter(texts).into_iter().map(text));
            }
            if let Some(change) = effect.changes.iter_mut().find(|it| it.resource == resource.to_string()) {
                change.impacts.extend(impacts);
            }
        }
        Ok(())
    }
}

/// Whether switches begin to drop the claims of another VM's address, as when an upgrade is finalized.
fn begins_to_guard(old: &PrivateNetwork, new: &PrivateNetwork) -> bool {
    let is_hardened = |network: &PrivateNetwork| network.member_record().is_some_and(|it| it.is_hardened);
    old.subnet().is_some() && !is_hardened(old) && is_hardened(new)
}

/// The impacts that concern at least one VM. `running` are the VMs of the network.
fn impacts(old: &PrivateNetwork, new: &PrivateNetwork, running: &BTreeSet<String>) -> Vec<v1::VmImpact> {
    let mut impacts = Vec::new();
    let mut add = |text: &str, disconnects, vms: &BTreeSet<String>| {
        let impact = v1::VmImpact { text: text.into(), disconnects, vms: vms.iter().cloned().collect() };
        impacts.extend((!vms.is_empty()).then_some(impact));
    };
    // A change of the firewall names the pause itself.
    if let Some(text) = flows_pause(old, new).filter(|_| old.policy() == new.policy()) {
        add(text, false, running);
    }
    match (old.subnet(), new.subnet()) {
        (None, Some(subnet)) => add(&takeover(subnet), false, running),
        (Some(_), None) => add("VMs keep their addresses only until they restart", true, running),
        (Some(_), Some(_)) => {
            let members = |is_affected: &dyn Fn(Mac) -> bool| {
                let all = new.member_record().into_iter().flat_map(|it| it.members.iter());
                all.filter(|(mac, _)| is_affected(**mac)).map(|(_, it)| it.label().to_owned()).collect()
            };
            let addresses = |mac| [old, new].map(|it| it.assigned_address(mac));
            let moved =
                members(&|mac| matches!(addresses(mac), [Some(before), Some(after)] if before != after));
            add(
                "VMs get another address when they next ask for one, and lose their connections",
                true,
                &moved,
            );
            let left = members(&|mac| matches!(addresses(mac), [Some(_), None]));
            add("VMs lose their address, since the range is full", true, &left);
        }
        (None, None) => {}
    }
    impacts
}

fn takeover(subnet: &Subnet) -> String {
    format!(
        "other DHCP servers in this network no longer get requests, and no VM can use {}; a VM with a fixed \
         address in {} needs a pin, or it is cut off once another VM gets that address",
        subnet.server(),
        subnet.dynamic_range()
    )
}

/// A warning for the new pins that match no VM, if the VMs are known already.
fn unmatched_pins(old: &PrivateNetwork, new: &PrivateNetwork) -> Option<String> {
    let record = new.member_record().filter(|it| it.is_ready)?;
    let matched = BTreeSet::from_iter(record.members.keys().flat_map(|mac| record.selectors_for(*mac)));
    let is_new = |vm: &&_| old.subnet().is_none_or(|it| !it.pins.contains_key(*vm));
    let pins =
        Listing::from_iter(new.subnet()?.pins.keys().filter(is_new).filter(|vm| !matched.contains(*vm)));
    (!pins.is_empty()).then(|| format!("no VM of this network matches {pins} yet"))
}
