//! Learns the cluster's members from the leader's answers (ADR 55).

use std::{fmt::Debug, sync::Arc};

use asterism_model::HostPort;
use tonic::metadata::MetadataMap;

use super::Client;
use crate::MEMBERS;

/// Keeps the members' addresses for later clients.
pub trait MemberStore: Debug + Send + Sync {
    fn store(&self, members: &[String]);
}

impl Client {
    /// Makes the client try the cluster's members after its own endpoints, and store each change of them.
    #[must_use]
    pub fn follow_members(self, store: impl MemberStore + 'static) -> Self {
        Self { member_store: Some(Arc::new(store)), ..self }
    }

    pub(super) fn learn_members(&self, answer: &MetadataMap) {
        let named = answer.get(MEMBERS).and_then(|value| value.to_str().ok());
        let (Some(store), Some(named)) = (&self.member_store, named) else { return };
        let members = Vec::from_iter(named.split(',').map(str::to_owned));
        let is_valid = members.iter().all(|address| address.parse::<HostPort>().is_ok());
        if is_valid && self.connections().members != members {
            store.store(&members);
            self.connections().members = members;
        }
    }
}
