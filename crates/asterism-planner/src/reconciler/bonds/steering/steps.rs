//! The steps that bring one bond to an uplink.
//!
//! | step | the bond | drained | ends when |
//! |---|---|---|---|
//! | starting | has no uplink yet | all but the first | the first is up |
//! | waiting | is on a detour | none | the better uplink has worked long enough |
//! | opening | opens | all but the better and the active one | the host shows both |
//! | draining | is open | all but the better one | the bond sends through it |
//! | settling | is open | none | other switches have learned the new path |
//!
//! A step ends at once if the better uplink fails or a host that it needs stops answering.

use std::time::Duration;

use asterism_model::{BfdState, Host, HostId, NetworkId};

use crate::{
    Budget, FlapDamping, HealthTimeouts, Tick,
    detour::{Detour, WayBack, detour},
    evidence::View,
    links::Fabric,
    reconciler::hosts::{Lane, Lanes},
    timing,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Turn {
    step: Step,
    /// The uplink that the bond should use.
    to: HostId,
    until: Tick,
    /// The uplinks whose hosts tell the bond not to use them.
    pub drained: Vec<HostId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Starting,
    /// The first uplink did not come up in time, nor has any other.
    Overdue,
    /// The host is on a detour and can't leave it now.
    Stuck,
    Waiting,
    Opening,
    Draining,
    Settling,
}

impl Turn {
    fn new(step: Step, to: HostId, until: Tick) -> Self {
        Self { step, to, until, drained: Vec::new() }
    }

    pub fn is_open(&self) -> bool {
        matches!(self.step, Step::Opening | Step::Draining | Step::Settling)
    }

    /// Whether it has waited long enough.
    pub fn is_due(&self, now: Tick) -> bool {
        self.step == Step::Waiting && self.until <= now
    }

    pub fn deadline(&self) -> Option<Tick> {
        (!matches!(self.step, Step::Overdue | Step::Stuck)).then_some(self.until)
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
    /// The host's turn after the latest pictures. `None`: it needs none.
    pub fn next(&self, host: &Host, turn: Option<&Turn>, flaps: FlapDamping) -> Option<Turn> {
        let its = self.view(host.id)?;
        if let Some(start) = self.start(host, its, turn) {
            return Some(start);
        }
        let (now, is_calm) = (self.now, self.fabric.is_calm());
        let running = turn.filter(|turn| is_calm && turn.is_open() && turn.until > now);
        match running {
            Some(turn) if turn.step == Step::Settling => return Some(turn.clone()),
            Some(turn) if its.sends_by(turn.to) => {
                return Some(Turn::new(Step::Settling, turn.to, now + self.timeouts.settle));
            }
            Some(_) | None => {}
        }
        let found = detour(self.fabric, &|host| self.view(host), host);
        let Some(Detour { way_back: WayBack::To(to), .. }) = found.filter(|_| is_calm) else {
            // While a bond changes, its switch may report no active member.
            let is_changing = |turn: &&Turn| found.is_none() && self.is_ready(host, its, turn.to);
            let stuck = found.map(|found| Turn::new(Step::Stuck, found.first, now));
            return running.filter(is_changing).cloned().or(stuck);
        };
        let goes_on = running.or(turn.filter(|turn| turn.step == Step::Waiting)).filter(|turn| turn.to == to);
        let Some(turn) = goes_on else {
            return Some(Turn::new(Step::Waiting, to, now + flaps.extend_timeout(timing::BOND_HOLD, now)));
        };
        let is_left = |peer: &HostId| its.link(*peer) != Some(BfdState::Up);
        let has_opened = !its.is_closed() && !its.picture.lags && turn.drained.iter().all(is_left);
        Some(match turn.step == Step::Opening && has_opened {
            true => Turn {
                drained: self.others(host, to),
                ..Turn::new(Step::Draining, to, now + timing::BOND_STEP)
            },
            false => turn.clone(),
        })
    }

    /// The first step of a turn that is due. Idle uplinks are drained first, so that the bond changes once.
    pub fn begin(&self, host: &Host, turn: &Turn) -> Turn {
        let mut drained = self.others(host, turn.to);
        drained.retain(|peer| !self.view(host.id).is_some_and(|its| its.sends_by(*peer)));
        Turn { drained, ..Turn::new(Step::Opening, turn.to, self.now + timing::BOND_STEP) }
    }

    /// The turn of a host that has no working uplink, and is about to get its first one.
    fn start(&self, host: &Host, its: View<'_>, turn: Option<&Turn>) -> Option<Turn> {
        let uplinks = self.fabric.uplinks(host);
        let [first, _, ..] = uplinks[..] else { return None };
        let has = |state| uplinks.iter().any(|uplink| its.link(*uplink) == Some(state));
        // A new leader reaches the hosts one after the other.
        let is_expected = self.has_switch(first) || self.lanes.get(first).is_some_and(Lane::is_untried);
        if has(BfdState::Up) || !self.fabric.is_calm() || !self.has_switch(host.id) || !is_expected {
            return None;
        }
        match turn.filter(|turn| turn.to == first && matches!(turn.step, Step::Starting | Step::Overdue)) {
            Some(turn) if turn.until <= self.now => Some(Turn::new(Step::Overdue, first, turn.until)),
            Some(turn) => Some(Turn { drained: self.others(host, first), ..turn.clone() }),
            // A tunnel without a reported state may work.
            None if its.link(first).is_some() || has(BfdState::Unreported) => None,
            None => {
                let starting = Turn::new(
                    Step::Starting,
                    first,
                    self.now + timing::BOND_START + self.interval(host.id, first) * 2,
                );
                Some(Turn { drained: self.others(host, first), ..starting })
            }
        }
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
        self.lanes.responds(host) && self.view(host).is_some_and(|its| its.picture.ovs_version.is_some())
    }

    fn view(&self, host: HostId) -> Option<View<'_>> {
        self.lanes.view(self.network, host)
    }
}
