//! Compares a pool's target with the objects in its XAPI.
//!
//! Only networks with our cluster's key are managed. Each call is idempotent, moves the pool toward its
//! target and depends only on the picture, so the next leader can continue unfinished work.

mod control;
mod tunnels;

use std::collections::BTreeMap;

pub use control::down;
pub(super) use tunnels::protection;

use asterism_model::{
    NetworkId, NetworkState, ObjectRef, ObservedPool, ObservedPoolNetwork, ObservedTunnel, PoolAdoption,
    PoolCall, PoolNetworkKey, PoolProtection, PoolTarget, TargetPoolNetwork, TransportName,
    UNINSTALL_AUTHORITY, XapiUuid,
};

use super::{
    leftovers::{Leftover, RemovalBlocker, UnservedVms, is_live, leftovers},
    taken_bridges::taken_bridges,
};

/// The result of comparing a pool with its target: the necessary XAPI calls in order, and the obstacles.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PoolDifference {
    pub calls: Vec<PoolCall>,
    pub obstacles: Vec<Obstacle>,
}

/// Why a pool can't reach a part of its target yet. Each message tells the operator the cause.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Obstacle {
    #[error(
        "the pool trusts the certificates of another SDN controller: its `sdn-controller-ca.pem` is not \
         this cluster's. Xen Orchestra's plugin sdn-controller installs one wherever it is loaded. Unless that \
         controller must keep managing private networks here, run `{}`",
        UNINSTALL_AUTHORITY
    )]
    OtherAuthority,
    #[error(
        "another SDN controller keeps replacing this cluster's CA in the pool, so Asterism stops \
         reinstalling it for a day. Turn off `override-certs` of Xen Orchestra's plugin sdn-controller, or \
         give the plugin a certificate of this cluster (`asterctl pki issue --orchestra`); then run `{}`",
        UNINSTALL_AUTHORITY
    )]
    Contested,
    #[error(
        "the pool trusts an earlier CA or that of another SDN controller, and {} (HOST_OFFLINE). XAPI can \
         install this cluster's CA only while all hosts are live. Start the host, or remove it with `xe \
         host-forget`",
        hosts_are_down(.down)
    )]
    AuthorityKept { down: Vec<XapiUuid> },
    #[error(
        "the pool's hosts connect to an SDN controller at {address} ({protocol}) instead of listening: \
         forget it with `xe sdn-controller-forget`"
    )]
    OtherController { protocol: String, address: String },
    #[error(
        "this cluster's CA cannot be installed while {} (HOST_OFFLINE), so no host accepts connections from \
         the cluster. Start the host, or remove it with `xe host-forget`",
        hosts_are_down(.down)
    )]
    NotInstalled { down: Vec<XapiUuid> },
    #[error(
        "{} may lack this cluster's CA, which the pool cannot copy while {} (HOST_OFFLINE). Start the host, \
         or remove it with `xe host-forget`",
        hosts(.silent),
        hosts_are_down(.down)
    )]
    NotCopied { silent: Vec<XapiUuid>, down: Vec<XapiUuid> },
    #[error(
        "network {network}: another network of the pool has bridge {bridge}. Move its VMs, and delete it. If it \
         is this network, run `xe network-param-set uuid=$(xe network-list bridge={bridge} --minimal) \
         other-config:asterism-network={key}`"
    )]
    BridgeTaken { network: String, bridge: String, key: String },
    #[error(
        "network {network}: the pool's network has bridge {found} instead of {bridge}. If an import has \
         made it, run `asterctl upgrade finalize`. If it is on a NIC or VLAN, remove its key `asterism-network`"
    )]
    OtherBridge { network: String, bridge: String, found: String },
    #[error(
        "network {network}: the adopted network {uuid} no longer exists in the pool; see `asterctl network \
         delete`"
    )]
    AdoptedGone { network: String, uuid: XapiUuid },
    #[error(
        "network {network}: two networks of the pool carry its key `asterism-network`; remove it from the one \
         without tunnels"
    )]
    Twice { network: String },
    #[error("network {network}: host {host} has no PIF on {transport}")]
    NoTransport { network: String, host: XapiUuid, transport: TransportName },
    #[error(
        "network {network}: host {host} has no address on {transport}; set one with `xe pif-reconfigure-ip`"
    )]
    NoAddress { network: String, host: XapiUuid, transport: TransportName },
    #[error("network {network}: host {host} gets no new tunnel while another one is orphaned")]
    BesideOrphan { network: String, host: XapiUuid },
    #[error("network {network} is deleted, and stays in the pool while host {host} is down")]
    HostDown { network: String, host: XapiUuid },
    #[error(
        "network {network} is deleted, and stays in the pool while its tunnel on host {host} is orphaned"
    )]
    Orphaned { network: String, host: XapiUuid },
    #[error("{}: {}", .0, .0.remedy())]
    Unserved(UnservedVms),
    #[error("network {network} is deleted, and stays in the pool while {by}")]
    Protected { network: String, by: PoolProtection },
    #[error(
        "network {network}: the pool moved the tunnels of {hosts} of {all} hosts from {from} to {to}, for \
         example because NICs were bonded. Traffic is not affected. When all hosts have {to}, run `asterctl \
         network update {network} --pool {attachment}`"
    )]
    Moved {
        network: String,
        from: TransportName,
        to: TransportName,
        hosts: usize,
        all: usize,
        attachment: String,
    },
    #[error(
        "network {network}: its tunnel on host {host} has the wrong protocol or transport, and cannot be \
         replaced while {by}"
    )]
    NotReplaced { network: String, host: XapiUuid, by: PoolProtection },
}

/// Names hosts in a message: `host A`, or `hosts A, B`.
pub(super) fn hosts(uuids: &[XapiUuid]) -> String {
    let uuids: Vec<String> = uuids.iter().map(ToString::to_string).collect();
    format!("{} {}", if uuids.len() == 1 { "host" } else { "hosts" }, uuids.join(", "))
}

fn hosts_are_down(uuids: &[XapiUuid]) -> String {
    format!("{} {} down", hosts(uuids), if uuids.len() == 1 { "is" } else { "are" })
}

impl Obstacle {
    /// The host that lacks its transport.
    pub(super) fn lacking_host(&self) -> Option<XapiUuid> {
        let (Self::NoTransport { host, .. } | Self::NoAddress { host, .. }) = self else { return None };
        Some(*host)
    }

    /// Whether the obstacle leaves hosts without something, rather than only delaying a removal.
    pub(super) fn is_awaited_by_hosts(&self) -> bool {
        match self {
            Self::OtherAuthority
            | Self::Contested
            | Self::AuthorityKept { .. }
            | Self::OtherController { .. }
            | Self::NotInstalled { .. }
            | Self::NotCopied { .. }
            | Self::BridgeTaken { .. }
            | Self::OtherBridge { .. }
            | Self::AdoptedGone { .. }
            | Self::Twice { .. }
            | Self::NoAddress { .. }
            | Self::BesideOrphan { .. }
            | Self::NoTransport { .. } => true,
            Self::HostDown { .. }
            | Self::Orphaned { .. }
            | Self::Unserved(_)
            | Self::Protected { .. }
            | Self::Moved { .. }
            | Self::NotReplaced { .. } => false,
        }
    }
}

/// Computes the calls that bring the pool to its target, which derives from `state`. A network unknown to
/// `state` may belong to a later leader, and is left alone.
pub fn difference(state: &NetworkState, target: &PoolTarget, observed: &ObservedPool) -> PoolDifference {
    let mut differ = PoolDiffer { state, target, observed, found: PoolDifference::default() };
    differ.compare_control();
    differ.plug_vlans();
    let mut ours: BTreeMap<NetworkId, Vec<(&ObjectRef, &ObservedPoolNetwork)>> = BTreeMap::new();
    for (reference, network) in &observed.networks {
        let key = network.key.parse::<PoolNetworkKey>().ok().filter(|key| key.cluster == target.cluster);
        if let Some(key) = key {
            ours.entry(key.network).or_default().push((reference, network));
        }
    }
    let mut queue = Vec::from_iter(&target.networks);
    queue.sort_by_key(|(id, _)| {
        let found = ours.get(id).and_then(|found| found.first());
        NetworkOrder {
            has_no_vms: found.is_none_or(|(_, network)| network.vms.is_empty()),
            has_no_tunnels: found.is_none_or(|(_, network)| network.tunnels.is_empty()),
        }
    });
    let taken = taken_bridges(observed, target.cluster);
    for (id, wanted) in queue {
        match ours.remove(id).as_deref() {
            None | Some([]) => match &wanted.adoption {
                Some(adoption) => differ.mark(*id, wanted, adoption),
                None => differ.create(*id, wanted, taken.contains(id)),
            },
            Some([(reference, _)]) if wanted.adoption.is_some_and(|it| it.is_releasing) => {
                differ.found.calls.push(PoolCall::UnmarkNetwork { network: (*reference).clone() });
            }
            Some([(reference, network)]) => {
                if wanted.adoption.is_some() && network.is_plugins {
                    differ.found.calls.push(PoolCall::HideNetwork { network: (*reference).clone() });
                }
                differ.compare_network(wanted, reference, network);
            }
            Some(_) => differ.found.obstacles.push(Obstacle::Twice { network: wanted.label.clone() }),
        }
    }
    differ.report_moves();
    for leftover in leftovers(state, target.pool, observed) {
        differ.destroy(&leftover);
    }
    differ.found
}

/// The order in which all hosts of a pool get their networks; the lowest is first. A host makes one tunnel at
/// a time, so networks that VMs wait for come first, and then those that are already begun.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NetworkOrder {
    has_no_vms: bool,
    has_no_tunnels: bool,
}

/// The working state of one comparison of a pool with its target.
struct PoolDiffer<'a> {
    state: &'a NetworkState,
    target: &'a PoolTarget,
    observed: &'a ObservedPool,
    found: PoolDifference,
}

impl PoolDiffer<'_> {
    /// Plugs the PIFs of gateways' VLANs on each host that is live and enabled.
    fn plug_vlans(&mut self) {
        for (uuid, host) in self.observed.hosts.iter().filter(|(_, host)| host.is_live && host.is_enabled) {
            let pifs = self.target.plugged.iter().filter_map(|name| host.transports.get(name));
            let unplugged = pifs.filter(|it| !it.is_attached);
            self.found.calls.extend(unplugged.map(|it| PoolCall::Plug { host: *uuid, pif: it.pif.clone() }));
        }
    }

    fn create(&mut self, network: NetworkId, wanted: &TargetPoolNetwork, is_bridge_taken: bool) {
        // The target may still have the bridge of an imported network that is gone.
        let bridge = asterism_model::bridge_name(network);
        let (key, label) = (PoolNetworkKey { cluster: self.target.cluster, network }, wanted.label.clone());
        if is_bridge_taken {
            self.found.obstacles.push(Obstacle::BridgeTaken { network: label, bridge, key: key.to_string() });
        } else {
            self.found.calls.push(PoolCall::CreateNetwork { key, label, bridge, mtu: wanted.mtu });
        }
    }

    /// Adopts a network of the pool, which needs only our key on it.
    fn mark(&mut self, network: NetworkId, wanted: &TargetPoolNetwork, adoption: &PoolAdoption) {
        if adoption.is_releasing {
            return;
        }
        let mut found = self.observed.plugin_networks.iter();
        match found.find(|(_, found)| found.uuid == adoption.uuid) {
            Some((reference, _)) => self.found.calls.push(PoolCall::MarkNetwork {
                network: reference.clone(),
                key: PoolNetworkKey { cluster: self.target.cluster, network },
            }),
            None => {
                let (network, uuid) = (wanted.label.clone(), adoption.uuid);
                self.found.obstacles.push(Obstacle::AdoptedGone { network, uuid });
            }
        }
    }

    fn compare_network(
        &mut self,
        wanted: &TargetPoolNetwork,
        reference: &ObjectRef,
        network: &ObservedPoolNetwork,
    ) {
        if network.bridge != wanted.bridge {
            let (bridge, found) = (wanted.bridge.clone(), network.bridge.clone());
            let network = wanted.label.clone();
            return self.found.obstacles.push(Obstacle::OtherBridge { network, bridge, found });
        }
        // Users know the pool's own network by its current label.
        let label = if wanted.adoption.is_some() { &network.label } else { &wanted.label };
        let is_described =
            network.description.as_ref() == Some(&wanted.description).filter(|it| !it.is_empty());
        if !is_described || network.label != *label || network.mtu != i64::from(wanted.mtu) {
            let (network, label, mtu) = (reference.clone(), label.clone(), wanted.mtu);
            let description = (!is_described).then(|| wanted.description.clone());
            self.found.calls.push(PoolCall::ChangeNetwork { network, label, description, mtu });
        }
        if network.fail_mode.as_deref() != wanted.fail_mode {
            self.found
                .calls
                .push(PoolCall::SetFailMode { network: reference.clone(), mode: wanted.fail_mode });
        }
        for (uuid, status) in &wanted.hosts {
            let Some(host) = self.observed.hosts.get(uuid) else { continue };
            self.check_address(wanted, (*uuid, host));
            match network.tunnels.get(uuid) {
                Some(tunnel) if tunnel.is_orphaned() => {}
                None => self.create_tunnel(wanted, (reference, network), (*uuid, host)),
                Some(tunnel) => self.compare_tunnel(wanted, network, (*uuid, host), tunnel, status.as_ref()),
            }
        }
    }

    /// Removes an obsolete network. Tunnels go first, since XAPI keeps a network that has tunnels.
    fn destroy(&mut self, leftover: &Leftover<'_>) {
        let Leftover { reference, network, .. } = leftover;
        if leftover.may_be_removed() {
            let is_free = |(uuid, tunnel): &(&XapiUuid, &ObservedTunnel)| {
                is_live(self.observed, **uuid)
                    && !tunnel.is_orphaned()
                    && protection(self.observed, tunnel).is_none()
            };
            for (uuid, tunnel) in network.tunnels.iter().filter(is_free) {
                let tunnel = tunnel.tunnel.clone();
                self.found.calls.push(PoolCall::DestroyTunnel { host: *uuid, tunnel });
            }
            if network.tunnels.is_empty() && network.vms.is_empty() {
                self.found.calls.push(PoolCall::DestroyNetwork { network: (*reference).clone() });
            }
        }
        let obstacles = leftover.kept_by(self.observed).into_iter().map(|blocker| match blocker {
            RemovalBlocker::Vms(vms) => Obstacle::Unserved(vms),
            RemovalBlocker::Host(host) => Obstacle::HostDown { network: network.label.clone(), host },
            RemovalBlocker::Orphan(host) => Obstacle::Orphaned { network: network.label.clone(), host },
            RemovalBlocker::Protection(by) => Obstacle::Protected { network: network.label.clone(), by },
        });
        self.found.obstacles.extend(obstacles);
    }
}

#[cfg(test)]
mod tests;
