//! Which tunnels of a host and network are in which port.

use std::{collections::BTreeMap, fmt, sync::Arc};

use asterism_model::HostId;

/// The peers of a host's tunnels, grouped by port. All protected ports count as one, since the switch
/// forwards no frames between them.
#[derive(Debug, Clone, Eq, Default)]
pub struct Layout {
    /// For each peer, the lowest peer in the same port, so that equal layouts are equal values. Sorted by
    /// peer, and shared between the picture and the ledger.
    ports: Arc<[(HostId, HostId)]>,
}

impl Layout {
    /// Builds a layout from each port's protection and peers.
    pub fn of_ports(ports: impl Iterator<Item = (bool, impl IntoIterator<Item = HostId>)>) -> Self {
        let mut entries = Vec::with_capacity(ports.size_hint().0 + 1);
        let mut add = |peers: &mut dyn Iterator<Item = HostId>| {
            let start = entries.len();
            entries.extend(peers.map(|peer| (peer, peer)));
            let Some((lowest, _)) = entries[start..].iter().min().copied() else { return };
            entries[start..].iter_mut().for_each(|(_, port)| *port = lowest);
        };
        let mut protected = Vec::new();
        for (is_protected, peers) in ports {
            if is_protected { protected.extend(peers) } else { add(&mut peers.into_iter()) }
        }
        add(&mut protected.into_iter());
        Self::of_entries(entries)
    }

    /// Builds a layout from peers with their ports. Of several entries for one peer, the last one counts.
    fn of_entries(mut entries: Vec<(HostId, HostId)>) -> Self {
        entries.reverse();
        entries.sort_by_key(|(peer, _)| *peer);
        entries.dedup_by_key(|(peer, _)| *peer);
        Self { ports: entries.into() }
    }

    /// Adds the ports of another layout.
    pub fn extend(&mut self, other: &Self) {
        *self = Self::of_entries(self.entries().chain(other.entries()).collect());
    }

    /// Adds a tunnel to the port that contains the tunnel to `member`.
    pub fn join(&mut self, member: HostId, peer: HostId) {
        let Some(port) = self.port_of(member) else { return };
        let members = self.entries().filter(|(_, of)| *of == port).map(|(member, _)| member);
        let joined = Self::from_iter([members.chain([peer])]);
        self.extend(&joined);
    }

    pub fn is_empty(&self) -> bool {
        self.ports.is_empty()
    }

    pub fn contains(&self, peer: HostId) -> bool {
        self.port_of(peer).is_some()
    }

    pub fn peers(&self) -> impl Iterator<Item = HostId> {
        self.entries().map(|(peer, _)| peer)
    }

    /// The port with the tunnel to `peer`, identified by its lowest peer.
    pub fn port_of(&self, peer: HostId) -> Option<HostId> {
        let place = self.ports.binary_search_by_key(&peer, |(peer, _)| *peer).ok()?;
        Some(self.ports[place].1)
    }

    /// The first port with several tunnels, if there is one.
    pub fn bond(&self) -> Option<HostId> {
        self.entries().find(|(peer, port)| peer != port).map(|(_, port)| port)
    }

    /// Whether the host may forward frames from one tunnel to another: it has more than one port.
    pub fn passes_on(&self) -> bool {
        self.ports.windows(2).any(|pair| pair[0].1 != pair[1].1)
    }

    /// All peers with their ports.
    pub fn entries(&self) -> impl Iterator<Item = (HostId, HostId)> {
        self.ports.iter().copied()
    }

    /// Whether the host may forward frames between the two tunnels: both exist, in different ports.
    pub fn separates(&self, one: HostId, other: HostId) -> bool {
        match (self.port_of(one), self.port_of(other)) {
            (Some(one), Some(other)) => one != other,
            (Some(_) | None, None) | (None, Some(_)) => false,
        }
    }
}

impl PartialEq for Layout {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.ports, &other.ports) || self.ports == other.ports
    }
}

/// Shows the peers of each port, joined by `+`.
impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut ports: BTreeMap<HostId, Vec<String>> = BTreeMap::new();
        for (peer, port) in self.entries() {
            ports.entry(port).or_default().push(peer.to_string());
        }
        let ports: Vec<String> = ports.into_values().map(|peers| peers.join("+")).collect();
        f.write_str(&ports.join(" "))
    }
}

impl<P: IntoIterator<Item = HostId>> FromIterator<P> for Layout {
    fn from_iter<I: IntoIterator<Item = P>>(ports: I) -> Self {
        Self::of_ports(ports.into_iter().map(|port| (false, port)))
    }
}
