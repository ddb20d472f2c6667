//! Records that can also be found by pool, address or name, so that a small change does not read the whole
//! cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::{IpAddr, SocketAddr},
    ops::{Deref, DerefMut},
    sync::OnceLock,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        id::{HostId, NetworkId, PoolId},
        name::Name,
    },
    state::{
        networks::network::PrivateNetwork,
        pools::pool::{Host, Transport},
    },
};

/// A record that belongs to one or more pools.
pub(crate) trait InPools {
    fn pools(&self) -> impl Iterator<Item = PoolId>;
}

impl InPools for Host {
    fn pools(&self) -> impl Iterator<Item = PoolId> {
        [self.pool].into_iter()
    }
}

impl InPools for PrivateNetwork {
    fn pools(&self) -> impl Iterator<Item = PoolId> {
        self.pools.keys().copied()
    }
}

/// An address of a host: that of its OVSDB server, or of a transport. Two hosts can only conflict if they
/// have such an address in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HostAddress {
    Server { socket: Option<SocketAddr>, path: String },
    Transport(IpAddr),
}

impl HostAddress {
    pub(crate) fn of_server(endpoint: &OvsdbEndpoint) -> Self {
        let (socket, path) = endpoint.server();
        Self::Server { socket, path: path.into() }
    }

    pub(crate) fn of_transport(transport: &Transport) -> impl Iterator<Item = Self> {
        transport.outside.into_iter().chain([transport.address]).map(Self::Transport)
    }

    fn of_host(host: &Host) -> impl Iterator<Item = Self> {
        host.transports.values().flat_map(Self::of_transport).chain([Self::of_server(&host.ovsdb)])
    }
}

/// A map of records by id, with indexes by pool, address and name. It dereferences to the map. Only the map
/// is stored and compared.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Indexed<Id: Ord, Record> {
    records: BTreeMap<Id, Record>,
    #[serde(skip, default = "LazyIndex::unbuilt")]
    by_pool: LazyIndex<PoolId, Id>,
    /// Only hosts have addresses.
    #[serde(skip, default = "LazyIndex::unbuilt")]
    by_address: LazyIndex<HostAddress, Id>,
    /// Only networks are found by name.
    #[serde(skip, default = "LazyIndex::unbuilt")]
    by_name: LazyIndex<Name, Id>,
}

impl<Id: Ord + Copy, Record: InPools> Indexed<Id, Record> {
    /// The records that belong to a pool, ordered by id.
    pub(crate) fn in_pool(&self, pool: PoolId) -> impl Iterator<Item = &Record> + Clone {
        let entries = self.records.iter().flat_map(|(id, record)| record.pools().map(|pool| (pool, *id)));
        self.by_pool.find(pool, entries).map(|id| &self.records[&id])
    }
}

impl Indexed<HostId, Host> {
    /// The hosts that have any of these addresses, ordered by id.
    pub(crate) fn with_address(
        &self,
        addresses: impl IntoIterator<Item = HostAddress>,
    ) -> impl Iterator<Item = &Host> {
        let entries =
            || self.records.iter().flat_map(|(id, host)| HostAddress::of_host(host).map(|it| (it, *id)));
        let ids = addresses.into_iter().flat_map(|address| self.by_address.find(address, entries()));
        BTreeSet::from_iter(ids).into_iter().map(|id| &self.records[&id])
    }

    /// Adds or replaces a host. The indexes are updated instead of dropped, since one change may concern
    /// thousands of hosts.
    pub(crate) fn insert(&mut self, id: HostId, host: Host) {
        self.remove(&id);
        self.by_pool.insert(host.pool, id);
        HostAddress::of_host(&host).for_each(|address| self.by_address.insert(address, id));
        self.records.insert(id, host);
    }

    pub(crate) fn remove(&mut self, id: &HostId) -> Option<Host> {
        let host = self.records.remove(id)?;
        self.by_pool.remove(host.pool, *id);
        HostAddress::of_host(&host).for_each(|address| self.by_address.remove(address, *id));
        Some(host)
    }
}

impl Indexed<NetworkId, PrivateNetwork> {
    pub(crate) fn named(&self, name: &Name) -> Option<&PrivateNetwork> {
        let entries = self.records.iter().map(|(id, network)| (network.name.clone(), *id));
        self.by_name.find(name.clone(), entries).next().map(|id| &self.records[&id])
    }

    /// Adds or replaces a network. The indexes are updated instead of dropped, as for hosts.
    pub(crate) fn insert(&mut self, id: NetworkId, network: PrivateNetwork) {
        self.remove(&id);
        network.pools.keys().for_each(|pool| self.by_pool.insert(*pool, id));
        self.by_name.insert(network.name.clone(), id);
        self.records.insert(id, network);
    }

    pub(crate) fn remove(&mut self, id: &NetworkId) -> Option<PrivateNetwork> {
        let network = self.records.remove(id)?;
        network.pools.keys().for_each(|pool| self.by_pool.remove(*pool, *id));
        self.by_name.remove(network.name.clone(), *id);
        Some(network)
    }
}

/// A sorted list of keys and ids. The list is built on first use, and dropped when the records are borrowed
/// mutably.
#[derive(Clone)]
struct LazyIndex<Key, Id>(OnceLock<Vec<(Key, Id)>>);

impl<Key: Ord + Clone, Id: Ord> LazyIndex<Key, Id> {
    fn unbuilt() -> Self {
        Self(OnceLock::new())
    }

    /// The ids that have this key. `all` yields every entry, and is read only if the index must be built.
    fn find(&self, key: Key, all: impl Iterator<Item = (Key, Id)>) -> impl Iterator<Item = Id> + Clone
    where
        Id: Copy,
    {
        let entries = self.0.get_or_init(|| {
            let mut entries = Vec::from_iter(all);
            entries.sort();
            entries
        });
        let from_key = &entries[entries.partition_point(|(other, _)| *other < key)..];
        from_key.iter().take_while(move |(other, _)| *other == key).map(|(_, id)| *id)
    }

    fn insert(&mut self, key: Key, id: Id) {
        let Some(entries) = self.0.get_mut() else { return };
        let entry = (key, id);
        entries.insert(entries.partition_point(|other| *other < entry), entry);
    }

    fn remove(&mut self, key: Key, id: Id) {
        if let Some(entries) = self.0.get_mut()
            && let Ok(place) = entries.binary_search(&(key, id))
        {
            entries.remove(place);
        }
    }
}

impl<Id: Ord, Record> Deref for Indexed<Id, Record> {
    type Target = BTreeMap<Id, Record>;

    fn deref(&self) -> &Self::Target {
        &self.records
    }
}

impl<Id: Ord, Record> DerefMut for Indexed<Id, Record> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.by_pool = LazyIndex::unbuilt();
        self.by_address = LazyIndex::unbuilt();
        self.by_name = LazyIndex::unbuilt();
        &mut self.records
    }
}

impl<Id: Ord, Record> Default for Indexed<Id, Record> {
    fn default() -> Self {
        Self {
            records: BTreeMap::new(),
            by_pool: LazyIndex::unbuilt(),
            by_address: LazyIndex::unbuilt(),
            by_name: LazyIndex::unbuilt(),
        }
    }
}

impl<Id: Ord, Record: PartialEq> PartialEq for Indexed<Id, Record> {
    fn eq(&self, other: &Self) -> bool {
        self.records == other.records
    }
}

impl<Id: Ord, Record: Eq> Eq for Indexed<Id, Record> {}

impl<Id: Ord + fmt::Debug, Record: fmt::Debug> fmt::Debug for Indexed<Id, Record> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.records.fmt(f)
    }
}
