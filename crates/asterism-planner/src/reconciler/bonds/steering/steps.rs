//! The steps that bring one bond to an uplink.
//!
//! | step | the bond | drained | ends when |
//! |---|---|---|---|
//! | queued | or its first uplink waits for the network | all but the first | both have had their turn |
//! | starting | has no uplink yet | all but the first | the first is up |
//! | joining | has its first uplink | those that are not up yet | they are up |
//! | waiting | is on a detour | none | the better uplink has worked long enough |
//! | preparing | is on a detour | all but the better and the active one | the host shows the drains |
//! | draining | switches | all but the better one | the bond sends through it |
//! | settling | has switched | none | other switches have learned the new path |
//! | on patch | sends into a gateway's VLAN | none | its tunnel has worked long enough |
//! | selecting | is told to use the tunnel | none | the transaction is sent |
//!
//! A step ends at once if the better uplink fails or a host that it needs stops answering.

use std::time::Duration;

use asterism_model::{BfdState, Host, HostId, NetworkId};

use crate::{
    base::{
        tick::Tick,
        timing::{self, FlapDamping, HealthTimeouts},
    },
    evidence::{
        Member, View,
        detour::{Detour, WayBack, detour},
    },
    layout::{budget::Budget, links::Fabric},
    reconciler::{
        base::Wait,
        bonds::orders::Order,
        hosts::{Lane, Lanes},
    },
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    step: Step,
    /// The uplink that the bond should use.
    to: HostId,
    until: Tick,
    /// The uplinks whose hosts tell the bond not to use them.
    pub drained: Vec<HostId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Queued,
    Starting,
    Joining,
    /// The first uplink did not come up in time, nor has any other.
    Overdue,
    /// The host is on a detour and can't leave it now.
    Stuck,
    Waiting,
    Preparing,
    Draining,
    Settling,
    OnPatch,
    Selecting,
}

impl Move {
    fn new(step: Step, to: HostId, until: Tick) -> Self {
        Self { step, to, until, drained: Vec::new() }
    }

    pub fn is_running(&self) -> bool {
        matches!(self.step, Step::Preparing | Step::Draining | Step::Settling)
    }

    /// Whether it has waited long enough.
    pub fn is_due(&self, now: Tick) -> bool {
        matches!(self.step, Step::Waiting | Step::OnPatch) && self.until <= now
    }

    pub fn deadline(&self) -> Option<Tick> {
        (!matches!(self.step, Step::Overdue | Step::Stuck)).then_some(self.until)
    }

    /// Such a move drains no tunnel, and waits for no other host.
    pub fn leaves_patch(&self) -> bool {
        matches!(self.step, Step::OnPatch | Step::Selecting)
    }

    pub fn selects(&self) -> bool {
        self.step == Step::Selecting
    }

    /// The order for the bond itself.
    pub fn order(&self, view: View<'_>) -> Option<Order> {
        let is_due = self.selects() && !view.picture.lags;
        view.tunnel_beside_patch().filter(|_| is_due).map(|peer| Order::Select(Member::Tunnel(peer)))
    }

    pub fn wait(&self) -> Wait {
        let what = match self.step {
            Step::Queued | Step::Starting | Step::Overdue => "this first uplink to come up",
            Step::Joining => "its other uplinks to come up beside this one",
            Step::Stuck => "a working path before its bond returns to this uplink",
            Step::Waiting | Step::OnPatch => "this uplink to stay up before its bond returns to it",
            Step::Preparing => "its idle uplinks to be drained before its bond returns to this uplink",
            Step::Draining | Step::Selecting => "its bond to return to this uplink",
            Step::Settling => "other switches to learn that its bond has returned to this uplink",
        };
        Wait::new(what, self.deadline()).with(self.to)
    }
}

/// One network at one moment.
pub struct Situation<'a> {
    pub fabric: &'a Fabric<'a>,
    pub budget: &'a Budget,
    pub lanes: &'a Lanes,
    pub network: NetworkId,
    pub timeouts: &'a HealthTimeouts,
    pub now: Tick,
}

impl Situation<'_> {
    /// The host's move after the latest pictures. `None`: it needs none.
    pub fn next(&self, host: &Host, bond: Option<&Move>, flaps: FlapDamping) -> Option<Move> {
        let its = self.view(host.id)?;
        if let Some(start) = self.start(host, its, bond).or_else(|| self.join(host.id, its, bond?)) {
            return Some(start);
        }
        let (now, is_calm) = (self.now, self.fabric.is_calm());
        if let Some(to) = its.tunnel_beside_patch() {
            // A rebuilt bond starts on its patch, with no VM to announce. The VLAN still sends to the root.
            let is_new = self.is_rebuilt(host.id, to, self.timeouts.come_up);
            let hold = if is_new { Duration::ZERO } else { flaps.extend_timeout(timing::PATCH_HOLD, now) };
            let first = Move::new(Step::OnPatch, to, now + hold);
            let goes_on = |bond: &&Move| bond.step == Step::OnPatch || bond.selects() && bond.until > now;
            return Some(bond.filter(goes_on).cloned().unwrap_or(first));
        }
        let running = bond.filter(|bond| is_calm && bond.is_running() && bond.until > now);
        match running {
            Some(bond) if bond.step == Step::Settling => return Some(bond.clone()),
            Some(bond) if its.sends_by(bond.to) => {
                return Some(Move::new(Step::Settling, bond.to, now + self.timeouts.settle));
            }
            Some(_) | None => {}
        }
        let found = detour(self.fabric, &|host| self.view(host), host);
        let Some(Detour { way_back: WayBack::To(to), .. }) = found.filter(|_| is_calm) else {
            // While a bond changes, its switch may report no active member.
            let is_changing = |bond: &&Move| found.is_none() && self.is_ready(host, its, bond.to);
            let stuck = found.map(|found| Move::new(Step::Stuck, found.first, now));
            return running.filter(is_changing).cloned().or(stuck);
        };
        let goes_on = running.or(bond.filter(|bond| bond.step == Step::Waiting)).filter(|bond| bond.to == to);
        let Some(bond) = goes_on else {
            return Some(Move::new(Step::Waiting, to, now + flaps.extend_timeout(timing::BOND_HOLD, now)));
        };
        Some(if bond.step == Step::Preparing { self.drain_active(host, bond.clone()) } else { bond.clone() })
    }

    /// The step after preparing, if the host has no other idle uplink left.
    fn drain_active(&self, host: &Host, bond: Move) -> Move {
        let is_up = |peer: &HostId| self.view(host.id).and_then(|its| its.link(*peer)) == Some(BfdState::Up);
        if bond.drained.iter().any(is_up) {
            return bond;
        }
        Move {
            drained: self.others(host, bond.to),
            ..Move::new(Step::Draining, bond.to, self.now + timing::BOND_STEP)
        }
    }

    /// The first step of a move that is due. Idle uplinks are drained first, so that the bond changes once.
    pub fn begin(&self, host: &Host, bond: &Move) -> Move {
        if bond.leaves_patch() {
            return Move::new(Step::Selecting, bond.to, self.now + timing::BOND_STEP);
        }
        let mut drained = self.others(host, bond.to);
        drained.retain(|peer| !self.view(host.id).is_some_and(|its| its.sends_by(*peer)));
        self.drain_active(
            host,
            Move { drained, ..Move::new(Step::Preparing, bond.to, self.now + timing::BOND_STEP) },
        )
    }

    /// The move of a host that has no working uplink, and is about to get its first one.
    fn start(&self, host: &Host, its: View<'_>, bond: Option<&Move>) -> Option<Move> {
        let uplinks = self.fabric.uplinks(host);
        let [first, _, ..] = uplinks[..] else { return None };
        let has = |state| uplinks.iter().any(|uplink| its.link(*uplink) == Some(state));
        // A new leader reaches the hosts one after the other.
        let is_expected = self.has_switch(first) || self.lanes.get(first).is_some_and(Lane::is_untried);
        if has(BfdState::Up) || !self.fabric.is_calm() || !self.has_switch(host.id) || !is_expected {
            return None;
        }
        let begin = |step, time| Move {
            drained: self.others(host, first),
            ..Move::new(step, first, self.now + time)
        };
        // The start would be over before the tunnel exists, and the bond would take a detour.
        if [host.id, first].into_iter().any(|end| self.lanes.awaits_first_tunnels(end, self.network)) {
            return Some(begin(Step::Queued, timing::ROLLOUT_TURN));
        }
        let starting = || begin(Step::Starting, timing::BOND_START + self.interval(host.id, first) * 2);
        let is_start = |bond: &&Move| matches!(bond.step, Step::Queued | Step::Starting | Step::Overdue);
        match bond.filter(|bond| bond.to == first).filter(is_start) {
            Some(bond) if bond.step == Step::Queued => Some(starting()),
            Some(bond) if bond.until <= self.now => Some(Move::new(Step::Overdue, first, bond.until)),
            Some(bond) => Some(Move { drained: self.others(host, first), ..bond.clone() }),
            // A tunnel without a reported state may work.
            None if (its.link(first).is_some() || has(BfdState::Unreported))
                && !self.is_rebuilt(host.id, first, timing::BOND_START) =>
            {
                None
            }
            None => Some(starting()),
        }
    }

    /// Keeps the drains of a start until their sessions are up. A switch that ends a drain earlier announces
    /// fast packets, but sends the next one after a second. The session then comes up, and fails at once.
    fn join(&self, host: HostId, its: View<'_>, bond: &Move) -> Option<Move> {
        let goes_on = matches!(bond.step, Step::Queued | Step::Starting | Step::Joining)
            && bond.until > self.now
            && self.fabric.is_calm()
            && its.link(bond.to) == Some(BfdState::Up);
        let is_starting = |peer: &HostId| {
            self.view(*peer).and_then(|upper| upper.evidence(host)).is_some_and(|tunnel| !tunnel.lives())
        };
        let drained = Vec::from_iter(bond.drained.iter().copied().filter(is_starting));
        (goes_on && !drained.is_empty()).then_some(Move { step: Step::Joining, drained, ..*bond })
    }

    /// Whether a firewall has just made this tunnel anew.
    fn is_rebuilt(&self, host: HostId, peer: HostId, within: Duration) -> bool {
        let rebuilt = self.lanes.get(host).and_then(|lane| lane.evidence().rebuilt_at);
        let configured = self.view(host).and_then(|its| Some(its.evidence(peer)?.configured));
        rebuilt.is_some_and(|at| configured.is_some_and(|made| made <= at && self.now < made + within))
    }

    fn interval(&self, host: HostId, peer: HostId) -> Duration {
        Duration::from_millis(self.budget.host(host).normal_ms.max(self.budget.host(peer).normal_ms).into())
    }

    /// Whether the tunnel to an uplink of the host is up.
    fn is_ready(&self, host: &Host, its: View<'_>, uplink: HostId) -> bool {
        self.fabric.uplinks(host).contains(&uplink) && its.link(uplink) == Some(BfdState::Up)
    }

    fn others(&self, host: &Host, uplink: HostId) -> Vec<HostId> {
        self.fabric.uplinks(host).into_iter().filter(|other| *other != uplink).collect()
    }

    /// Whether the host answers, and its switch runs.
    fn has_switch(&self, host: HostId) -> bool {
        self.lanes.is_responsive(host) && self.view(host).is_some_and(|its| its.picture.ovs_version.is_some())
    }

    fn view(&self, host: HostId) -> Option<View<'_>> {
        self.lanes.view(self.network, host)
    }
}
