//! What a part of the reconciler waits for. The next deadline and `explain` are derived from the same list.

use asterism_model::{HostId, NetworkId, NetworkState};

use crate::base::tick::Tick;

/// One thing that a part of the reconciler waits for, with the network, host and tunnel concerned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wait {
    /// What is awaited, as the words that follow "waits for".
    pub what: &'static str,
    /// When the part acts without a further event.
    pub until: Option<Tick>,
    pub network: Option<NetworkId>,
    pub host: Option<HostId>,
    /// The other end of the host's tunnel.
    pub peer: Option<HostId>,
}

impl Wait {
    pub(crate) fn new(what: &'static str, until: impl Into<Option<Tick>>) -> Self {
        Self { what, until: until.into(), network: None, host: None, peer: None }
    }

    pub(crate) fn within(self, network: NetworkId) -> Self {
        Self { network: Some(network), ..self }
    }

    pub(crate) fn at(self, host: impl Into<Option<HostId>>) -> Self {
        Self { host: host.into(), ..self }
    }

    pub(crate) fn with(self, peer: impl Into<Option<HostId>>) -> Self {
        Self { peer: peer.into(), ..self }
    }

    /// Describes the wait in one line for operators.
    pub fn describe(&self, state: &NetworkState, now: Tick) -> String {
        let network = self.network.filter(|network| state.network_or_trunk(*network).is_some());
        let subject = [
            network.map(|network| format!("network {}", state.network_label(network))),
            self.host.map(|host| state.host_label(host)),
            self.peer.map(|peer| format!("tunnel to {}", state.host_label(peer))),
        ];
        let subject = Vec::from_iter(subject.into_iter().flatten()).join(", ");
        let left =
            self.until.filter(|until| *until > now).map(|until| format!(" ({:?} left)", until.since(now)));
        format!("{subject}: waits for {}{}", self.what, left.unwrap_or_default())
    }
}
