//! The silent hosts that a wait must not skip, because they are what the change is about.

use std::collections::BTreeSet;

use asterism_api::v1::{self, Stage, goal::Wanted};
use asterism_client::health::first_contact;
use asterism_model::{
    PrivateNetwork,
    config::Resource,
    firewall::FirewallMode,
    unseen::{Opening, Way},
};
use asterism_planner::{
    LaneStatus,
    unseen::{StillOpen, has_never_answered, still_open, way_out},
    vms::known_vms,
};

use super::{
    measure::Moment,
    touched::{Touched, records},
};
use crate::leader::firewall::Lack;

impl Moment<'_> {
    /// What is still open of the resources that the request names, also from an earlier request.
    pub(super) fn still_open(&self, request: &v1::AwaitRequest, touched: &Touched) -> Vec<StillOpen<'_>> {
        let state = &self.view.state;
        let removed = request.goals.iter().filter(|goal| goal.wanted == Some(Wanted::Removed(true)));
        let removed = BTreeSet::from_iter(removed.map(|goal| goal.resource.as_str()));
        let prunes = removed.contains(Resource::Cluster.to_string().as_str());
        let is_named = |Opening { way, revision, .. }: &Opening| match way {
            _ if request.goals.is_empty() => *revision >= request.revision,
            Way::Host { name, .. } => removed.contains(format!("host/{name}").as_str()),
            Way::Gateway { network, .. } | Way::Pool { network, .. } | Way::Unencrypted { network } => {
                touched.networks.contains(network)
                    || removed.contains(format!("network/{}", state.last_name(*network)).as_str())
            }
        };
        still_open(state, &self.leading.lanes, |opening| prunes || is_named(opening))
    }

    /// Returns the obstacles. A named host that nothing could be written to is added to `goals`.
    pub(super) fn judge_silent(
        &self,
        request: &v1::AwaitRequest,
        touched: &Touched,
        goals: &mut v1::GoalProgress,
    ) -> Vec<String> {
        let (state, mut obstacles) = (&self.view.state, Vec::new());
        if request.include_unreachable {
            return obstacles;
        }
        let silent = |host| self.leading.lane(host).filter(|lane| self.is_unreachable(lane));
        for open in self.still_open(request, touched) {
            if let Some(lane) = open.hosts.iter().copied().find_map(silent) {
                obstacles.push(format!("{}; {}", open.sentence(state), way_out(state, lane.host)));
            }
        }
        obstacles.extend(records(state, &touched.networks).filter_map(|network| self.older_rules(network)));
        // Other hosts carry out a drain or a removal.
        let named =
            touched.hosts.iter().filter(|id| state.hosts().get(id).is_some_and(|it| it.is_eligible()));
        for lane in named.copied().filter_map(silent) {
            let (host, is_new) = (state.host_label(lane.host), has_never_answered(state, lane));
            if is_new && request.stage() == Stage::Verified {
                obstacles.push(format!("host {host} has never answered: {}", first_contact(&host)));
            } else if is_new || request.goals.len() == 1 {
                goals.empty.push(format!("host {host} is not programmed yet"));
            }
        }
        obstacles
    }

    /// Names a silent host that may have VMs, and whose last rules allow what the present ones refuse.
    fn older_rules(&self, network: &PrivateNetwork) -> Option<String> {
        let state = &self.view.state;
        let new = network.firewall.as_ref().filter(|it| it.policy().mode == FirewallMode::Enforce)?;
        let lanes = state.participants_of(network).filter_map(|host| self.leading.lane(host.id));
        let has_vms = |lane: &&LaneStatus| {
            known_vms(state, lane).is_none_or(|mut vms| vms.any(|vm| vm.network == network.id))
        };
        let is_silent = |lane: &&LaneStatus| {
            let lack = self.leading.firewalls.lack(network.id, lane.host);
            self.is_unreachable(lane) && matches!(lack, Some(Lack::Silent { .. }))
        };
        let lane = lanes.filter(is_silent).filter(has_vms).find(|lane| {
            let last = self.leading.firewalls.last_rules(network.id, lane.host).map(|old| &**old.policy());
            state.unseen().rules.get(&network.id).is_some_and(|rules| rules.hosts.contains(&lane.host))
                || new.policy().may_be_stricter_than(last)
        })?;
        Some(format!(
            "the VMs on {} may still reach each other by older rules of {}; {}",
            state.host_label(lane.host),
            network.name,
            way_out(state, lane.host)
        ))
    }
}
