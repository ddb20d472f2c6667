//! What a change of a subnet does to VMs.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use asterism_api::{ApiError, v1};
use asterism_dhcp::Server;
use asterism_model::{Listing, NetworkState, PrivateNetwork, config::Resource, firewall::Mac};
use asterism_planner::verify::Kind;

use super::{Index, firewall::flows_pause, warning_about};
use crate::{
    admin::read::{Reader, require_leading},
    base::busy::run_blocking,
    leader::firewall::{Guests, problems},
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
        let changed = Vec::from_iter(both.filter(|[old, new]| {
            old.addresses.subnet != new.addresses.subnet
                || old.addresses.interfaces != new.addresses.interfaces
                || old.addresses.assignments != new.addresses.assignments && old.addresses.has_leases()
                || begins_to_guard(old, new)
        }));
        if changed.is_empty() {
            return Ok(());
        }
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let index = Index::of(state, leading);
        for [old, new] in changed {
            let resource = Resource::Network(new.name.clone());
            let running = index.running(new.id, |_| true).vms;
            let impacts =
                run_blocking(|| impacts([old, new], &running, Guests::of(state, leading, old).as_ref()));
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
fn impacts(
    [old, new]: [&PrivateNetwork; 2],
    running: &BTreeSet<String>,
    guests: Option<&Guests<'_>>,
) -> Vec<v1::VmImpact> {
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
        (None, Some(_)) => takeover(new).iter().for_each(|text| add(text, false, running)),
        (Some(_), None) => add(
            "VMs keep their addresses only until they restart, or until another DHCP server answers their renewal",
            true,
            running,
        ),
        (Some(_), Some(_)) => {
            let mut groups = BTreeMap::<_, BTreeSet<String>>::new();
            if let Some(([old, new], record)) =
                Server::of(old).zip(Server::of(new)).map(<[_; 2]>::from).zip(new.member_record())
            {
                for &mac in record.members.keys() {
                    let in_use = guests.and_then(|it| it.address_in_use(mac));
                    if let Some(impact) = LeaseImpact::of([&old, &new], mac, in_use) {
                        groups.entry(impact).or_default().insert(record.label(mac));
                    }
                }
            }
            groups.iter().for_each(|(impact, vms)| add(&impact.to_string(), impact.disconnects(), vms));
        }
        (None, None) => {}
    }
    impacts
}

/// What a change of a subnet does to one interface.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
enum LeaseImpact {
    #[strum(
        to_string = "VMs move to the new subnet at their next renewal, within 5 minutes. They lose their \
        connections, and do not reach each other until all have moved"
    )]
    Renumbered,
    #[strum(to_string = "VMs get another address when they next ask for one, and lose their connections")]
    Moved,
    #[strum(
        to_string = "VMs lose their address when they next ask, and wait until another VM has given up the new one"
    )]
    Interrupted,
    #[strum(to_string = "VMs lose their address, since the range is full")]
    Lost,
    #[strum(to_string = "VMs keep their address only until they restart, since the range is full")]
    Doomed,
    #[strum(
        to_string = "VMs get the new mask at their next renewal, within 5 minutes; until then, new VMs get only \
        addresses that these reach"
    )]
    Widened,
    #[strum(to_string = "VMs get other routes or DNS settings at their next renewal, within 5 minutes")]
    Reconfigured,
}

impl LeaseImpact {
    fn of([old, new]: [&Server; 2], mac: Mac, in_use: Option<Ipv4Addr>) -> Option<Self> {
        let [before, after] = [old, new].map(|it| it.addresses.assignments.address_of(mac));
        let [had, gets] = [old, new].map(|it| it.lease(mac));
        match (before?, after) {
            (_, None) => Some(if gets.is_some() { Self::Doomed } else { Self::Lost }),
            // The change is undone before the guest has followed it.
            (before, Some(after)) if before != after && in_use == Some(after) => None,
            (before, Some(after)) if before != after => Some(match (had, gets) {
                (Some(_), None) => Self::Interrupted,
                (Some(had), Some(gets)) if !had.neighbours().contains(gets.address) => Self::Renumbered,
                _ => Self::Moved,
            }),
            _ => match had.zip(gets)? {
                (had, gets) if gets.length < had.length => Some(Self::Widened),
                (had, gets) => {
                    ((had.routes, had.resolver) != (gets.routes, gets.resolver)).then_some(Self::Reconfigured)
                }
            },
        }
    }

    fn disconnects(self) -> bool {
        !matches!(self, Self::Widened | Self::Reconfigured)
    }
}

fn takeover(network: &PrivateNetwork) -> Option<String> {
    Some(format!(
        "other DHCP servers in this network no longer get requests, and no VM can use {}; a VM with a fixed \
         address in {} needs a pin, or it is cut off once another VM gets that address",
        network.addresses.server()?,
        network.subnet()?.dynamic_range()
    ))
}

/// A warning for the new pins that match no VM, if the VMs are known already.
fn unmatched_pins(old: &PrivateNetwork, new: &PrivateNetwork) -> Option<String> {
    let is_new = |vm: &&_| old.subnet().is_none_or(|it| !it.pins.contains_key(*vm));
    let pins = Listing::from_iter(new.member_record()?.unmatched(new.subnet()?.pins.keys().filter(is_new)));
    (!pins.is_empty()).then(|| format!("no VM of this network matches {pins} yet"))
}
