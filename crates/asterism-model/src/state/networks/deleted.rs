//! What the state remembers of a deleted network.

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NetworkId, shared::Shared},
    state::{
        networks::{
            firewall::Policy,
            network::{Vni, is_default},
            topology::Wiring,
        },
        requests::{command::NetworkSpec, identity::NetworkIdentity},
    },
};

/// What brings a deleted network back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedNetwork {
    pub spec: NetworkSpec,
    pub identity: NetworkIdentity,
    /// From its last topology. Hosts that missed the deletion still have such tunnels.
    #[serde(default, skip_serializing_if = "is_default")]
    pub wiring: Wiring,
    #[serde(default, skip_serializing_if = "is_default")]
    pub temporary_vni: Option<Vni>,
    /// See [`crate::PrivateNetwork::vni_number`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub vni_number: Option<NetworkId>,
    /// Only in the state, never in a command.
    #[serde(default, skip_serializing_if = "is_default")]
    pub firewall: Option<Shared<Policy>>,
}

impl DeletedNetwork {
    /// A network that was not being converted.
    pub(crate) fn new(spec: NetworkSpec, identity: NetworkIdentity) -> Self {
        Self {
            wiring: Wiring::of(spec.shape),
            temporary_vni: None,
            vni_number: None,
            firewall: None,
            spec,
            identity,
        }
    }
}
