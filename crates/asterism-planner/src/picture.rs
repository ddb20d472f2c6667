//! A host's picture with an index for the planner: the ports and tunnels of each network.
//!
//! The index is built when the picture arrives. Bridges and ports that did not change since the previous
//! picture, which are most of them, are not read again.

use std::{collections::BTreeSet, net::IpAddr, ops::Deref, sync::Arc};

use asterism_model::{
    BfdState, HostId, NetworkId, ObservedBridge, ObservedHost, ObservedPort, RowUuid,
    target::{is_carrier_network, tunnel_peer},
};

use crate::loop_guard::{Layout, Layouts};

/// Dereferences to the [`ObservedHost`] that it was built from.
#[derive(Debug, Clone)]
pub struct Picture {
    shown: Arc<ObservedHost>,
    /// In the order of the bridges.
    contents: Vec<Arc<Contents>>,
    /// Which bridges have ports of which network, with their index in `contents`; sorted.
    places: Vec<(NetworkId, usize, RowUuid)>,
    /// The peers of all tunnels with their addresses, sorted and unique.
    ends: Vec<(HostId, IpAddr)>,
}

/// Our rows on one bridge.
#[derive(Debug, Default)]
struct Contents {
    layouts: Vec<(NetworkId, Layout)>,
    /// Including carriers; sorted by port.
    tunnels: Vec<TunnelEnd>,
    /// The tunnels that bonds send over, if the switch reports them.
    active: Vec<(NetworkId, HostId)>,
    unfinished: Vec<NetworkId>,
}

#[derive(Debug, Clone, Copy)]
struct TunnelEnd {
    port: RowUuid,
    is_protected: bool,
    network: NetworkId,
    peer: HostId,
    state: BfdState,
    remote: Option<IpAddr>,
}

impl Picture {
    /// Builds the picture that follows `before`.
    pub fn after(before: Option<&Self>, shown: Arc<ObservedHost>) -> Self {
        let known = before.into_iter().flat_map(|before| before.shown.bridges.iter().zip(&before.contents));
        let mut known = known.peekable();
        let contents = shown.bridges.iter().map(|(uuid, bridge)| {
            // Both are sorted.
            while known.next_if(|((earlier, _), _)| *earlier < uuid).is_some() {}
            match known.next_if(|((earlier, _), _)| *earlier == uuid) {
                Some(((_, earlier), contents)) if earlier.is_one_with(bridge) => Arc::clone(contents),
                Some(((_, earlier), contents)) => Arc::new(Contents::of(bridge, Some((earlier, contents)))),
                None => Arc::new(Contents::of(bridge, None)),
            }
        });
        let contents: Vec<Arc<Contents>> = contents.collect();
        let mut places = Vec::with_capacity(contents.len());
        let mut ends: Vec<(HostId, IpAddr)> = Vec::new();
        for (index, (uuid, contents)) in shown.bridges.keys().zip(&contents).enumerate() {
            places.extend(contents.layouts.iter().map(|(network, _)| (*network, index, *uuid)));
            for end in contents.tunnels.iter().filter_map(|tunnel| Some((tunnel.peer, tunnel.remote?))) {
                // Most peers have one address, and ids are quicker to compare.
                let first = ends.partition_point(|(peer, _)| *peer < end.0);
                if ends.get(first) != Some(&end)
                    && let Err(place) = ends.binary_search(&end)
                {
                    ends.insert(place, end);
                }
            }
        }
        places.sort_unstable();
        Self { shown, contents, places, ends }
    }

    fn places_of(&self, network: NetworkId) -> impl Iterator<Item = &(NetworkId, usize, RowUuid)> {
        let from = self.places.partition_point(|(other, ..)| *other < network);
        self.places[from..].iter().take_while(move |(other, ..)| *other == network)
    }

    /// The tunnels of one network, by peer.
    pub fn tunnels_of(&self, network: NetworkId) -> impl Iterator<Item = (HostId, BfdState)> {
        let tunnels = self.places_of(network).flat_map(|(_, index, _)| &self.contents[*index].tunnels);
        tunnels.filter(move |tunnel| tunnel.network == network).map(|tunnel| (tunnel.peer, tunnel.state))
    }

    /// The original picture.
    pub fn shown(&self) -> &Arc<ObservedHost> {
        &self.shown
    }

    /// The bridges with our ports of one network.
    pub fn bridges_of(&self, network: NetworkId) -> impl Iterator<Item = &ObservedBridge> {
        self.places_of(network).filter_map(|(.., uuid)| self.shown.bridges.get(uuid)).map(|bridge| &**bridge)
    }

    /// Our ports of one network.
    pub fn ports_of(&self, network: NetworkId) -> impl Iterator<Item = (RowUuid, &ObservedPort)> {
        let ports = self.bridges_of(network).flat_map(|bridge| &bridge.ports);
        ports.filter(move |(_, port)| port.network == Some(network)).map(|(uuid, port)| (*uuid, port))
    }

    /// The ports of carriers.
    pub fn carriers(&self) -> impl Iterator<Item = &ObservedPort> {
        let from = self.places.partition_point(|(network, ..)| !is_carrier_network(*network));
        let mut networks: Vec<NetworkId> = self.places[from..].iter().map(|(network, ..)| *network).collect();
        networks.dedup();
        networks.into_iter().flat_map(|network| self.ports_of(network)).map(|(_, port)| port)
    }

    /// The tunnels in each port, including carriers.
    pub fn layouts(&self) -> Layouts {
        let of_network = |places: &[(NetworkId, usize, RowUuid)]| {
            let (network, ..) = *places.first()?;
            let all = places.iter().flat_map(|(_, index, _)| &self.contents[*index].layouts);
            let mut parts = all.filter(|(other, _)| *other == network).map(|(_, layout)| layout);
            let mut layout = parts.next()?.clone();
            parts.for_each(|part| layout.extend(part));
            Some((network, layout))
        };
        self.places.chunk_by(|one, other| one.0 == other.0).filter_map(of_network).collect()
    }

    /// The peers of all tunnels, including carriers.
    pub fn peers(&self) -> impl Iterator<Item = HostId> {
        let layouts = self.contents.iter().flat_map(|contents| &contents.layouts);
        layouts.flat_map(|(_, layout)| layout.peers())
    }

    /// The tunnels of networks, by network and peer; carriers have no BFD.
    pub fn tunnels(&self) -> impl Iterator<Item = (NetworkId, HostId, BfdState)> {
        let tunnels = self.contents.iter().flat_map(|contents| &contents.tunnels);
        tunnels.filter(|it| !is_carrier_network(it.network)).map(|it| (it.network, it.peer, it.state))
    }

    /// The peers of all tunnels and their remote addresses. A peer has several addresses while a change is
    /// being applied.
    pub fn ends(&self) -> &[(HostId, IpAddr)] {
        &self.ends
    }

    /// The tunnel that the bond of each network sends over, if the switch reports it.
    pub fn active(&self) -> impl Iterator<Item = (NetworkId, HostId)> {
        self.contents.iter().flat_map(|contents| &contents.active).copied()
    }

    /// The networks whose bond may change again once the switch has applied the rows.
    pub fn unfinished(&self) -> impl Iterator<Item = NetworkId> {
        self.contents.iter().flat_map(|contents| &contents.unfinished).copied()
    }
}

impl Contents {
    fn of(bridge: &ObservedBridge, before: Option<(&ObservedBridge, &Self)>) -> Self {
        let mut tunnels = Vec::with_capacity(bridge.ports.len());
        let (mut active, mut unfinished) = (Vec::new(), Vec::new());
        let mut networks = BTreeSet::new();
        for (uuid, port) in &bridge.ports {
            let Some(network) = port.network else { continue };
            networks.insert(network);
            let peer = port.active.as_ref().and_then(|name| tunnel_peer(network, name));
            active.extend(peer.map(|peer| (network, peer)));
            let is_blocked_bond = port.is_blocked && port.interfaces.len() > 1;
            unfinished
                .extend((is_blocked_bond || port.patch.or(port.announcer).is_some()).then_some(network));
            let is_same = |it: &ObservedPort| {
                (it.network, it.is_protected) == (port.network, port.is_protected)
                    && it.interfaces.is_one_with(&port.interfaces)
            };
            if let Some((_, known)) = before.filter(|(bridge, _)| bridge.ports.get(uuid).is_some_and(is_same))
            {
                let from = known.tunnels.partition_point(|tunnel| tunnel.port < *uuid);
                tunnels.extend(known.tunnels[from..].iter().take_while(|tunnel| tunnel.port == *uuid));
                continue;
            }
            for interface in port.interfaces.values() {
                let Some(peer) = tunnel_peer(network, &interface.name) else { continue };
                let remote = interface.options.get("remote_ip").and_then(|text| text.parse().ok());
                tunnels.push(TunnelEnd {
                    port: *uuid,
                    is_protected: port.is_protected == Some(true),
                    network,
                    peer,
                    state: interface.bfd_state,
                    remote,
                });
            }
        }
        let layout = |network: NetworkId| {
            let ports = tunnels.chunk_by(|one, other| one.port == other.port);
            let ports = ports.filter(|port| port[0].network == network);
            let ports = ports.map(|port| (port[0].is_protected, port.iter().map(|tunnel| tunnel.peer)));
            (network, Layout::of_ports(ports))
        };
        Self { layouts: networks.into_iter().map(layout).collect(), tunnels, active, unfinished }
    }
}

impl From<ObservedHost> for Picture {
    fn from(shown: ObservedHost) -> Self {
        Self::after(None, Arc::new(shown))
    }
}

impl Deref for Picture {
    type Target = ObservedHost;

    fn deref(&self) -> &ObservedHost {
        &self.shown
    }
}

impl PartialEq for Picture {
    fn eq(&self, other: &Self) -> bool {
        self.shown == other.shown
    }
}

impl Eq for Picture {}
