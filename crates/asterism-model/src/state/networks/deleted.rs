//! What the state remembers of a deleted network.

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NetworkId, shared::Shared},
    state::{
        networks::{
            addresses::Assignments,
            firewall::Policy,
            network::{Vni, is_default},
            topology::Wiring,
        },
        requests::{command::NetworkSpec, identity::NetworkIdentity},
    },
};

/// The settings and ids that are needed to restore a deleted network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedNetwork {
    pub spec: NetworkSpec,
    pub identity: NetworkIdentity,
    /// The wiring of the network's last topology. Hosts that missed the deletion still have such tunnels.
    #[serde(default, skip_serializing_if = "is_default")]
    pub wiring: Wiring,
    /// Set if the network was deleted during a change of its shape.
    #[serde(default, skip_serializing_if = "is_default")]
    pub temporary_vni: Option<Vni>,
    /// See [`crate::PrivateNetwork::vni_number`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub vni_number: Option<NetworkId>,
    /// The policy of the network's firewall. Only the state has it; a command never does.
    #[serde(default, skip_serializing_if = "is_default")]
    pub firewall: Option<Shared<Policy>>,
    /// The addresses that its VMs had. Only the state has them, too.
    #[serde(default, skip_serializing_if = "is_default")]
    pub assignments: Shared<Assignments>,
}

impl DeletedNetwork {
    /// The record of a network that has no firewall and was not changing its shape.
    pub(crate) fn new(spec: NetworkSpec, identity: NetworkIdentity) -> Self {
        Self {
            wiring: Wiring::of(spec.shape),
            temporary_vni: None,
            vni_number: None,
            firewall: None,
            assignments: Shared::default(),
            spec,
            identity,
        }
    }
}
