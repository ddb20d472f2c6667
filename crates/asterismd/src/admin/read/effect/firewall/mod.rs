//! What a change of a firewall does to VMs.

mod losses;
mod reach;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::{ApiError, v1};
use asterism_firewall::advice;
use asterism_model::{
    FeatureLevel, Listing, NetworkId, NetworkState, PrivateNetwork,
    config::Resource,
    firewall::{Admission, Firewall, FirewallMode, Policy},
};
use asterism_planner::vms::MemberTracker;
use futures::future::join_all;

use self::reach::{Opening, Reach};
use super::{Index, Origin, warning_about};
use crate::{
    admin::read::{Reader, firewall::Recorded, require_leading},
    base::busy::run_blocking,
    leader::LeadingView,
};

const SHORT_PAUSE: &str = "traffic may pause for up to 1 s";

/// A network whose policy changes, or the addresses to which that holds VMs.
struct Changed<'a> {
    /// `None` for a new network.
    old: Option<&'a PrivateNetwork>,
    new: &'a PrivateNetwork,
    /// The new firewall. A backup has older members, so this has those of the old one.
    firewall: Option<Firewall>,
    origin: Origin,
}

impl Reader {
    /// Adds the impacts and warnings of all changed firewalls.
    pub(super) async fn add_firewalls(
        &self,
        state: &NetworkState,
        next: &NetworkState,
        origin: Origin,
        effect: &mut v1::AppliedConfiguration,
    ) -> Result<(), ApiError> {
        effect.warnings.extend(opened_bridges(state, next));
        let all = next.networks().values().map(|new| (state.networks().get(&new.id), new));
        let changed = all.filter(|(old, new)| old.and_then(decisive) != decisive(new));
        let changed = Vec::from_iter(changed.map(|(old, new)| Changed::of(old, new, origin)));
        if changed.is_empty() {
            return Ok(());
        }
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let reaches = run_blocking(|| Vec::from_iter(changed.iter().map(Changed::reach)));
        let records =
            changed.iter().zip(&reaches).map(|(it, reach)| it.records(state, leading, reach.as_ref()));
        let records = join_all(Vec::from_iter(records)).await;
        run_blocking(|| {
            let index = Index::of(state, leading);
            let is_first = changed.iter().any(|it| it.firewalls()[0].is_none());
            let first = if is_first { self.with_first_members(next, leading) } else { BTreeMap::new() };
            let mut impacts = BTreeMap::new();
            for ((change, reach), recorded) in changed.iter().zip(&reaches).zip(records) {
                let found =
                    change.add_to(effect, &index, reach.as_ref(), recorded, first.get(&change.new.id));
                impacts.insert(Resource::Network(change.new.name.clone()).to_string(), found);
            }
            for change in &mut effect.changes {
                change.impacts.extend(impacts.remove(&change.resource).into_iter().flatten());
            }
        });
        Ok(())
    }

    /// New firewalls with the members that the leader would record, where it knows them already.
    fn with_first_members(
        &self,
        next: &NetworkState,
        leading: &LeadingView,
    ) -> BTreeMap<NetworkId, Firewall> {
        let report = MemberTracker::default().report(
            next,
            0,
            &leading.lanes,
            &leading.pool_pictures(),
            self.clock.tick(),
        );
        let Some(mut report) = report else { return BTreeMap::new() };
        let firewalls = report.ready.iter().filter_map(|id| {
            let members = report.networks.remove(id)?.into_iter().filter_map(|(mac, it)| Some((mac, it?)));
            Some((*id, Firewall::new((**next.networks().get(id)?.policy()?).clone(), members.collect())))
        });
        firewalls.collect()
    }
}

impl<'a> Changed<'a> {
    fn of(old: Option<&'a PrivateNetwork>, new: &'a PrivateNetwork, origin: Origin) -> Self {
        let mut firewall = new.firewall.clone();
        if let Some((firewall, old)) = firewall.as_mut().zip(old.and_then(|it| it.firewall.as_ref())) {
            firewall.members = old.members.clone();
        }
        Self { old, new, firewall, origin }
    }

    /// Whether a gateway or a router leads to other machines, before or after the change.
    fn has_outside(&self) -> bool {
        let mut both = self.old.into_iter().chain([self.new]);
        both.any(|it| it.gateway.is_some() || it.policy().is_some_and(|policy| !policy.routers.is_empty()))
    }

    /// What the rules open and close. Another mode changes that for all VMs, and has its own texts.
    fn reach(&self) -> Option<Reach<'_>> {
        let ([old, new], [before, after]) = (self.firewalls(), self.modes());
        let is_compared = after != FirewallMode::Off && (before == after || before == FirewallMode::Audit);
        old.zip(new).filter(|_| is_compared).map(|(old, new)| Reach::of(old, new, self.has_outside()))
    }

    fn firewalls(&self) -> [Option<&Firewall>; 2] {
        [self.old.and_then(|it| it.firewall.as_ref()), self.firewall.as_ref()]
    }

    fn modes(&self) -> [FirewallMode; 2] {
        self.firewalls().map(|it| it.map_or(FirewallMode::Off, |it| it.policy().mode))
    }

    /// Asks the switches only if traffic that passes now may be refused, so that other changes stay fast.
    async fn records(
        &self,
        state: &NetworkState,
        leading: &LeadingView,
        reach: Option<&Reach<'_>>,
    ) -> Option<Recorded> {
        let is_needed = match self.modes() {
            [FirewallMode::Audit, FirewallMode::Enforce] => true,
            [FirewallMode::Enforce, FirewallMode::Enforce] => reach.is_some_and(Reach::has_losses),
            _ => false,
        };
        if is_needed { Some(Recorded::read(state, leading, self.new.id).await) } else { None }
    }

    /// Adds the warnings and the reasons to ask, and returns the impacts.
    fn add_to(
        &self,
        effect: &mut v1::AppliedConfiguration,
        index: &Index<'_>,
        reach: Option<&Reach<'_>>,
        recorded: Option<Recorded>,
        first: Option<&Firewall>,
    ) -> Vec<v1::VmImpact> {
        let ([old, new], [before, after]) = (self.firewalls(), self.modes());
        let resource = Resource::Network(self.new.name.clone());
        let found = index.running(self.new.id, |_| true);
        let on_all = |text: &str, disconnects| {
            let impact =
                v1::VmImpact { text: text.into(), disconnects, vms: found.vms.iter().cloned().collect() };
            (!found.vms.is_empty() || !found.silent.is_empty()).then_some(impact)
        };
        let mut impacts = Vec::from_iter(self.pause().and_then(|text| on_all(text, false)));
        let mut warnings = self.warnings(first);
        if [before, after] == [FirewallMode::Off, FirewallMode::Enforce] {
            impacts.extend(on_all(
                "the rules are enforced without an audit, so it is unknown what they refuse",
                true,
            ));
        }
        if after == FirewallMode::Enforce && after != before {
            impacts.extend(first.or(new).and_then(|it| unfit_ports(index, self.new.id, it)));
        }
        if before == FirewallMode::Enforce && after != before {
            effect.ends_firewall = true;
            impacts.extend(on_all("traffic is no longer filtered", false));
        }
        effect.ends_firewall |= new.is_none();
        if let (Some(old), Some(new), Some(recorded)) = (old, new, recorded) {
            impacts.extend(losses::impacts(old, new, &recorded));
            impacts.extend(reach.iter().flat_map(|reach| reach.losses(&recorded)));
            effect.disconnects |= !recorded.gaps.is_empty();
            warnings.extend(recorded.gaps);
        }
        effect.disconnects |= impacts.iter().any(|it| it.disconnects);
        effect.warnings.extend(impacts.iter().map(|it| warning_about(&resource, &it.text, &it.vms)));
        effect.warnings.extend(warnings.iter().map(|text| warning_about(&resource, text, [])));
        for Opening { mut impact, is_spelled_out } in reach.iter().flat_map(|reach| reach.openings()) {
            if after == FirewallMode::Audit {
                impact.text.insert_str(0, "once the rules are enforced, ");
            }
            if !is_spelled_out || self.origin == Origin::Backup {
                effect.warnings.push(warning_about(&resource, &impact.text, &impact.vms));
            }
            impacts.push(impact);
        }
        impacts
    }

    /// Whether it is enforced and fails closed, before and after.
    fn fail_modes(&self) -> [bool; 2] {
        self.firewalls().map(|it| it.is_some_and(|it| it.policy().fails_closed()))
    }

    fn pause(&self) -> Option<&'static str> {
        let [was_closed, is_closed] = self.fail_modes();
        if let Some(text) = flows_pause(self.old?, self.new) {
            Some(text)
        } else if was_closed && !is_closed && self.modes()[1] == FirewallMode::Enforce {
            Some("traffic is not filtered for up to 1 s while the switches change their fail mode")
        } else {
            (was_closed != is_closed).then_some(SHORT_PAUSE)
        }
    }

    fn warnings(&self, first: Option<&Firewall>) -> Vec<String> {
        let ([old, new], [before, after]) = (self.firewalls(), self.modes());
        let mut warnings = Vec::new();
        if old.is_none() && after == FirewallMode::Audit {
            warnings.push(
                "the new firewall is in mode audit: all traffic passes until the mode is enforce".into(),
            );
        }
        // Each selector is pointed out when it is new, and again when the rules begin to count.
        let begins = before != after && after == FirewallMode::Enforce;
        let known = old.filter(|_| !begins).map(|it| it.policy().selectors()).unwrap_or_default();
        let all = first.or(new).into_iter().flat_map(|it| it.unmatched(it.policy().selectors()));
        let selectors: Listing<_> = all.filter(|it| !known.contains(it)).collect();
        warnings
            .extend((!selectors.is_empty()).then(|| format!("no VM of this network matches {selectors}")));
        let earlier = old.filter(|_| !begins).map(|it| &**it.policy());
        warnings.extend(first.or(new).into_iter().flat_map(|it| advice(it, earlier, self.has_outside())));
        if new.is_some_and(|it| it.policy().assigned_addresses) && self.new.subnet().is_none() {
            warnings.push("`assigned_addresses` holds no VM while the network has no subnet".into());
        }
        let [was_closed, is_closed] = self.fail_modes();
        if is_closed && !was_closed && !begins {
            warnings.push(
                "with `fail: closed`, a VM that starts or migrates has no network while no controller leads"
                    .into(),
            );
        } else if after == FirewallMode::Enforce && !is_closed && (begins || was_closed) {
            warnings.push("with `fail: open`, the VMs of a switch that restarts reach each other unfiltered until a leader has written the rules again".into());
        }
        warnings
    }
}

/// The pause of a network whose bridges begin or cease to have flows.
pub(super) fn flows_pause(old: &PrivateNetwork, new: &PrivateNetwork) -> Option<&'static str> {
    let moving = "traffic pauses for up to 3 s while the tunnels move to another bridge";
    (old.has_flows() != new.has_flows()).then_some(if old.trunk.is_none() { moving } else { SHORT_PAUSE })
}

/// The parts of a firewall that a change can alter.
fn decisive(network: &PrivateNetwork) -> Option<impl PartialEq> {
    network
        .firewall
        .as_ref()
        .map(|it| (it.policy(), (&it.assigned, &it.also_assigned, &it.declared), it.is_hardened))
}

/// What enforcement does to ports, whatever the rules say.
fn unfit_ports(index: &Index<'_>, network: NetworkId, firewall: &Firewall) -> Option<v1::VmImpact> {
    let cut_off = index.ports.get(&network)?.iter().filter(|it| {
        matches!(firewall.admission(it.port, it.guest), Admission::Taken(_) | Admission::NoAddress)
    });
    let vms = Vec::from_iter(cut_off.map(|port| index.name(port)));
    let text = "VMs are cut off whose port has no attached-mac, or the MAC address of another VM".into();
    (!vms.is_empty()).then_some(v1::VmImpact { text, disconnects: true, vms })
}

/// A bridge that leaves its network stays for its VMs. With `fail: open`, it loses its rules.
fn opened_bridges(state: &NetworkState, next: &NetworkState) -> Vec<String> {
    let opens = |policy: &Policy| {
        policy.mode == FirewallMode::Enforce
            && !(policy.fails_closed() && state.level() >= FeatureLevel::BARRIERS)
    };
    let enforced = state.networks().values().filter(|it| it.policy().is_some_and(|it| opens(it)));
    let shrunk = enforced.filter(|old| {
        let new = next.networks().get(&old.id);
        let staying = BTreeSet::from_iter(
            new.into_iter().flat_map(|new| next.participants_of(new)).map(|host| host.id),
        );
        state.participants_of(old).any(|host| !staying.contains(&host.id))
    });
    let text = "the firewall ends on each host that loses this network: VMs that stay on its bridge reach each other unfiltered";
    shrunk.map(|network| warning_about(&Resource::Network(network.name.clone()), text, [])).collect()
}
