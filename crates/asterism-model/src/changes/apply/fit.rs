//! Checks that the transports of hosts can carry a network, and finds its largest MTU.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr},
};

use super::MIN_MTU;
use crate::state::{
    NetworkState,
    networks::{network::PrivateNetwork, trunk::TunnelMode},
    pools::pool::{ETHERNET_MTU, Host, Transport},
    requests::refusal::Refusal,
};

impl NetworkState {
    /// Checks that these hosts can carry the network together: each has the transport, with its own address,
    /// the same IP version, and a sufficient MTU.
    pub(crate) fn check_fit<'a>(
        &self,
        network: &PrivateNetwork,
        hosts: impl Iterator<Item = &'a Host>,
    ) -> Result<(), Refusal> {
        if network.mtu < MIN_MTU {
            return Err(Refusal::MtuTooSmall { mtu: network.mtu, min: MIN_MTU });
        }
        let mut first_is_ipv4 = None;
        let mut holders: BTreeMap<IpAddr, &Host> = BTreeMap::new();
        for host in hosts {
            let Some(attachment) = network.pools.get(&host.pool) else { continue };
            let Some(transport) = host.transports.get(&attachment.transport) else {
                // A pool's inventory can't be refused, so such a host is left out of the network.
                if host.xapi.is_some() {
                    continue;
                }
                return Err(self.transport_missing(network, host, attachment));
            };
            let is_ipv4 = transport.address.is_ipv4();
            if *first_is_ipv4.get_or_insert(is_ipv4) != is_ipv4 {
                return Err(Refusal::MixedIpVersions {
                    network: network.name.clone(),
                    host: self.host_ref(host),
                    version: if is_ipv4 { 4 } else { 6 },
                });
            }
            let earlier =
                holders.insert(transport.reached_at(), host).filter(|earlier| earlier.id != host.id);
            if let Some(earlier) = earlier {
                return Err(Refusal::TransportAddressShared {
                    network: network.name.clone(),
                    hosts: [earlier, host].map(|host| self.host_ref(host)).into_iter().collect(),
                    address: transport.reached_at(),
                });
            }
            let max = inner_mtu(*transport, network);
            if network.mtu > max {
                return Err(Refusal::MtuTooLarge {
                    network: network.name.clone(),
                    mtu: network.mtu,
                    max,
                    host: self.host_ref(host),
                    transport: attachment.transport.clone(),
                    transport_mtu: transport.mtu,
                    encapsulation: network.encapsulation,
                    overhead: network.overhead(transport.address),
                    is_encrypted: network.is_encrypted,
                    is_shared: network.tunnels == TunnelMode::Shared,
                });
            }
        }
        Ok(())
    }

    pub(super) fn carries(&self, network: &PrivateNetwork, mtu: u16) -> bool {
        self.check_fit(&PrivateNetwork { mtu, ..network.clone() }, self.hosts_in(network)).is_ok()
    }

    /// The largest MTU that all hosts support. Without hosts, the MTU that fits Ethernet with either IP
    /// version, so that ordinary hosts can join.
    pub(super) fn largest_mtu(&self, network: &PrivateNetwork) -> u16 {
        self.hosts_in(network)
            .filter_map(|host| network.transport_of(host))
            .map(|transport| inner_mtu(*transport, network))
            .min()
            .unwrap_or_else(|| {
                let address = IpAddr::V6(Ipv6Addr::UNSPECIFIED);
                inner_mtu(Transport { address, mtu: ETHERNET_MTU, outside: None }, network)
            })
            .min(ETHERNET_MTU)
    }
}

/// The part of a transport's MTU that remains for a VM's IP packets.
fn inner_mtu(transport: Transport, network: &PrivateNetwork) -> u16 {
    transport.mtu.saturating_sub(network.overhead(transport.address))
}
