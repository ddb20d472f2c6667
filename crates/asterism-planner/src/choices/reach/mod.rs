//! Which controllers can do a leader's job (ADR 47).
//!
//! The leader asks controllers to try new connections. [`Survey`] chooses among the targets that the leader
//! has, to warn about a controller before it leads. [`Handover`] begins with those that the leader lacks, to
//! find a better leader. [`MissedCalls`] covers the other direction: bridges that can't connect to the
//! leader.

mod calls;
mod handover;
mod survey;

use std::collections::BTreeMap;

use asterism_model::{Host, HostId, NetworkState, Pool, PoolId};

pub use self::{
    calls::MissedCalls,
    handover::{Handover, SAMPLE, Sample},
    survey::Survey,
};

/// Something that a controller must reach or read in order to lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A host's OVSDB.
    Host(HostId),
    /// A pool's XAPI.
    Xapi(PoolId),
    /// The secret of encrypted networks, which needs the cluster key.
    TunnelSecret,
}

/// The outcome of one controller's checks: success or an error message for each target.
pub type Results = BTreeMap<Target, Result<(), String>>;

/// All targets, in an order whose beginning represents the whole: one host of each pool, the XAPIs, a second
/// host of each pool, and then the other hosts, shuffled. All controllers compute the same order.
pub fn targets(state: &NetworkState) -> Vec<Target> {
    // The hosts of an XCP-ng pool start listening with its first network.
    let listens =
        |host: &&Host| state.pools().get(&host.pool).and_then(Pool::xapi).is_none_or(|xapi| xapi.has_carried);
    let mut hosts: Vec<&Host> = state.hosts().values().filter(listens).collect();
    // Fibonacci hashing spreads consecutive ids evenly.
    hosts.sort_by_key(|host| host.id.0.wrapping_mul(0x9e37_79b9));
    let (mut taken, mut tiers) = (BTreeMap::new(), [const { Vec::new() }; 3]);
    for host in hosts {
        let tier: &mut usize = taken.entry(host.pool).or_default();
        tiers[*tier].push(Target::Host(host.id));
        *tier = (*tier + 1).min(2);
    }
    let [first, second, others] = tiers;
    let is_encrypted = state.networks().values().any(|network| network.is_encrypted);
    let xapis = state.pools().values().filter(|pool| pool.xapi().is_some()).map(|pool| Target::Xapi(pool.id));
    let secret = is_encrypted.then_some(Target::TunnelSecret);
    secret.into_iter().chain(first).chain(xapis).chain(second).chain(others).collect()
}
