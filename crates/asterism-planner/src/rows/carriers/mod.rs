//! Carriers: tunnels that make two hosts encrypt all of their tunnels of one type.
//!
//! Any two hosts of an encrypted network have a carrier for the network's tunnel type, even if the network
//! has no tunnel between them today. A later election then finds the encryption established. The carrier is
//! created with the first such network and removed with the last. In a host's target, carriers are listed
//! like networks.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    Authentication, BridgeOwner, ETHERNET_MTU, Encapsulation, Host, HostId, NetworkId, PortRole, Protection,
    TargetBridge, TargetPort, Tunnel, TunnelKind, Vni, bridge_name, carrier_network, tunnel_name,
};

use crate::rows::target::Targets;

impl Targets<'_> {
    /// The bridges that hold a host's carriers, by the network id that each has in the host's database.
    pub fn carriers(&self, host: HostId) -> BTreeMap<NetworkId, TargetBridge> {
        let state = self.members().state();
        let Some(host) = self.members().get(host) else { return BTreeMap::new() };
        // Two hosts have several carriers if their networks use different transports.
        let mut address_pairs: BTreeMap<(Encapsulation, HostId), BTreeSet<_>> = BTreeMap::new();
        for network in state.tunnel_owners_at(host.id).filter(|it| it.is_encrypted && it.spans(host)) {
            for peer in self.members().of_network(network).filter(|peer| peer.id != host.id) {
                if let (Some(near), Some(far)) = (network.transport_of(host), network.transport_of(peer)) {
                    let addresses = (near.address, far.address);
                    address_pairs.entry((network.encapsulation, peer.id)).or_default().insert(addresses);
                }
            }
        }
        let mut bridges = BTreeMap::new();
        for ((encapsulation, peer), addresses) in address_pairs {
            let Some(protection) = self.carrier_protection(host, peer) else { continue };
            for (index, (local_ip, remote_ip)) in (0..).zip(addresses) {
                let network = carrier_network(encapsulation, index);
                let name = tunnel_name(network, peer);
                let tunnel = Tunnel {
                    out_key: None,
                    inherits_dscp: false,
                    name: name.clone(),
                    peer,
                    kind: TunnelKind::of(encapsulation, local_ip, host.datapath),
                    local_ip,
                    remote_ip,
                    key: Vni::OF_CARRIERS,
                    protection: protection.clone(),
                    bfd: None,
                };
                let port = TargetPort::plain(PortRole::Carrier, tunnel);
                let bridge = bridges.entry(network).or_insert_with(|| TargetBridge {
                    vlans: Vec::new(),
                    probes: None,
                    firewall: None,
                    trunk: None,
                    name: bridge_name(network),
                    network,
                    owner: BridgeOwner::Ours,
                    adoption: None,
                    imported: None,
                    datapath: host.datapath,
                    mtu: ETHERNET_MTU,
                    forwards_bpdus: false,
                    ports: BTreeMap::new(),
                });
                bridge.ports.insert(name, port);
            }
        }
        bridges
    }

    /// How two hosts of an encrypted network authenticate each other.
    fn carrier_protection(&self, host: &Host, peer: HostId) -> Option<Protection> {
        match host.authentication()? {
            Authentication::Keys => {
                self.members().state().tunnel_secret().map(|it| Protection::Carrier(it.id()))
            }
            Authentication::Certificates => {
                self.members().get(peer)?.certificate.clone().map(Protection::Certified)
            }
        }
    }
}

#[cfg(test)]
mod tests;
