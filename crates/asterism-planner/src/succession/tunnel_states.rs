//! The BFD state of the tunnels that a planned move depends on.
//!
//! Only hosts that answer and have a choice are considered. A host that does not answer, is dead, or can't
//! have the network's bridge delays nothing, and a host with a single uplink has no other path.

use asterism_model::{BfdState, Host, HostId, PrivateNetwork, Topology, Uplinks};

use crate::{Tick, elect::Election, links::Fabric, participants::Participants, timing};

/// The tunnels of one network.
pub(super) struct TunnelStates<'a> {
    pub election: Election<'a>,
    pub members: &'a Participants<'a>,
    pub network: &'a PrivateNetwork,
    pub topology: &'a Topology,
}

impl TunnelStates<'_> {
    fn fabric(&self) -> Fabric<'_> {
        Fabric::with(self.members, self.network, self.topology)
    }

    fn link(&self, host: HostId, peer: HostId) -> Option<BfdState> {
        self.election.evidence.link(self.network.id, host, peer)
    }

    /// Whether both ends report the tunnel as up and usable.
    pub fn is_up(&self, one: HostId, other: HostId) -> bool {
        [self.link(one, other), self.link(other, one)] == [Some(BfdState::Up); 2]
    }

    /// Whether the tunnel is alive, even if it is drained.
    pub fn lives(&self, one: HostId, other: HostId) -> bool {
        let lives = |state| matches!(state, Some(BfdState::Up | BfdState::Drained));
        lives(self.link(one, other)) && lives(self.link(other, one))
    }

    /// Whether the host reports how it forwards the network's frames.
    fn reports(&self, host: HostId) -> bool {
        self.election.evidence.answers(host) && self.election.failure(host).is_none()
    }

    /// Whether the host reports this, and has more than one uplink.
    fn has_choice(&self, host: HostId) -> bool {
        let has_bonds = |host: &Host| host.uplinks == Uplinks::Several;
        self.members.get(host).is_some_and(has_bonds) && self.reports(host)
    }

    /// The peers to which the tunnels of a future center do not work yet: the hosts below it, the hosts above
    /// it, and the current center, which will be below it.
    pub fn not_ready(&self, standby: &Host, center: HostId) -> Vec<HostId> {
        let fabric = self.fabric();
        let below = fabric.downlinks(standby).into_iter().filter(|peer| self.has_choice(*peer));
        let above = fabric.uplinks(standby).into_iter().filter(|peer| *peer != center && self.reports(*peer));
        let mut missing: Vec<HostId> =
            below.chain(above).filter(|peer| !self.is_up(standby.id, *peer)).collect();
        let is_below = fabric.uplinks(standby).contains(&center);
        if is_below && self.reports(center) && !self.lives(standby.id, center) {
            missing.push(center);
        }
        missing
    }

    /// The hosts below without another path.
    pub fn without_other_path(&self, host: &Host) -> Vec<HostId> {
        let fabric = self.fabric();
        let has_other = |below: &Host| {
            let others = fabric.uplinks(below).into_iter().filter(|uplink| *uplink != host.id);
            others.into_iter().any(|uplink| self.is_up(below.id, uplink))
        };
        let below = fabric.downlinks(host).into_iter().filter(|below| self.has_choice(*below));
        below.filter(|below| !self.members.get(*below).is_some_and(has_other)).collect()
    }

    /// The hosts below that were told to leave, but may still send through the host.
    pub fn not_gone(&self, host: &Host) -> Vec<HostId> {
        let fabric = self.fabric();
        let must_leave = |below: &HostId| fabric.is_drained(host, *below) && self.has_choice(*below);
        let below = fabric.downlinks(host).into_iter().filter(must_leave);
        // A bond changes shortly after the tunnel is drained.
        let sends = |below: HostId| self.election.evidence.sends_by(self.network.id, below, host.id);
        below.filter(|below| self.link(*below, host.id) == Some(BfdState::Up) || sends(*below)).collect()
    }

    /// A tunnel that does not work yet between the centers and standbys of the next pool-center and those of
    /// all other pools; the old root must reach the new one.
    pub fn next_pool_not_ready(
        &self,
        heads: [Option<&Host>; 2],
        root: HostId,
    ) -> Option<(HostId, Vec<HostId>)> {
        let fabric = self.fabric();
        for head in heads.into_iter().flatten() {
            let is_other = |peer: &HostId| self.members.get(*peer).is_some_and(|peer| peer.pool != head.pool);
            let below = fabric.downlinks(head).into_iter().filter(is_other);
            let mut missing: Vec<HostId> =
                below.filter(|peer| self.has_choice(*peer) && !self.is_up(head.id, *peer)).collect();
            let is_center = heads[0].is_some_and(|center| center.id == head.id);
            if is_center && self.reports(root) && !self.is_up(head.id, root) {
                missing.push(root);
            }
            if !missing.is_empty() {
                return Some((head.id, missing));
            }
        }
        None
    }

    /// Whether a star-center has lost any host that connects the pools. A quick test before
    /// [`Self::is_cut_off`].
    pub fn may_be_cut_off(&self, center: HostId) -> bool {
        let Topology { pool_center, next_pool, stars, .. } = self.topology;
        let pools = pool_center.iter().map(|choice| choice.holder).chain(next_pool.map(|next| next.pool));
        pools
            .filter_map(|pool| stars.get(&pool))
            .flat_map(|star| star.standby.into_iter().chain([star.center.holder]))
            .any(|head| self.election.evidence.lost_since(center, head).is_some())
    }

    /// Whether a live star-center has had no path to the root for some time, while those of its standby were
    /// stable. A link that fails, returns or loses packets does so for both, but not at the same moment.
    /// `Err` contains the earliest time at which this will be the case.
    pub fn is_cut_off(&self, center: &Host, standby: &Host) -> Result<bool, Tick> {
        match self.cut_off_from(center, standby) {
            Some(from) if self.election.now < from => Err(from),
            from => Ok(from.is_some()),
        }
    }

    fn cut_off_from(&self, center: &Host, standby: &Host) -> Option<Tick> {
        let (fabric, evidence) = (self.fabric(), self.election.evidence);
        let uplinks = fabric.uplinks(center);
        let lost = uplinks.iter().map(|uplink| evidence.lost_since(center.id, *uplink));
        let lost = lost.collect::<Option<Vec<Tick>>>()?.into_iter().max()?;
        let above = fabric.uplinks(standby).into_iter();
        let above = above.filter(|it| *it != center.id && self.election.failure(*it).is_none());
        let proven = Vec::from_iter(above.map(|above| (above, self.proven_from(standby, above, lost))));
        let first = proven.iter().filter_map(|(_, from)| *from).min()?;
        // If a path of the standby is down too, the other one may just have been lucky.
        let lucky = |above| {
            evidence.lost_since(standby.id, above).map(|since| since.max(first) + timing::STABLE_TUNNEL)
        };
        let proven = proven.into_iter().filter_map(|(above, from)| from.or_else(|| lucky(above))).max()?;
        let agreeing = uplinks.iter().filter_map(|uplink| evidence.hosts.get(uplink)?.agreeing_since).max();
        Some(proven.max(evidence.hosts.get(&center.id)?.lost_from(lost, agreeing, self.election.timeouts)))
    }

    /// The time from which a standby's path to a host above proves that the link has worked since its
    /// center's paths were `lost`. `None` if that path is down.
    fn proven_from(&self, standby: &Host, above: HostId, lost: Tick) -> Option<Tick> {
        let (evidence, state) = (self.election.evidence, self.members.state());
        let multiplier = state.pool_link(standby.id, above).and_then(|link| state.bfd_multiplier(link));
        let wait = timing::cut_off(standby.min_bfd_ms > 0 || multiplier.is_some());
        let by_path = evidence.joined_since(standby.id, above)?.max(lost) + wait;
        // A path is up until its slowest tunnel has noticed a failure, so this network's tunnel counts too.
        let by_tunnel =
            |[near, far]: [HostId; 2]| match evidence.view(self.network.id, near)?.evidence(far)? {
                end if end.is_down() => Some(self.election.now + wait),
                end => (end.failures > 0).then(|| end.since + timing::STABLE_TUNNEL),
            };
        [[standby.id, above], [above, standby.id]].into_iter().filter_map(by_tunnel).chain([by_path]).max()
    }
}
