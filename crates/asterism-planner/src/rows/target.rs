//! Derives the target of a host from the replicated state: its bridges, ports and tunnels.
//!
//! [`crate::links`] says which hosts have a tunnel between them. This module adds what each end of a tunnel
//! needs: its name, addresses, key and BFD settings.

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc};

use asterism_model::{
    Bfd, BridgeAdoption, BridgeOwner, FeatureLevel, Host, HostId, HostTarget, NetworkId, NetworkState,
    PortRole, PrivateNetwork, Protection, TargetBridge, TargetPort, Topology, Tunnel, TunnelKind,
    firewall_rows::TargetFirewall, gateway::TargetVlan, switch_settings::SwitchSetting, trunk::is_trunk,
    tunnel_name, uplink_name, vlan_probe::TargetProbes,
};

use crate::{
    base::timing,
    evidence::gateway,
    layout::{
        budget::{BfdClass, BfdLoad, Budget},
        links::{Fabric, UplinkPeers},
        participants::Participants,
    },
};

/// Ends the name of a bridge that a foreign network has taken. The name then matches no bridge, so the host
/// waits for its pool.
const NOT_THE_FOREIGN_ONE: &str = " of this cluster";

/// Everything that Asterism wants on a host. It depends on the state alone, so all controllers of one version
/// derive the same. A host that is leaving or removed should have nothing.
pub fn target(state: &NetworkState, host: HostId) -> HostTarget {
    Targets::of(state).host(host)
}

/// Derives the targets of many hosts from one state.
pub struct Targets<'a> {
    members: Participants<'a>,
    /// Computed on first use.
    budget: OnceCell<Arc<Budget>>,
}

impl<'a> Targets<'a> {
    pub fn of(state: &'a NetworkState) -> Self {
        Self { members: Participants::of(state), budget: OnceCell::new() }
    }

    /// Like [`Self::of`], with the state's BFD budget already computed.
    pub fn with(state: &'a NetworkState, budget: Arc<Budget>) -> Self {
        Self { members: Participants::of(state), budget: OnceCell::from(budget) }
    }

    /// The BFD load of the hosts.
    pub fn budget(&self) -> &Budget {
        self.budget.get_or_init(|| Arc::new(Budget::of(&self.members)))
    }

    pub fn members(&self) -> &Participants<'a> {
        &self.members
    }

    /// The whole target of one host. See [`target`].
    pub fn host(&self, host: HostId) -> HostTarget {
        let mut whole = self.part(host, self.members.state().networks_and_trunks_at(host));
        whole.bridges.extend(self.carriers(host));
        whole
    }

    /// The part of a host's target for `networks`. Host-wide settings still follow all networks of the host.
    pub fn part<'b>(&self, host: HostId, networks: impl Iterator<Item = &'b PrivateNetwork>) -> HostTarget
    where
        'a: 'b,
    {
        let bridges = match self.members.get(host) {
            Some(host) => networks
                .filter(|network| network.spans(host))
                .map(|network| (network.id, self.bridge(host, network)))
                .collect(),
            None => BTreeMap::new(),
        };
        let state = self.members.state();
        let is_needed = |setting: &SwitchSetting| {
            let Some(host) = self.members.get(host) else { return false };
            state.networks_and_trunks_at(host.id).any(|it| it.spans(host) && setting.is_set_for(state, it))
        };
        let settings = SwitchSetting::ALL.into_iter().filter(is_needed).collect();
        let has_barriers = state.level() >= FeatureLevel::BARRIERS;
        HostTarget { host, revision: state.revision(), bridges, settings, has_barriers }
    }

    /// A network's bridge on a host. The bridge exists from the start, so that VMs can use it. Its tunnels
    /// follow the first election.
    fn bridge(&self, host: &Host, network: &PrivateNetwork) -> TargetBridge {
        let (state, fabric) = (self.members.state(), Fabric::of(&self.members, network));
        let ports = fabric.as_ref().map(|fabric| self.ports(host, network, fabric)).unwrap_or_default();
        let adopted = network.pools.get(&host.pool).and_then(|attachment| attachment.adopted.as_ref());
        let adopted = adopted.zip(network.adoption);
        let owner = match (adopted, &host.xapi) {
            (Some(_), _) => BridgeOwner::Adopted,
            // A VM on a trunk would see all its networks, so no pool learns of it.
            (None, Some(_)) if !is_trunk(network.id) => BridgeOwner::Pool,
            (None, _) => BridgeOwner::Ours,
        };
        let adoption = adopted.map(|(its_own, adoption)| BridgeAdoption {
            uuid: its_own.uuid,
            plugin: adoption.plugin,
            is_releasing: adoption.is_releasing,
            tunnels: ports.iter().flat_map(|port| port.tunnels.iter().cloned()).collect(),
        });
        let is_taken = state.is_bridge_taken(network, host.pool);
        TargetBridge {
            name: state.bridge_in(network, host.pool) + if is_taken { NOT_THE_FOREIGN_ONE } else { "" },
            network: network.id,
            owner,
            adoption,
            imported: state.imported_into(host.pool, network.id).map(|it| it.uuid),
            datapath: host.datapath,
            mtu: network.mtu,
            forwards_bpdus: true,
            trunk: network.trunk,
            firewall: (network.has_flows() && !network.is_releasing())
                .then(|| TargetFirewall { is_secure: network.policy().is_some_and(|it| it.fails_closed()) }),
            probes: self.probes(host, network),
            vlans: if ports.iter().any(|port| port.has_patch) {
                self.vlans(host, network)
            } else {
                Vec::new()
            },
            ports: ports.into_iter().map(|port| (port.name.clone(), port)).collect(),
        }
    }

    /// The VLANs of all gateways that use the tunnels of `owner`, which is a network or a trunk.
    fn vlans(&self, host: &Host, owner: &PrivateNetwork) -> Vec<TargetVlan> {
        let state = self.members.state();
        state
            .gateways_over(owner.id)
            .map(|(network, wanted)| gateway::wanted(state, network, wanted, host))
            .collect()
    }

    /// The probes that a host sends into a gateway's VLAN, if it is a prober. Each member of a trunk probes
    /// its own VLAN.
    fn probes(&self, host: &Host, network: &PrivateNetwork) -> Option<Box<TargetProbes>> {
        let state = self.members.state();
        let (_, wanted) =
            state.gateway_of(network).filter(|(pool, _)| *pool == host.pool && !is_trunk(network.id))?;
        let probers = &state.topology(network.id).filter(|it| it.probers.contains(&host.id))?.probers;
        Some(Box::new(TargetProbes {
            vlan: gateway::wanted(state, network.id, wanted, host),
            cluster: state.cluster()?.id,
            peers: probers.iter().copied().filter(|peer| *peer != host.id).collect(),
            interval_ms: timing::PROBE_INTERVAL_MS.max(host.min_bfd_ms),
        }))
    }

    /// A host's ports in a network: one for all uplinks, and one for each downlink and each direct tunnel.
    fn ports(&self, host: &Host, network: &PrivateNetwork, fabric: &Fabric<'_>) -> Vec<TargetPort> {
        let tunnel_to = self.tunnel_builder(host, network, fabric.topology());
        let uplinks: Vec<Tunnel> = fabric
            .uplinks(host)
            .into_iter()
            .filter_map(|peer| tunnel_to(peer, PortRole::Uplink, false))
            .collect();
        let has_patch = fabric.gateways().any(|it| it.id == host.id);
        let uplink_port = (has_patch || !uplinks.is_empty()).then(|| TargetPort {
            name: uplink_name(network.id),
            role: PortRole::Uplink,
            tunnels: uplinks,
            has_patch,
        });
        let downlinks = fabric.downlinks(host).into_iter();
        let downlinks =
            downlinks.filter_map(|peer| tunnel_to(peer, PortRole::Downlink, fabric.is_drained(host, peer)));
        let downlinks = downlinks.map(|tunnel| TargetPort::plain(PortRole::Downlink, tunnel));
        let role = if fabric.topology().is_mesh() { PortRole::Direct } else { PortRole::Probe };
        // Probes are drained, so that a peer's outdated bond does not use them.
        let direct = fabric.direct_peers(host).into_iter().filter_map(|peer| {
            Some(TargetPort::plain(role, tunnel_to(peer, role, role == PortRole::Probe)?))
        });
        uplink_port.into_iter().chain(downlinks).chain(direct).collect()
    }

    /// Returns a function that builds the host's end of a tunnel from the peer, the port's role, and whether
    /// the tunnel is drained.
    fn tunnel_builder(
        &self,
        host: &Host,
        network: &PrivateNetwork,
        topology: &Topology,
    ) -> impl Fn(HostId, PortRole, bool) -> Option<Tunnel> {
        let transport = network.transport_of(host);
        let (budget, load) = (self.budget(), self.budget().host(host.id));
        let addresses = self.members.state().bfd_addresses(network.id);
        // IPsec would drop the packets that a preferred one has overtaken.
        let marks_bfd = !network.is_encrypted;
        move |peer, role, is_drained| {
            let is_of_star = matches!(role, PortRole::Uplink | PortRole::Downlink);
            let class = if is_of_star { budget.class(network, [host.id, peer]) } else { BfdClass::Mesh };
            let interval_ms = bfd_interval_ms(load, class, network, topology, [host.id, peer]);
            let (key, out_key) = match topology.directed.filter(|_| is_of_star) {
                Some(keys) if role == PortRole::Uplink => (keys.down, Some(keys.up)),
                Some(keys) => (keys.up, Some(keys.down)),
                None => (topology.key(), None),
            };
            let (peer, local_ip) = (self.members.get(peer)?, transport?.address);
            Some(Tunnel {
                name: tunnel_name(network.id, peer.id),
                peer: peer.id,
                kind: TunnelKind::of(network.encapsulation, local_ip, host.datapath),
                local_ip,
                remote_ip: network.transport_of(peer)?.reached_at(),
                key,
                out_key,
                protection: if network.is_encrypted { Protection::Marked } else { Protection::None },
                inherits_dscp: marks_bfd && peer.pool != host.pool,
                bfd: Some(Bfd {
                    interval_ms,
                    multiplier: budget.multiplier([host.id, peer.id]),
                    is_drained,
                    addresses,
                }),
            })
        }
    }
}

/// The BFD interval for one end of the tunnel between `ends`. `load` is the BFD load of that end's host.
pub(crate) fn bfd_interval_ms(
    load: BfdLoad,
    class: BfdClass,
    network: &PrivateNetwork,
    topology: &Topology,
    ends: [HostId; 2],
) -> u32 {
    // Where only sentinels are fast, they decide when bonds switch.
    if load.relies_on_sentinels(network.id) {
        return load.interval(class);
    }
    gateway::bfd_interval(network.shape, topology, ends, load.interval(class))
}

// For callers that ask about one network.
impl Targets<'_> {
    /// The layout of a network's tunnels. `None` if the network does not exist, or has no topology yet.
    pub(crate) fn fabric(&self, network: NetworkId) -> Option<Fabric<'_>> {
        Fabric::of(&self.members, self.members.state().network_or_trunk(network)?)
    }

    /// The hosts that a host's uplinks in one network lead to.
    pub fn uplinks(&self, host: HostId, network: NetworkId) -> UplinkPeers {
        let host = self.members.get(host);
        self.fabric(network).zip(host).map(|(fabric, host)| fabric.uplinks(host)).unwrap_or_default()
    }

    /// One end of a tunnel between two hosts of a network, whether or not the tunnel is wanted.
    pub(crate) fn end(
        &self,
        host: HostId,
        network: NetworkId,
        peer: HostId,
        is_uplink: bool,
    ) -> Option<Tunnel> {
        let state = self.members.state();
        let (network, topology) = (state.network_or_trunk(network)?, state.topologies().get(&network)?);
        let role = if is_uplink { PortRole::Uplink } else { PortRole::Downlink };
        self.tunnel_builder(self.members.get(host)?, network, topology)(peer, role, false)
    }

    /// The peers of a host in one network.
    pub fn peers(&self, host: &Host, network: NetworkId) -> Vec<HostId> {
        self.fabric(network).map(|fabric| fabric.peers(host)).unwrap_or_default()
    }
}
