//! What other parts may read of a lane.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::NetworkId;

use super::{Lane, postponed::Postponed};
use crate::{
    base::{scope::Scope, tick::Tick},
    evidence::{HostEvidence, picture::Picture},
    reconciler::hosts::{holding::HeldPorts, phase::Phase},
    rows::diff::Conflict,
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

    pub fn conflicts(&self) -> &BTreeSet<Conflict> {
        &self.conflicts
    }

    pub fn awaits_pool(&self) -> &BTreeMap<NetworkId, Tick> {
        &self.awaits_pool
    }

    pub fn held_ports(&self) -> &HeldPorts {
        &self.held_ports
    }

    /// See [`HeldPorts::take_news`].
    pub fn take_news(&mut self) -> Option<Scope> {
        self.held_ports.take_news()
    }

    /// Whether a write in this network still has no known outcome.
    pub fn awaits_outcome(&self, network: NetworkId) -> bool {
        self.phase.is_under_way() && self.held_ports.sent().contains_key(&network)
    }

    /// Whether a write in this network still has no known outcome, and is more than a flush.
    pub fn awaits_change(&self, network: NetworkId) -> bool {
        self.awaits_outcome(network) && self.changed.contains(network)
    }
}
