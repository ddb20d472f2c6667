//! What other parts may read of a lane. They can change only components that have private fields.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{HostId, NetworkId};

use super::{Lane, postponed::Postponed};
use crate::{
    Conflict, HostEvidence, Picture, Tick,
    loop_guard::Peers,
    reconciler::{
        flush::MacFlushes,
        hosts::{duplicates::Twin, holding::Holding, phase::Phase, recall::Recall, sentinels::Suspects},
        status::LaneStatus,
    },
    scope::Scope,
};

impl Lane {
    pub fn phase(&self) -> &Phase {
        &self.phase
    }

    pub fn evidence(&self) -> &HostEvidence {
        &self.evidence
    }

    pub fn picture(&self) -> Option<&Arc<Picture>> {
        self.picture.as_ref()
    }

    pub fn sent_revision(&self) -> u64 {
        self.sent_revision
    }

    pub fn postponed(&self) -> &Postponed {
        &self.postponed
    }

    pub fn open(&self) -> &Peers {
        &self.open
    }

    pub fn agenda(&self) -> &Scope {
        &self.agenda
    }

    pub fn conflicts(&self) -> &BTreeSet<Conflict> {
        &self.conflicts
    }

    pub fn awaits_pool(&self) -> &BTreeMap<NetworkId, Tick> {
        &self.awaits_pool
    }

    pub fn coming(&self) -> &BTreeMap<(NetworkId, HostId), Tick> {
        &self.coming
    }

    pub fn lags_since(&self) -> Option<Tick> {
        self.lags_since
    }

    pub fn recall(&self) -> &Recall {
        &self.recall
    }

    pub fn suspects(&self) -> &Suspects {
        &self.suspects
    }

    pub fn suspects_mut(&mut self) -> &mut Suspects {
        &mut self.suspects
    }

    pub fn holding(&self) -> &Holding {
        &self.holding
    }

    pub fn holding_mut(&mut self) -> &mut Holding {
        &mut self.holding
    }

    pub fn twin(&self) -> &Twin {
        &self.twin
    }

    pub fn flushes(&self) -> &MacFlushes {
        &self.flushes
    }

    pub fn flushes_mut(&mut self) -> &mut MacFlushes {
        &mut self.flushes
    }

    /// `waits` are the networks in which it waits for a host that responds.
    pub fn status(&self, host: HostId, revision: u64, waits: impl Iterator<Item = NetworkId>) -> LaneStatus {
        let Postponed { leaving, steered, .. } = &self.postponed;
        let waits: BTreeSet<_> = leaving.keys().chain(steered.keys()).copied().chain(waits).collect();
        LaneStatus {
            host,
            phase: self.phase.clone(),
            evidence: self.evidence.clone(),
            picture: self.picture.as_ref().map(|picture| Arc::clone(picture.shown())),
            coming: self.coming.clone(),
            lags_since: self.lags_since,
            settled_at: (self.is_settled() && waits.is_empty()).then_some(revision),
            waits_in: (self.is_ready() && self.agenda.is_empty()).then_some(waits),
            postponed: self.postponed.clone(),
            conflicts: self.conflicts.iter().map(ToString::to_string).collect(),
            awaits_pool: self.awaits_pool.clone(),
            last_error: self.last_error.clone(),
        }
    }
}
