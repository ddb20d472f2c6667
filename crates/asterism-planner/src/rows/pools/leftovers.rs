//! Our networks that a pool has but should not have: what prevents their removal, and which VMs are stranded
//! on them.
//!
//! A network comes to a pool that it does not span when a VM is imported, copied or restored there: the
//! import makes the VM's networks with our keys. A pool that destroys a network deletes the interfaces on it
//! that are not plugged, so a network with VMs stays.

use std::{collections::BTreeMap, fmt};

use asterism_model::{
    NetworkId, NetworkState, ObjectRef, ObservedPool, ObservedPoolNetwork, ObservedVm, PoolId,
    PoolNetworkKey, PoolProtection, PrivateNetwork, TransportName, VmKind, XapiPool, XapiUuid,
};

use super::difference::protection;

/// The most VM names in a message. Further VMs are only counted, so that the message stays readable.
const MAX_NAMED_VMS: usize = 5;

/// A network that a pool shows and should not have.
#[derive(Debug, Clone, Copy)]
pub struct Leftover<'a> {
    pub id: NetworkId,
    pub reference: &'a ObjectRef,
    pub network: &'a ObservedPoolNetwork,
    state: &'a NetworkState,
    pool: PoolId,
}

/// What keeps a [`Leftover`] in its pool.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovalBlocker {
    /// VMs have interfaces on the network.
    Vms(UnservedVms),
    /// A host that is down has a tunnel.
    Host(XapiUuid),
    /// XAPI can't remove this host's tunnel, whose transport is gone.
    Orphan(XapiUuid),
    /// A feature of the pool stops XAPI from removing plugged tunnels.
    Protection(PoolProtection),
}

/// VMs with interfaces on a network that does not connect them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnservedVms {
    /// The name that operators use.
    network: String,
    pool: String,
    why: UnservedReason,
    /// The VMs as part of a sentence, such as `VM web has an interface`.
    vms: String,
    /// Whether some of the VMs are snapshots, whose interfaces can't be moved.
    has_snapshots: bool,
}

/// Why a network does not connect a pool's VMs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum UnservedReason {
    /// The network is deleted. Holds the commands that restore it, if any.
    Deleted(Option<String>),
    /// The network does not span the pool. Holds the likely transport, if any.
    NotSpanned(Option<TransportName>),
    PoolRemoved,
}

/// Our networks that a pool has but should not have. A network that the state does not know may belong to a
/// later leader. A removed pool keeps a network without tunnels for its VMs.
pub fn leftovers<'a>(
    state: &'a NetworkState,
    pool: PoolId,
    observed: &'a ObservedPool,
) -> impl Iterator<Item = Leftover<'a>> {
    let cluster = state.cluster().map(|cluster| cluster.id);
    let is_carried = move |id| state.networks().get(&id).is_some_and(|it| it.pools.contains_key(&pool));
    let ours = observed.networks.iter().filter_map(move |(reference, network)| {
        let key = network.key.parse::<PoolNetworkKey>().ok().filter(|key| Some(key.cluster) == cluster)?;
        Some(Leftover { id: key.network, reference, network, state, pool })
    });
    ours.filter(move |left| state.has_known(left.id) && !is_carried(left.id) && !left.is_left_for_good())
}

impl Leftover<'_> {
    /// Whether the removal may begin: no VM needs the network, and it is not so new that an import may still
    /// add one.
    pub(super) fn may_be_removed(&self) -> bool {
        !self.network.is_new && !self.has_vms()
    }

    /// Whether VMs prevent the removal. In a removed pool only plugged interfaces do; the others need only
    /// the network's record, which stays.
    fn has_vms(&self) -> bool {
        let mut vms = self.network.vms.values();
        if self.is_pool_removed() { vms.any(|vm| vm.is_plugged) } else { vms.next().is_some() }
    }

    fn is_left_for_good(&self) -> bool {
        self.is_pool_removed() && self.network.tunnels.is_empty() && !self.network.vms.is_empty()
    }

    fn is_pool_removed(&self) -> bool {
        let pool = self.state.pools().get(&self.pool).and_then(|pool| pool.xapi());
        pool.is_none_or(|xapi: &XapiPool| xapi.is_leaving)
    }

    /// What currently prevents the removal.
    pub fn kept_by(&self, observed: &ObservedPool) -> Vec<RemovalBlocker> {
        if self.has_vms() {
            return vec![RemovalBlocker::Vms(self.unserved(observed))];
        }
        let down = self.network.tunnels.keys().filter(|host| !is_live(observed, **host));
        let protection = self.network.tunnels.values().find_map(|tunnel| protection(observed, tunnel));
        let orphans = self.network.tunnels.iter().filter(|(_, tunnel)| tunnel.is_orphaned());
        down.map(|host| RemovalBlocker::Host(*host))
            .chain(orphans.map(|(host, _)| RemovalBlocker::Orphan(*host)))
            .chain(protection.map(RemovalBlocker::Protection))
            .collect()
    }

    fn unserved(&self, observed: &ObservedPool) -> UnservedVms {
        let network = self.state.networks().get(&self.id);
        let why = match network {
            _ if self.is_pool_removed() => UnservedReason::PoolRemoved,
            Some(network) => {
                UnservedReason::NotSpanned(likely_transport(self.state, self.pool, network, observed))
            }
            None => UnservedReason::Deleted(self.state.how_to_restore(self.id)),
        };
        UnservedVms {
            network: network.map_or_else(|| self.network.label.clone(), |network| network.name.to_string()),
            pool: self.state.pool_label(self.pool),
            why,
            vms: have_interfaces(&self.network.vms),
            has_snapshots: self.network.vms.values().any(|vm| vm.kind == VmKind::Snapshot),
        }
    }
}

/// The transport that an operator would most likely choose: that of the pool's other networks, else the
/// network's transport in other pools, if this pool has it.
pub(super) fn likely_transport(
    state: &NetworkState,
    pool: PoolId,
    network: &PrivateNetwork,
    observed: &ObservedPool,
) -> Option<TransportName> {
    let used = state.networks().values().filter_map(|other| other.pools.get(&pool));
    let elsewhere = network.pools.values().map(|attachment| &attachment.transport);
    let is_there = |transport: &&TransportName| {
        let mut hosts = observed.hosts.values().filter_map(|host| host.transports.get(*transport));
        hosts.any(|it| it.has_address)
    };
    used.map(|attachment| &attachment.transport).chain(elsewhere).find(is_there).cloned()
}

impl UnservedVms {
    /// What an operator can do about these VMs.
    pub fn remedy(&self) -> String {
        let Self { network, pool, .. } = self;
        match &self.why {
            UnservedReason::NotSpanned(transport) => {
                let transport = transport.as_ref().map_or("TRANSPORT", TransportName::as_str);
                format!("`asterctl network update {network} --pool {pool}:{transport}` connects them")
            }
            UnservedReason::Deleted(restore) => {
                let mut remedy = "move these interfaces to another network, or delete them".to_owned();
                remedy.extend(self.has_snapshots.then_some("; for those of a snapshot, delete the snapshot"));
                remedy.extend(restore.iter().map(|restore| format!("; or connect them again: {restore}")));
                remedy
            }
            UnservedReason::PoolRemoved => {
                format!("unplug these interfaces, or `asterctl pool remove {pool} --force`")
            }
        }
    }

    /// The text for a message that has already named the network: `VM web has an interface on it`.
    pub fn describe_for_network(&self) -> String {
        format!("{} on it", self.vms)
    }
}

impl fmt::Display for UnservedVms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { network, pool, why, vms, has_snapshots: _ } = self;
        match why {
            UnservedReason::Deleted(_) => write!(f, "network {network} is deleted, and {vms} on it"),
            UnservedReason::NotSpanned(_) => {
                write!(f, "network {network} does not span pool {pool}, and {vms} on it")
            }
            UnservedReason::PoolRemoved => {
                write!(f, "pool {pool} is removed, and {vms} on its network {network}")
            }
        }
    }
}

/// Names VMs in a message: `VM web has an interface`, or `VM db, snapshot nightly and 3 more have
/// interfaces`.
fn have_interfaces(vms: &BTreeMap<ObjectRef, ObservedVm>) -> String {
    let mut known: Vec<(VmKind, &str)> =
        vms.values().filter(|vm| !vm.label.is_empty()).map(|vm| (vm.kind, vm.label.as_str())).collect();
    known.sort_unstable();
    let named = known.chunk_by(PartialEq::eq).take(MAX_NAMED_VMS);
    let names = named.clone().map(|same| {
        let (kind, label) = same[0];
        let kind = match kind {
            VmKind::Vm => "VM",
            VmKind::Snapshot => "snapshot",
            VmKind::Template => "template",
        };
        match same.len() {
            1 => format!("{kind} {label}"),
            many => format!("{many} {kind}s named {label}"),
        }
    });
    let names = names.collect::<Vec<_>>().join(", ");
    let rest = vms.len() - named.flatten().count();
    let who = match (names.is_empty(), rest) {
        (false, 0) => names,
        (false, rest) => format!("{names} and {rest} more"),
        (true, 1) => "1 VM".to_owned(),
        (true, rest) => format!("{rest} VMs"),
    };
    format!("{who} {}", if vms.len() == 1 { "has an interface" } else { "have interfaces" })
}

pub(super) fn is_live(observed: &ObservedPool, host: XapiUuid) -> bool {
    observed.hosts.get(&host).is_none_or(|host| host.is_live)
}
