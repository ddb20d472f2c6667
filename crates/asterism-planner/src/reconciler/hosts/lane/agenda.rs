//! Which networks a lane has to compare again.

use std::collections::BTreeSet;

use asterism_model::{HostId, NetworkId};

use super::{Lane, postponed::Postponed};
use crate::scope::Scope;

impl Lane {
    pub fn schedule(&mut self, scope: Scope) {
        self.agenda.extend(scope);
    }

    /// Schedules the selected networks in which it has withheld a tunnel.
    pub fn schedule_withheld(&mut self, is_selected: impl Fn(NetworkId) -> bool) {
        let withheld = self.postponed.withheld.keys();
        withheld.filter(|it| is_selected(**it)).for_each(|network| self.agenda.add(*network));
    }

    /// Schedules networks where it has kept an old tunnel or address, or steered a bond, for such peers.
    pub fn schedule_kept(&mut self, is_selected: impl Fn(&BTreeSet<HostId>) -> bool) {
        let Postponed { leaving, readdressing, steered, .. } = &self.postponed;
        let kept = leaving.iter().chain(readdressing).chain(steered);
        kept.filter(|(_, peers)| is_selected(peers)).for_each(|(network, _)| self.agenda.add(*network));
    }

    /// Whether the host can be compared now, and needs it.
    pub fn is_due(&self) -> bool {
        self.is_ready() && !self.agenda.is_empty()
    }

    pub fn take_agenda(&mut self) -> Scope {
        self.agenda.take()
    }

    /// Sets what a comparison has left to do.
    pub fn set_agenda(&mut self, scope: Scope) {
        self.agenda = scope;
    }
}
