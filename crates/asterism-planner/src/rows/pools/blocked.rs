//! The hosts and networks that a failure or obstacle blocks. The rest of the pool still gets its networks.

use asterism_model::{PoolCall, XapiUuid};

use super::Obstacle;

/// The part of a pool that can't get its networks because of a failed call or an [`Obstacle`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blocked {
    /// All hosts that don't accept our OVSDB connections yet.
    Silent,
    /// One host, in all networks.
    Host(XapiUuid),
    /// All hosts, in the network of that name.
    Network(String),
}

impl Blocked {
    /// The objects that a failed call blocks.
    pub(super) fn by_call(call: &PoolCall) -> Self {
        if let PoolCall::CreateNetwork { label, .. } = call {
            return Self::Network(label.clone());
        }
        call.host().map_or(Self::Silent, Self::Host)
    }

    pub(super) fn by_obstacle(obstacle: &Obstacle) -> Vec<Self> {
        if let Some(host) = obstacle.lacking_host() {
            vec![Self::Host(host)]
        } else if let Obstacle::NotCopied { silent, .. } = obstacle {
            silent.iter().map(|host| Self::Host(*host)).collect()
        } else if let Obstacle::BridgeTaken { network, .. }
        | Obstacle::OtherBridge { network, .. }
        | Obstacle::AdoptedGone { network, .. }
        | Obstacle::BesideOrphan { network, .. }
        | Obstacle::Twice { network } = obstacle
        {
            vec![Self::Network(network.clone())]
        } else {
            vec![Self::Silent]
        }
    }
}
