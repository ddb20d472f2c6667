//! Collects what the leader knows of the guests in one subnet.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
};

use asterism_dhcp::{Interface, Server};
use asterism_model::{
    NetworkState, PrivateNetwork, Timestamp,
    addresses::GuestReport,
    firewall::{Admission, Firewall, FirewallMode, Mac, Member},
};
use asterism_planner::vms::{VmPort, running_ports};

use crate::leader::LeadingView;

pub struct Guests<'a> {
    pub server: Server,
    /// All ports of the network on which a VM runs.
    pub ports: Vec<VmPort<'a>>,
    /// The running members, ordered by MAC address.
    pub running: Vec<Interface<'a>>,
    /// The port of each of them.
    pub port_of: BTreeMap<Mac, VmPort<'a>>,
    /// The addresses for VMs that machines behind the gateway use.
    pub outside: BTreeMap<Ipv4Addr, Mac>,
}

impl<'a> Guests<'a> {
    /// `None` unless the network has a subnet, and its members are recorded.
    pub fn of(state: &NetworkState, leading: &'a LeadingView, network: &PrivateNetwork) -> Option<Self> {
        let server = Server::of(network).filter(|it| it.record.is_ready)?;
        let lanes = state.participants_of(network).filter_map(|host| leading.lane(host.id));
        let ports = Vec::from_iter(lanes.flat_map(running_ports).filter(|it| it.network == network.id));
        let record = &server.record;
        let port_of = BTreeMap::from_iter(ports.iter().filter_map(|port| {
            let Admission::Member(mac) = record.admission(port.port, port.guest) else { return None };
            record.runs(mac).then_some((mac, *port))
        }));
        let claims =
            BTreeMap::from_iter(leading.firewalls.of(network.id).map(|(host, it)| (host, &it.claims)));
        let exchanges =
            leading.firewalls.exchanges.get(&network.id).map(|it| it.lock().clone()).unwrap_or_default();
        let running = port_of.iter().map(|(&mac, port)| {
            let mut seen =
                claims.get(&port.host).and_then(|it| it.guests.get(&mac)).cloned().unwrap_or_default();
            seen.others.retain(|address, _| may_send_from(record, mac, *address));
            let (vm, exchange) = (Member::id_of(port.port, port.guest), exchanges.get(mac));
            Interface { mac, vm, used: seen.used, claims: seen.others, asks_as: seen.asks_as, exchange }
        });
        let running = running.collect();
        let outside = claims.values().flat_map(|it| it.outside.clone()).collect();
        Some(Self { server, ports, running, port_of, outside })
    }

    pub fn interface(&self, mac: Mac) -> Option<&Interface<'a>> {
        self.running.get(self.running.binary_search_by_key(&mac, |it| it.mac).ok()?)
    }

    pub fn address_in_use(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.interface(mac)?.address_in_use(&self.server)
    }

    pub fn report(&self, now: Timestamp) -> GuestReport {
        asterism_dhcp::report(&self.server, &self.running, self.outside.keys().copied(), now)
    }
}

/// A guest has no use of an address whose packets the firewall drops, and harms no other VM with it.
fn may_send_from(record: &Firewall, mac: Mac, address: Ipv4Addr) -> bool {
    let allowed = record.addresses_of(mac);
    record.policy().mode != FirewallMode::Enforce
        || record.is_router(mac)
        || allowed.is_empty()
        || allowed.iter().any(|it| it.contains(IpAddr::from(address)))
}
