//! Decides whether a live star-center has lost its paths to the root while the link between the pools works.
//!
//! Only its standby's paths can show that. A link that fails, returns or loses packets does so for both
//! hosts, but not at the same moment. So those paths must be stable for some time, in current reports.

use asterism_model::{Host, HostId, Topology};

use super::tunnel_states::TunnelStates;
use crate::{
    base::{tick::Tick, timing},
    evidence::SessionEvidence,
};

impl TunnelStates<'_> {
    /// Whether a star-center has lost any host that connects the pools. A quick test before
    /// [`Self::cut_off_from`].
    pub fn may_be_cut_off(&self, center: HostId) -> bool {
        let Topology { pool_center, next_pool, stars, .. } = self.topology;
        let pools = pool_center.iter().map(|choice| choice.holder).chain(next_pool.map(|next| next.pool));
        pools
            .filter_map(|pool| stars.get(&pool))
            .flat_map(|star| star.standby.into_iter().chain([star.center.holder]))
            .any(|head| self.election.evidence.lost_since(center, head).is_some())
    }

    /// The time from which the center counts as cut off, unless the evidence changes.
    pub fn cut_off_from(&self, center: &Host, standby: &Host) -> Option<Tick> {
        let (evidence, uplinks) = (self.election.evidence, self.fabric().uplinks(center));
        let lost = latest(uplinks.iter().map(|uplink| evidence.lost_since(center.id, *uplink)))?;
        let working = || uplinks.into_iter().filter(|uplink| self.election.failure(*uplink).is_none());
        let ends = working().flat_map(|uplink| {
            [[center.id, uplink], [uplink, center.id], [standby.id, uplink], [uplink, standby.id]]
        });
        let lost = latest(ends.map(|end| self.watched_since(end)))?.max(lost);

        let proven = |uplink| self.proven_from(standby, uplink, lost);
        let first = working().filter_map(proven).min()?;
        // If a path of the standby is down too, the other one may just have been lucky.
        let lucky =
            |uplink| Some(evidence.lost_since(standby.id, uplink)?.max(first) + timing::STABLE_TUNNEL);
        let last = working().filter_map(|uplink| proven(uplink).or_else(|| lucky(uplink))).max()?;
        let agreeing = uplinks.iter().filter_map(|uplink| evidence.hosts.get(uplink)?.agreeing_since).max();
        Some(last.max(evidence.hosts.get(&center.id)?.lost_from(lost, agreeing, self.election.timeouts)))
    }

    /// Since when a host answers and has its end of a tunnel. A site that returns may have old rows.
    fn watched_since(&self, [near, far]: [HostId; 2]) -> Option<Tick> {
        let evidence = self.election.evidence;
        let SessionEvidence::Up { since } = evidence.hosts.get(&near)?.session else { return None };
        let Some(view) = evidence.view(self.network.id, near) else { return Some(since) };
        Some(view.evidence(far)?.configured.max(since))
    }

    /// The time from which the standby's path to an uplink proves that the link has worked since the center's
    /// paths were `lost`. `None` if that path is down.
    fn proven_from(&self, standby: &Host, uplink: HostId, lost: Tick) -> Option<Tick> {
        let (evidence, state) = (self.election.evidence, self.members.state());
        let multiplier = state.pool_link(standby.id, uplink).and_then(|link| state.bfd_multiplier(link));
        let wait = timing::cut_off(standby.min_bfd_ms > 0 || multiplier.is_some());
        let by_path = evidence.joined_since(standby.id, uplink)?.max(lost) + wait;
        // A path is up until its slowest tunnel has noticed a failure, so this network's tunnel counts too.
        let by_tunnel =
            |[near, far]: [HostId; 2]| match evidence.view(self.network.id, near)?.evidence(far)? {
                end if !end.lives() => Some(self.election.now + wait),
                end => (end.failures > 0).then(|| end.since + timing::STABLE_TUNNEL),
            };
        [[standby.id, uplink], [uplink, standby.id]].into_iter().filter_map(by_tunnel).chain([by_path]).max()
    }
}

/// The latest of the times. `None` if there are none, or one is unknown.
pub(super) fn latest(times: impl Iterator<Item = Option<Tick>>) -> Option<Tick> {
    times.collect::<Option<Vec<Tick>>>()?.into_iter().max()
}
