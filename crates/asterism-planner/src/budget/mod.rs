//! Chooses the BFD intervals of each host: as short as its networks ask for, within the packets per second
//! that the host may send.
//!
//! The interval depends on the number of the host's tunnels. It changes in coarse steps, so that rows change
//! rarely. Meshes are slowed down first, since no failover waits for their BFD. Networks with fast detection
//! follow, then all others. Both ends of a tunnel use the longer of their two intervals (RFC 5880 §6.8.3), so
//! a host never sends more because of a peer.
//!
//! A userspace switch serves all of its bridges each time that a packet wakes it. So its budget shrinks when
//! it has many networks; otherwise BFD alone would overload it, and all tunnels would go down.
//!
//! Tunnels are counted per pool and per center or standby, not one by one: all leaves of a pool have the same
//! number, and a pool has at most two other hosts.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{
    Authentication, ClusterSettings, Datapath, Detection, Host, HostId, PoolId, PrivateNetwork, Shape,
    Topology, TransportName, Uplinks, Wiring,
};

use crate::{links::Fabric, participants::Participants};

/// Intervals in milliseconds for networks with fast detection, while all others use the first of
/// [`STEPS_MS`].
const FAST_STEPS_MS: [u32; 5] = [15, 20, 30, 50, 100];
/// Intervals in milliseconds for all networks. The last one is for hosts with more tunnels than any budget
/// allows. Three such intervals are half a minute; by then an election has followed from other evidence.
const STEPS_MS: [u32; 10] = [100, 150, 200, 300, 500, 1000, 2000, 3000, 5000, 10_000];
/// The interval in milliseconds to which meshes are slowed down before any other network is.
const SLOW_MESH_MS: u32 = 1000;

/// The number of networks with which a userspace switch can send the default budget, or a greater one. With
/// more, the product of packets and networks stays constant, as does the cost.
const USERSPACE_NETWORKS: u32 = 4;

/// How many packets in a row must be lost before a tunnel is down (RFC 5880 §6.8.4, Detect Mult; the default
/// of Open vSwitch).
const LOST_IN_A_ROW: u32 = 3;

/// The interval in milliseconds that a network asks for. Its hosts use it as long as their budgets allow.
pub fn wanted_ms(detection: Detection) -> u32 {
    match detection {
        Detection::Normal => STEPS_MS[0],
        Detection::Fast => FAST_STEPS_MS[0],
    }
}

/// Tunnels of a host that share one BFD interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BfdClass {
    Normal,
    Fast,
    /// Direct tunnels, whatever the network's detection.
    Mesh,
}

impl From<Detection> for BfdClass {
    fn from(detection: Detection) -> Self {
        match detection {
            Detection::Normal => Self::Normal,
            Detection::Fast => Self::Fast,
        }
    }
}

/// The BFD load of every host in one state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Budget {
    hosts: BTreeMap<HostId, BfdLoad>,
}

/// The number of a host's tunnels, and their BFD intervals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BfdLoad {
    pub sessions: Sessions,
    /// The packets per second that the host may send.
    pub budget: u32,
    /// Interval in milliseconds in networks with normal detection.
    pub normal_ms: u32,
    /// Interval in milliseconds in networks with fast detection.
    pub fast_ms: u32,
    /// Interval in milliseconds in meshes.
    pub mesh_ms: u32,
}

/// The number of a host's tunnels, by class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Sessions {
    pub normal: u32,
    pub fast: u32,
    pub mesh: u32,
}

impl Sessions {
    pub fn total(self) -> u32 {
        self.normal.saturating_add(self.fast).saturating_add(self.mesh)
    }
}

impl BfdLoad {
    /// The shortest intervals that keep the host within its budget of packets per second.
    pub fn of(sessions: Sessions, budget: u32) -> Self {
        let load = |normal_ms, fast_ms, mesh_ms| Self {
            sessions,
            budget,
            normal_ms,
            fast_ms,
            mesh_ms: if sessions.mesh == 0 { STEPS_MS[0] } else { mesh_ms },
        };
        let mesh_steps = STEPS_MS.into_iter().filter(|mesh| *mesh < SLOW_MESH_MS);
        let slow_mesh = mesh_steps.map(|mesh| load(STEPS_MS[0], FAST_STEPS_MS[0], mesh));
        let slow_fast = FAST_STEPS_MS.into_iter().map(|fast| load(STEPS_MS[0], fast, SLOW_MESH_MS));
        let slow_all = STEPS_MS.into_iter().map(|all| load(all, all, all.max(SLOW_MESH_MS)));
        let fits = |load: &Self| load.packets_per_second() <= u64::from(budget);
        let slowest = STEPS_MS[STEPS_MS.len() - 1];
        slow_mesh.chain(slow_fast).chain(slow_all).find(fits).unwrap_or(load(slowest, slowest, slowest))
    }

    /// The number of tunnels of this class.
    pub fn sessions(self, class: BfdClass) -> u32 {
        match class {
            BfdClass::Normal => self.sessions.normal,
            BfdClass::Fast => self.sessions.fast,
            BfdClass::Mesh => self.sessions.mesh,
        }
    }

    /// The interval of this class in milliseconds.
    pub fn interval(self, class: BfdClass) -> u32 {
        match class {
            BfdClass::Normal => self.normal_ms,
            BfdClass::Fast => self.fast_ms,
            BfdClass::Mesh => self.mesh_ms,
        }
    }

    /// The most packets per second that the host sends. It sends fewer to peers with longer intervals.
    pub fn packets_per_second(self) -> u64 {
        let rate = |class| (u64::from(self.sessions(class)) * 1000).div_ceil(self.interval(class).into());
        rate(BfdClass::Normal) + rate(BfdClass::Fast) + rate(BfdClass::Mesh)
    }

    fn has_same_steps(self, other: Self) -> bool {
        self == Self { sessions: self.sessions, budget: self.budget, ..other }
    }
}

/// The longest time until both ends notice that a tunnel is down: both use the longer interval.
pub fn noticed_within(one: BfdLoad, other: BfdLoad, class: BfdClass) -> Duration {
    detection_time(one.interval(class).max(other.interval(class)))
}

/// The longest time until a tunnel with this interval counts as down.
pub fn detection_time(interval_ms: u32) -> Duration {
    Duration::from_millis(interval_ms.into()) * LOST_IN_A_ROW
}

impl Budget {
    pub fn of(members: &Participants<'_>) -> Self {
        let mut census = Census::of(members);
        for (id, topology) in members.state().topologies() {
            if let Some(network) = members.state().networks().get(id) {
                census.count(network, topology);
            }
        }
        census.close()
    }

    /// A host without tunnels has the shortest intervals.
    pub fn host(&self, host: HostId) -> BfdLoad {
        self.hosts.get(&host).copied().unwrap_or_else(|| BfdLoad::of(Sessions::default(), u32::MAX))
    }

    /// The hosts whose intervals changed.
    pub fn changed<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = HostId> + 'a {
        let differs = |host: &HostId| !self.host(*host).has_same_steps(before.host(*host));
        self.hosts.keys().copied().filter(differs)
    }
}

/// Adds up tunnels by class.
#[derive(Debug, Clone, Copy, Default)]
struct Count {
    normal: i64,
    fast: i64,
    mesh: i64,
}

impl Count {
    fn plus(self, other: Self) -> Self {
        Self {
            normal: self.normal + other.normal,
            fast: self.fast + other.fast,
            mesh: self.mesh + other.mesh,
        }
    }

    fn add(&mut self, class: BfdClass, count: i64) {
        match class {
            BfdClass::Normal => self.normal += count,
            BfdClass::Fast => self.fast += count,
            BfdClass::Mesh => self.mesh += count,
        }
    }
}

/// The key of a pool's networks that span the same hosts: the transport, and for encrypted networks how their
/// hosts authenticate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct HostGroup<'a> {
    pool: PoolId,
    transport: &'a TransportName,
    ipsec: Option<Authentication>,
}

impl<'a> HostGroup<'a> {
    /// All groups that a host belongs to.
    fn under(host: &'a Host) -> impl Iterator<Item = Self> {
        let encrypting = host.authentication().map(Some);
        host.transports.keys().flat_map(move |transport| {
            let ipsec = [None].into_iter().chain(encrypting);
            ipsec.map(move |ipsec| Self { pool: host.pool, transport, ipsec })
        })
    }
}

/// The number of tunnels that every leaf of one group has.
#[derive(Default)]
struct Leaves {
    /// The number of networks that span the group.
    networks: u32,
    /// For hosts with active-backup bonds.
    several: Count,
    /// For hosts without them.
    one: Count,
}

struct Census<'a> {
    members: &'a Participants<'a>,
    /// The number of hosts in each group, with and without bonds.
    sizes: BTreeMap<HostGroup<'a>, (i64, i64)>,
    leaves: BTreeMap<HostGroup<'a>, Leaves>,
    /// The additional tunnels of centers and standbys.
    heads: BTreeMap<HostId, Count>,
}

impl<'a> Census<'a> {
    fn of(members: &'a Participants<'a>) -> Self {
        let mut sizes: BTreeMap<HostGroup<'_>, (i64, i64)> = BTreeMap::new();
        for host in members.all() {
            for group in HostGroup::under(host) {
                let (several, one) = sizes.entry(group).or_default();
                match host.uplinks {
                    Uplinks::Several => *several += 1,
                    Uplinks::One => *one += 1,
                }
            }
        }
        Self { members, sizes, leaves: BTreeMap::new(), heads: BTreeMap::new() }
    }

    fn count(&mut self, network: &'a PrivateNetwork, topology: &'a Topology) {
        let members = self.members;
        let fabric = Fabric::with(members, network, topology);
        for (pool, attachment) in &network.pools {
            let group = HostGroup { pool: *pool, transport: &attachment.transport, ipsec: network.ipsec() };
            self.leaves.entry(group).or_default().networks += 1;
        }
        match topology.wiring {
            Wiring::Stars => {}
            Wiring::Probing => {
                for host in fabric.direct_links().flatten() {
                    self.heads.entry(host).or_default().add(BfdClass::Mesh, 1);
                }
            }
            Wiring::Mesh => return self.count_mesh(network),
        }
        let class = BfdClass::from(network.detection);
        if network.shape == Shape::OneStar {
            for (host, uplinks) in fabric.links() {
                self.heads.entry(host).or_default().add(class, number(uplinks.len()));
                for above in uplinks {
                    self.heads.entry(above).or_default().add(class, 1);
                }
            }
            return;
        }
        for (pool, star) in &topology.stars {
            let Some(attachment) = network.pools.get(pool) else { continue };
            let group = HostGroup { pool: *pool, transport: &attachment.transport, ipsec: network.ipsec() };
            let takes_part =
                |host: HostId| members.get(host).filter(|host| host.pool == *pool && network.spans(host));
            let center = takes_part(star.center.holder);
            let standby = star.standby.and_then(takes_part);
            let heads: Vec<&Host> = center.into_iter().chain(standby).collect();
            let uplinks_of = |host: &Host| match host.uplinks {
                Uplinks::Several => heads.len(),
                Uplinks::One => heads.len().min(1),
            };
            let (mut several, mut one) = self.sizes.get(&group).copied().unwrap_or_default();
            let leaves = self.leaves.entry(group).or_default();
            leaves.several.add(class, number(heads.len()));
            leaves.one.add(class, number(heads.len().min(1)));
            for head in &heads {
                match head.uplinks {
                    Uplinks::Several => several -= 1,
                    Uplinks::One => one -= 1,
                }
            }
            for (place, head) in heads.iter().enumerate() {
                // Hosts with one uplink use the first.
                let below = several + if place == 0 { one } else { 0 };
                let uplinks = fabric.uplinks(head);
                let own = below + number(uplinks.len()) - number(uplinks_of(head));
                self.heads.entry(head.id).or_default().add(class, own);
                for above in uplinks {
                    self.heads.entry(above).or_default().add(class, 1);
                }
            }
        }
    }

    fn count_mesh(&mut self, network: &'a PrivateNetwork) {
        let peers = number(self.members.of_network(network).count().saturating_sub(1));
        for (pool, attachment) in &network.pools {
            let group = HostGroup { pool: *pool, transport: &attachment.transport, ipsec: network.ipsec() };
            let leaves = self.leaves.entry(group).or_default();
            leaves.several.add(BfdClass::Mesh, peers);
            leaves.one.add(BfdClass::Mesh, peers);
        }
    }

    fn close(self) -> Budget {
        let budget = self.members.state().settings().bfd_budget;
        let userspace = budget.max(ClusterSettings::default().bfd_budget).saturating_mul(USERSPACE_NETWORKS);
        let mut hosts = BTreeMap::new();
        for host in self.members.all() {
            let groups = || HostGroup::under(host).filter_map(|group| self.leaves.get(&group));
            let networks: u32 = groups().map(|leaves| leaves.networks).sum();
            let budget = match host.datapath {
                Datapath::System => budget,
                Datapath::Netdev => budget.min(userspace / networks.max(1)),
            };
            let as_leaf = groups().map(|leaves| match host.uplinks {
                Uplinks::Several => leaves.several,
                Uplinks::One => leaves.one,
            });
            let head = self.heads.get(&host.id).copied();
            let all = as_leaf.chain(head).fold(Count::default(), Count::plus);
            let count = |count: i64| u32::try_from(count).unwrap_or(0);
            let sessions =
                Sessions { normal: count(all.normal), fast: count(all.fast), mesh: count(all.mesh) };
            if sessions.total() > 0 {
                hosts.insert(host.id, BfdLoad::of(sessions, budget));
            }
        }
        Budget { hosts }
    }
}

fn number(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
