//! Converts the VM inventory and its events for the API.

use std::{
    cell::{LazyCell, OnceCell, RefCell},
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use asterism_api::{ApiError, convert, v1};
use asterism_dhcp::{AnswerKind, Exchange};
use asterism_model::{
    Host, HostId, NetworkId, NetworkState, PrivateNetwork, firewall::Admission, is_local_id,
};
use asterism_planner::{
    LaneStatus, SessionEvidence,
    vms::{Directory, VmPort, last_ports, ports, stranded},
};
use asterism_raft::View;

use super::{Reader, require_leading};
use crate::{
    leader::{LeadingView, firewall::Guests},
    monitoring::live::{self, Meters},
};

impl Reader {
    pub fn vms(&self, view: &View, request: &v1::ListVmsRequest) -> Result<v1::ListVmsResponse, ApiError> {
        let state = &view.state;
        let networks = convert::list_networks(state, request.network.as_ref())?;
        let hosts = v1::ListHostsRequest { host: request.host.clone(), ..Default::default() };
        let hosts = convert::list_hosts(state, &hosts)?;
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let inventory = Inventory::of(state, leading, request.host.is_some());

        let wanted: BTreeSet<NetworkId> = networks.iter().map(|network| network.id).collect();
        let lanes = || hosts.iter().filter_map(|host| leading.lane(host.id));
        let all = lanes()
            .flat_map(|lane| last_ports(lane, state.host_record(lane.host).last_vms().unwrap_or_default()));
        let is_ours = |port: &VmPort<'_>| request.network.is_none() && state.has_known(port.network);
        let mut found: Vec<VmPort<'_>> =
            all.filter(|port| wanted.contains(&port.network) || is_ours(port)).collect();
        if let Some(text) = &request.find {
            found = inventory.find(&found, text);
        }
        let last_seen = |lane: &LaneStatus| match lane.evidence.session {
            SessionEvidence::Up { .. } => None,
            SessionEvidence::Down { since, .. } => Some(self.clock.wall_at(since).0),
            SessionEvidence::Awaited { since, .. } => Some(
                state
                    .host_record(lane.host)
                    .outage
                    .map_or(self.clock.wall_at(since), |outage| outage.since)
                    .0,
            ),
        };
        let last_seen: BTreeMap<String, u64> =
            lanes().filter_map(|lane| last_seen(lane).map(|at| (state.host_label(lane.host), at))).collect();
        let stranded =
            stranded(state, inventory.directory(), found.iter().copied().filter(VmPort::has_device));
        let mut interfaces = inventory.interfaces(found.into_iter());
        for interface in &mut interfaces {
            interface.last_seen_ms = last_seen.get(&interface.host).copied();
        }
        let missing = request.find.as_ref().filter(|_| interfaces.is_empty());
        let has_port = |lane: &&LaneStatus| {
            lane.picture
                .as_ref()
                .zip(missing)
                .is_some_and(|(picture, name)| picture.foreign_names.contains(name))
        };
        let silent = hosts.iter().filter(|host| {
            !leading.evidence.answers(host.id) && networks.iter().any(|it| it.pools.contains_key(&host.pool))
        });
        Ok(v1::ListVmsResponse {
            mark: Some(self.mark(view)),
            interfaces,
            addresses: networks
                .iter()
                .filter(|_| request.with_addresses)
                .flat_map(|it| convert::held_addresses(it))
                .collect(),
            stranded: stranded.iter().map(|it| format!("{}; {}", it.text, it.remedy)).collect(),
            other_bridges_on: lanes().filter(has_port).map(|lane| state.host_label(lane.host)).collect(),
            silent_hosts: silent.map(|host| state.host_label(host.id)).collect(),
        })
    }

    pub fn vm_events(&self) -> Result<v1::ListVmEventsResponse, ApiError> {
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let directory = LazyCell::new(|| leading.vm_directory());
        let events = leading.vms.events.iter().map(|event| event.to_proto(&directory));
        Ok(v1::ListVmEventsResponse { events: events.collect() })
    }
}

/// The VMs for one answer. Each index is built when the answer first needs it.
pub(super) struct Inventory<'a> {
    state: &'a NetworkState,
    leading: &'a LeadingView,
    pub meters: Meters<'a>,
    directory: OnceCell<Directory<'a>>,
    by_network: OnceCell<BTreeMap<NetworkId, Vec<VmPort<'a>>>>,
    guests: RefCell<BTreeMap<NetworkId, Option<Guests<'a>>>>,
}

impl<'a> Inventory<'a> {
    pub(super) fn of(state: &'a NetworkState, leading: &'a LeadingView, is_for_one_host: bool) -> Self {
        let meters = Meters::of(leading, is_for_one_host);
        Self {
            state,
            leading,
            meters,
            directory: OnceCell::new(),
            by_network: OnceCell::new(),
            guests: RefCell::default(),
        }
    }

    /// Reads only the hosts in the pools of this network. That is enough for its topology.
    pub(super) fn within(self, network: &PrivateNetwork) -> Self {
        let hosts = self.state.hosts_in_pools_of(network).into_iter();
        let all = hosts.filter_map(|host| self.leading.lane(host.id)).flat_map(ports);
        let of_network = all.filter(|port| port.network == network.id).collect();
        Self { by_network: BTreeMap::from([(network.id, of_network)]).into(), ..self }
    }

    pub(super) fn add_to_host(&self, lane: &'a LaneStatus, is_detailed: bool, host: &mut v1::Host) {
        let ports = || ports(lane).filter(|port| self.state.networks().contains_key(&port.network));
        host.vm_count = lane.evidence.answers().then(|| live::count(owners(ports()).len()));
        if is_detailed {
            host.vm_interfaces = self.interfaces(ports());
            host.tunnel_traffic = self.meters.tunnels(lane.host);
        }
    }

    pub(super) fn count(&self, network: NetworkId) -> u32 {
        live::count(owners(self.on(network)).len())
    }

    pub(super) fn add_to_network(&self, id: NetworkId, is_detailed: bool, network: &mut v1::Network) {
        network.vm_count = Some(self.count(id));
        if is_detailed {
            network.vm_interfaces = self.interfaces(self.on(id));
        }
    }

    pub(super) fn add_to_topology(&self, id: NetworkId, topology: &mut v1::Topology) {
        let mut by_host: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (host, vm) in owners(self.on(id)) {
            let label = self.directory().name(vm).unwrap_or(vm);
            by_host.entry(self.state.host_label(host)).or_default().push(label.into());
        }
        for member in topology.stars.iter_mut().flat_map(|star| &mut star.members) {
            member.vms = by_host.remove(&member.host).unwrap_or_default();
            member.vms.sort();
        }
    }

    /// The exact matches, or else the loose ones. `POOL/VM` searches one pool, and `POOL/HOST/PORT` one host.
    /// Ports that a VM has left behind count only if it runs nowhere.
    fn find(&self, all: &[VmPort<'a>], text: &str) -> Vec<VmPort<'a>> {
        let (pool, vm) = text.split_once('/').unwrap_or_default();
        let is_in_pool = |host: &Host| self.state.pool_label(host.pool) == pool;
        let by_pool = |it: &VmPort<'_>| {
            is_local_id(vm) && it.guest.vm == vm && self.state.hosts().get(&it.host).is_some_and(is_in_pool)
        };
        let (host, port) = text.rsplit_once('/').unwrap_or_default();
        let by_host = |it: &VmPort<'_>| it.port == port && self.state.host_label(it.host) == host;
        let (search, address) = (self.directory().search(text), text.parse().ok());
        let has_address = |it: &VmPort<'_>| {
            let GuestAddresses { assigned, in_use, .. } = self.addresses(it);
            in_use.or(assigned) == address
        };
        let exact = |it: &VmPort<'_>| {
            search(it)
                || address.is_some() && has_address(it)
                || self.directory().name_of(self.state, it) == Some(text)
        };
        let by_assigned = |it: &VmPort<'_>| address.is_some() && self.addresses(it).assigned == address;
        let filters: [&dyn Fn(&VmPort<'_>) -> bool; 5] =
            [&exact, &by_assigned, &by_pool, &by_host, &self.directory().search_loosely(text)];
        let mut results = filters.iter().map(|filter| Vec::from_iter(all.iter().copied().filter(filter)));
        let mut found = results.find(|found| !found.is_empty()).unwrap_or_default();
        let runs = |it: &VmPort<'_>| it.has_device() && self.leading.evidence.answers(it.host);
        let ids = |it: &VmPort<'a>| (&it.guest.vm, &it.guest.mac);
        let running: BTreeSet<_> = found.iter().filter(|it| runs(it)).map(ids).collect();
        found.retain(|it| runs(it) || !running.contains(&ids(it)));
        found
    }

    fn addresses(&self, port: &VmPort<'_>) -> GuestAddresses {
        let Some(network) = self.state.networks().get(&port.network) else {
            return GuestAddresses::default();
        };
        let Some(Admission::Member(mac)) =
            network.member_record().map(|it| it.admission(port.port, port.guest))
        else {
            return GuestAddresses::default();
        };
        let mut all = self.guests.borrow_mut();
        let guests =
            all.entry(network.id).or_insert_with(|| Guests::of(self.state, self.leading, network)).as_ref();
        GuestAddresses {
            assigned: network.assigned_address(mac),
            in_use: guests.and_then(|it| it.address_in_use(mac)),
            exchange: guests.and_then(|it| it.interface(mac)?.exchange),
        }
    }

    fn directory(&self) -> &Directory<'a> {
        self.directory.get_or_init(|| self.leading.vm_directory())
    }

    fn on(&self, network: NetworkId) -> impl Iterator<Item = VmPort<'a>> {
        let by_network = self.by_network.get_or_init(|| self.leading.vm_ports());
        by_network.get(&network).into_iter().flatten().copied()
    }

    /// Ordered by the VMs' names and ids.
    fn interfaces(&self, ports: impl Iterator<Item = VmPort<'a>>) -> Vec<v1::VmInterface> {
        let mut interfaces: Vec<v1::VmInterface> = ports.map(|port| self.interface(port)).collect();
        interfaces.sort_by(|a, b| {
            (&a.name, &a.vm, &a.network, &a.host, &a.port)
                .cmp(&(&b.name, &b.vm, &b.network, &b.host, &b.port))
        });
        interfaces
    }

    fn interface(&self, found: VmPort<'_>) -> v1::VmInterface {
        let VmPort { network, host, port, guest, is_waiting } = found;
        let GuestAddresses { assigned, in_use, exchange } = self.addresses(&found);
        let name = self.state.networks().get(&network).map(|it| it.name.to_string());
        v1::VmInterface {
            deleted_network: name.is_none().then(|| self.state.last_name(network)),
            network: name.unwrap_or_default(),
            host: self.state.host_label(host),
            port: port.into(),
            mac: guest.mac.clone(),
            vm: guest.vm.clone(),
            name: self.directory().name_of(self.state, &found).unwrap_or_default().into(),
            interface: guest.interface.clone(),
            vlan: guest.vlan.map(u32::from),
            addresses: self
                .directory()
                .addresses(guest)
                .into_iter()
                .flatten()
                .map(ToString::to_string)
                .collect(),
            assigned_address: assigned.map(|it| it.to_string()),
            address_in_use: in_use.map(|it| it.to_string()),
            dhcp: exchange.and_then(exchange_to_proto),
            mtu: guest.mtu.map(u32::from),
            is_link_up: guest.is_link_up,
            error: guest.error.clone().unwrap_or_default(),
            is_protected: guest.is_protected,
            traffic: self.meters.vm(host, port),
            last_seen_ms: None,
            is_waiting,
        }
    }
}

/// The addresses of a port in its network's subnet.
#[derive(Default)]
struct GuestAddresses {
    assigned: Option<Ipv4Addr>,
    in_use: Option<Ipv4Addr>,
    exchange: Option<Exchange>,
}

fn exchange_to_proto(exchange: Exchange) -> Option<v1::DhcpExchange> {
    let text = match exchange.answer? {
        AnswerKind::Offer(lease) => format!("was offered {}/{}", lease.address, lease.length),
        AnswerKind::Ack(lease) => format!("got {}/{}", lease.address, lease.length),
        AnswerKind::NoOffer => "asked, and got no address".into(),
        AnswerKind::Nak(Some(own)) => format!("was refused {own}"),
        AnswerKind::Nak(None) => "was refused a stored lease".into(),
        AnswerKind::Settings(own) => format!("got the settings for its fixed address {own}"),
        AnswerKind::Declined(address) => format!("declined {address}"),
        AnswerKind::Released => "released its address".into(),
        AnswerKind::Arp => return None,
    };
    Some(v1::DhcpExchange { at_ms: exchange.at.0, text })
}

fn owners<'a>(ports: impl Iterator<Item = VmPort<'a>>) -> BTreeSet<(HostId, &'a str)> {
    ports.filter(|port| !port.is_waiting).map(|port| port.owner()).collect()
}
