//! Records that can also be found by pool, so that work on one pool does not read the whole cluster.

use std::{
    collections::BTreeMap,
    fmt,
    ops::{Deref, DerefMut},
    sync::OnceLock,
};

use serde::{Deserialize, Serialize};

use crate::{Host, PoolId, PrivateNetwork};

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

/// Dereferences to the records, and is stored and compared as they are.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ByPool<Id: Ord, Record> {
    records: BTreeMap<Id, Record>,
    /// Sorted. It is built on first use, and any change drops it.
    #[serde(skip, default = "OnceLock::new")]
    index: OnceLock<Vec<(PoolId, Id)>>,
}

impl<Id: Ord + Copy, Record: InPools> ByPool<Id, Record> {
    /// Ordered by id.
    pub(crate) fn in_pool(&self, pool: PoolId) -> impl Iterator<Item = &Record> + Clone {
        let index = self.index.get_or_init(|| {
            let entries = self.records.iter().flat_map(|(id, record)| record.pools().map(|pool| (pool, *id)));
            let mut index = Vec::from_iter(entries);
            index.sort();
            index
        });
        let entries = &index[index.partition_point(|(other, _)| *other < pool)..];
        entries.iter().take_while(move |(other, _)| *other == pool).map(|(_, id)| &self.records[id])
    }
}

impl<Id: Ord, Record> Deref for ByPool<Id, Record> {
    type Target = BTreeMap<Id, Record>;

    fn deref(&self) -> &Self::Target {
        &self.records
    }
}

impl<Id: Ord, Record> DerefMut for ByPool<Id, Record> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.index.take();
        &mut self.records
    }
}

impl<Id: Ord, Record> Default for ByPool<Id, Record> {
    fn default() -> Self {
        Self { records: BTreeMap::new(), index: OnceLock::new() }
    }
}

impl<Id: Ord, Record: PartialEq> PartialEq for ByPool<Id, Record> {
    fn eq(&self, other: &Self) -> bool {
        self.records == other.records
    }
}

impl<Id: Ord, Record: Eq> Eq for ByPool<Id, Record> {}

impl<Id: Ord + fmt::Debug, Record: fmt::Debug> fmt::Debug for ByPool<Id, Record> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.records.fmt(f)
    }
}
