//! A lane's *agenda*: the networks in which its host must be compared with its target again.

use std::collections::BTreeSet;

use asterism_model::{HostId, NetworkId};

use super::{Lane, postponed::Postponed};
use crate::base::{scope::Scope, tick::Tick};

impl Lane {
    pub fn schedule(&mut self, scope: Scope) {
        self.agenda.extend(scope);
    }

    /// Records what a comparison within `scope` has postponed. Only `Lanes` calls this, since it keeps the
    /// list of hosts with postponed changes.
    pub(in crate::reconciler::hosts) fn postpone(&mut self, scope: &Scope, postponed: Postponed) {
        self.postponed.update(scope, postponed);
    }

    /// Schedules the selected networks in which the lane has withheld a tunnel.
    pub fn schedule_withheld(&mut self, is_selected: impl Fn(NetworkId) -> bool) {
        let withheld = self.postponed.withheld.keys();
        withheld.filter(|it| is_selected(**it)).for_each(|network| self.agenda.add(*network));
    }

    /// Schedules the networks in which the lane has kept an old tunnel or address, or steered a bond, for the
    /// selected peers.
    pub fn schedule_kept(&mut self, is_selected: impl Fn(&BTreeSet<HostId>) -> bool) {
        let Postponed { leaving, readdressing, steered, .. } = &self.postponed;
        let kept = leaving.iter().chain(readdressing).chain(steered);
        kept.filter(|(_, peers)| is_selected(peers)).for_each(|(network, _)| self.agenda.add(*network));
    }

    /// Whether the host can be compared now, and needs it.
    pub fn is_due(&self) -> bool {
        self.is_ready() && !self.agenda.is_empty()
    }

    /// Whether the lane is ready, and has nothing to compare.
    pub(super) fn is_compared(&self) -> bool {
        self.is_ready() && self.agenda.is_empty() && !self.has_deferred()
    }

    /// Keeps these networks off the agenda until the host's turn in the rollout, or its next comparison.
    pub fn defer(&mut self, scope: Scope) {
        self.deferred.extend(scope);
    }

    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Whether the host waits for its turn to get its first tunnels of this network.
    pub fn awaits_first_tunnels(&self, network: NetworkId) -> bool {
        self.deferred.contains(network)
            && self.is_ready()
            && !self.evidence().blocked_networks.contains_key(&network)
            && self.picture().is_some_and(|picture| picture.ports_of(network).next().is_none())
    }

    /// Moves the deferred networks to the agenda.
    pub fn admit_deferred(&mut self, now: Tick) {
        if self.has_deferred() {
            self.admitted_at = now;
            self.agenda.extend(self.deferred.take());
        }
    }

    /// All networks that are yet to be compared, including the deferred ones.
    pub fn agenda(&self) -> Scope {
        let mut all = self.agenda.clone();
        all.extend(self.deferred.clone());
        all
    }

    pub fn take_agenda(&mut self, now: Tick) -> Scope {
        self.admit_deferred(now);
        self.agenda.take()
    }

    /// Sets what a comparison has left to do.
    pub fn set_agenda(&mut self, scope: Scope) {
        self.agenda = scope;
    }
}
