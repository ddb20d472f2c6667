//! The choices made for a network: its VNI, the star-center of each pool, and the pool-center.
//!
//! Choices are replicated. Each stays until a plan replaces it, and is never derived again from anything
//! else.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    base::id::{HostId, PoolId},
    state::{
        Timestamp,
        networks::network::{Shape, Vni, is_default},
    },
};

/// The current choices for one network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology {
    pub vni: Vni,
    /// The pools that have a star-center. A pool without an available host has no star-center and no tunnels.
    pub stars: BTreeMap<PoolId, Star>,
    /// The pool whose star-center is the root. It is one of `stars`, and is set exactly when `stars` is not
    /// empty.
    pub pool_center: Option<Choice<PoolId>>,
    /// The next pool-center during a planned move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_pool: Option<NextPool>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub wiring: Wiring,
    /// The key that tunnels use after a change of the shape, until all hosts have applied the change. Hosts
    /// of different shapes thus exchange no frames.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub temporary_vni: Option<Vni>,
    /// The keys of the stars' tunnels while the network has a gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directed: Option<DirectedKeys>,
    /// The hosts that [probe](crate::vlan_probe) each other through the gateway's VLAN.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub probers: BTreeSet<HostId>,
    /// The state's revision when this record last changed.
    pub revision: u64,
}

/// One tunnel key for each direction. A tunnel then works only between an uplink and a downlink, so a frame
/// that came down from a VLAN never travels up again, whatever the age of the hosts' rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectedKeys {
    /// The key of frames toward the root.
    pub up: Vni,
    /// The key of frames away from the root.
    pub down: Vni,
}

impl DirectedKeys {
    pub fn both(self) -> [Vni; 2] {
        [self.up, self.down]
    }
}

/// The tunnels that hosts get for a network. During a conversion, this differs from the network's [`Shape`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Wiring {
    #[default]
    Stars,
    /// Stars that are about to become a mesh. All other pairs of hosts have a tunnel that carries only BFD.
    Probing,
    /// A tunnel between any two hosts. The topology has no stars.
    Mesh,
}

impl Wiring {
    pub(crate) fn of(shape: Shape) -> Self {
        if shape == Shape::Mesh { Self::Mesh } else { Self::Stars }
    }
}

impl Topology {
    /// The topology of a new network, before any center is elected.
    pub fn empty(vni: Vni, shape: Shape) -> Self {
        Self {
            vni,
            stars: BTreeMap::new(),
            pool_center: None,
            next_pool: None,
            wiring: Wiring::of(shape),
            temporary_vni: None,
            directed: None,
            probers: BTreeSet::new(),
            revision: 0,
        }
    }

    pub fn is_mesh(&self) -> bool {
        self.wiring == Wiring::Mesh
    }

    /// All tunnel keys that the network holds: its VNI, a temporary VNI, and directed keys.
    pub fn vnis(&self) -> impl Iterator<Item = Vni> + use<> {
        [self.vni]
            .into_iter()
            .chain(self.temporary_vni)
            .chain(self.directed.into_iter().flat_map(DirectedKeys::both))
    }

    /// The key of the network's tunnels, unless they are [directed](DirectedKeys).
    pub fn key(&self) -> Vni {
        self.temporary_vni.unwrap_or(self.vni)
    }

    /// The star-center of the pool-center.
    pub fn root(&self) -> Option<HostId> {
        let pool = self.pool_center.as_ref()?.holder;
        self.stars.get(&pool).map(|star| star.center.holder)
    }

    /// The rank of a host of that pool. Every uplink leads to a lower rank, which prevents loops. `None` if
    /// the pool has no star, or the network has no root.
    pub fn rank(&self, host: HostId, pool: PoolId) -> Option<Rank> {
        let root_pool = self.pool_center.as_ref()?.holder;
        let star = self.stars.get(&pool)?;
        let is_next = self.next_pool.is_some_and(|next| next.pool == pool);
        let (center, standby) = match (pool == root_pool, is_next) {
            (true, _) => (Rank::Root, Rank::RootStandby),
            (false, true) => (Rank::NextRoot, Rank::NextRootStandby),
            (false, false) => (Rank::StarCenter, Rank::Standby),
        };
        Some(if star.center.holder == host {
            center
        } else if star.standby == Some(host) {
            standby
        } else {
            Rank::Leaf
        })
    }
}

/// One pool's star.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Star {
    pub center: Choice<HostId>,
    /// The host to which the switches fail over. With single resilience, it exists only during a planned
    /// move.
    pub standby: Option<HostId>,
    /// The next center during a planned move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<NextCenter>,
    /// The center or the standby, while traffic is led away from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<Drain>,
}

/// A planned move of a star-center.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextCenter {
    pub host: HostId,
    pub cause: Cause,
}

/// Leads traffic away from a center or a standby. The tunnels to the hosts below it stay up, but signal that
/// they must not be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    pub host: HostId,
    pub extent: DrainExtent,
}

/// The hosts whose traffic is drained.
///
/// A host that changes its uplink announces its VMs' addresses to the switches above. If a host below it does
/// so at the same time, the announcements may cross, and the switches learn wrong ports, which cuts off
/// silent VMs. So the standby leaves a drained star-center first, and the leaves follow. The drained host
/// may keep sending over its old ports to these hosts until the ports are flushed or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DrainExtent {
    /// No host has left yet. Only older releases of Asterism take this step.
    Announced,
    /// Only the center's own standby leaves.
    Standby,
    /// All lower hosts leave, while their tunnels still exist. A root keeps only its standby, through which
    /// it stays joined to the other hosts. A star-center no longer has a tunnel to its own standby.
    All,
    /// The host has no tunnels to lower hosts, except from the root to its standby, so its switch forgets the
    /// addresses it learned on them. A former center starts as standby in this state.
    Cut,
}

/// A planned move of the pool-center.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextPool {
    pub pool: PoolId,
    pub cause: Cause,
    /// The hosts below the root and its standby are about to leave. Only older releases of Asterism take this
    /// step.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_announced: bool,
    /// Whether traffic is led away from the root and its standby. Only the link between the root and its
    /// successor stays in use.
    pub is_drained: bool,
}

/// The holder of a role, with why and when it was chosen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choice<T> {
    pub holder: T,
    pub cause: Cause,
    /// When the choice was committed.
    pub since: Timestamp,
    /// The evidence against the previous holder, if that caused its replacement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
}

/// Why a role got its holder. The previous holder is in the event that records the change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Cause {
    /// The role had no holder before.
    First,
    /// The operator prefers the new holder, and it is available.
    Preferred,
    /// An operator or the pool has taken the previous holder out of service.
    Disabled,
    /// The previous holder was removed, or no longer takes part in the network.
    Removed,
    /// The previous holder was declared dead.
    Dead,
    /// The previous holder was alive but had no path to the root. The new holder has one.
    #[strum(to_string = "cut off")]
    CutOff,
    /// An operator asked for the move.
    Moved,
    /// The previous holder lost packets, or its switch did not keep up.
    Sick,
}

/// A host's position in a network's order. Every uplink leads to a strictly lower rank, so links in use can't
/// form a loop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Rank {
    Root,
    #[strum(to_string = "root's standby")]
    RootStandby,
    /// The star-center of the next pool-center during a planned move.
    #[strum(to_string = "next root")]
    NextRoot,
    #[strum(to_string = "next root's standby")]
    NextRootStandby,
    StarCenter,
    Standby,
    Leaf,
}

/// What the planner proposes for one network; `apply` adds the time and the revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopologyPlan {
    pub vni: Vni,
    pub stars: BTreeMap<PoolId, StarPlan>,
    pub pool_center: Option<(PoolId, Cause)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_pool: Option<NextPool>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub wiring: Wiring,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub temporary_vni: Option<Vni>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directed: Option<DirectedKeys>,
    /// The hosts that [probe](crate::vlan_probe) each other through the gateway's VLAN.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub probers: BTreeSet<HostId>,
}

impl TopologyPlan {
    /// A plan for stars, before any center is elected.
    pub fn empty(vni: Vni) -> Self {
        Self {
            vni,
            stars: BTreeMap::new(),
            pool_center: None,
            next_pool: None,
            wiring: Wiring::Stars,
            temporary_vni: None,
            directed: None,
            probers: BTreeSet::new(),
        }
    }
}

/// What the planner proposes for one pool of a network. The causes count only where the holder changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StarPlan {
    pub center: HostId,
    pub cause: Cause,
    /// The evidence against the previous center; `apply` keeps the first [`MAX_EVIDENCE`] bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
    pub standby: Option<HostId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<NextCenter>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<Drain>,
}

impl StarPlan {
    /// A star with a center, no standby and no move.
    pub fn around(center: HostId, cause: Cause) -> Self {
        Self { center, cause, evidence: None, standby: None, next: None, drained: None }
    }
}

/// The longest evidence that a choice keeps, in bytes. A plan can have evidence for each pool, and must fit
/// into one entry of the log.
pub const MAX_EVIDENCE: usize = 160;
