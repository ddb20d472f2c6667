//! What `verify` reports about the addresses of a network with a subnet. Alarms follow from it.

use std::{collections::BTreeMap, net::IpAddr};

use asterism_dhcp::{Duplicate, Interface, Server, duplicates};
use asterism_model::{
    Listing, NetworkState, PrivateNetwork, Timestamp,
    addresses::Usage,
    firewall::{Admission, Firewall, FirewallMode, MAX_MEMBERS, Mac, Member},
    problem::Harm,
};
use asterism_planner::{
    verify::{Kind, Place, Problem},
    vms::{VmPort, running_ports},
};

use crate::leader::LeadingView;

/// From this share of the range on, an alarm warns that it will be full. In a /24, that leaves 25 addresses.
const NEARLY_FULL_PERCENT: u64 = 90;

pub fn problems(
    state: &NetworkState,
    leading: &LeadingView,
    network: &PrivateNetwork,
    now: Timestamp,
) -> Vec<Problem> {
    let (Some(server), Some(record)) =
        (Server::of(network), network.member_record().filter(|it| it.is_ready))
    else {
        return Vec::new();
    };
    let lanes = state.participants_of(network).filter_map(|host| leading.lane(host.id));
    let ports = Vec::from_iter(lanes.flat_map(running_ports).filter(|it| it.network == network.id));
    let inspector = Inspector { state, leading, network, record, server };
    let mut found = Vec::from_iter(ports.iter().filter_map(|port| inspector.lacks_address(port)));
    if !found.iter().any(|it| it.harm == Harm::Loss) {
        found.extend(inspector.is_nearly_full(now));
    }
    found.extend(inspector.shared_addresses(&ports));
    found
}

struct Inspector<'a> {
    state: &'a NetworkState,
    leading: &'a LeadingView,
    network: &'a PrivateNetwork,
    record: &'a Firewall,
    server: Server,
}

impl Inspector<'_> {
    fn lacks_address(&self, port: &VmPort<'_>) -> Option<Problem> {
        // An enforced firewall cuts such ports off, and says so. Otherwise the VM may have a fixed address.
        let unfit =
            |why: String, remedy: &str| (!self.is_enforced()).then(|| (Harm::Risk, why, remedy.into()));
        let (harm, why, remedy) = match self.record.admission(port.port, port.guest) {
            Admission::Member(mac) if self.server.assignments.address_of(mac).is_some() => return None,
            Admission::Member(_) => (
                Harm::Loss,
                format!("the range {} is full", self.server.subnet.dynamic_range()),
                self.enlarge(),
            ),
            Admission::Unknown(_) if self.record.members.len() >= MAX_MEMBERS => {
                let why = format!("a subnet serves only {MAX_MEMBERS} interfaces");
                (Harm::Loss, why, "move VMs to another network".into())
            }
            Admission::Unknown(_) => {
                let pool = self.state.pools().get(&self.state.pool_of(port.host)?)?;
                if pool.xapi().is_none() || self.leading.pool_pictures().contains_key(&pool.id) {
                    // The leader records it within moments.
                    return None;
                }
                let remedy = format!("see `asterctl pool show {}`", pool.name);
                (Harm::Loss, "its pool does not answer, so its VM is not known".into(), remedy)
            }
            Admission::Taken(mac) => unfit(
                format!("its MAC address {mac} belongs to another VM, {}", self.label(mac)),
                "stop one of them, or give it another MAC address",
            )?,
            Admission::NoAddress => unfit(
                "its MAC address is not known".into(),
                "run `ovs-vsctl set Interface PORT external_ids:attached-mac=MAC`; on Proxmox VE, repeat \
                 `asterctl host prepare`",
            )?,
        };
        let text =
            format!("port {} on {} gets no address: {why}", port.port, self.state.host_label(port.host));
        Some(self.of_port(port, harm, Kind::NoAddress, &text, remedy))
    }

    fn is_nearly_full(&self, now: Timestamp) -> Option<Problem> {
        let Usage { size, used } = self.server.assignments.usage(&self.server.subnet, now);
        let text = format!(
            "network {}: new VMs will soon get no address: {used} of {size} addresses in {} are taken",
            self.network.name,
            self.server.subnet.dynamic_range()
        );
        // In a small range, the last address is more than a tenth.
        (used > 0 && (100 * used >= NEARLY_FULL_PERCENT * size || used + 1 >= size)).then(|| {
            Place::network(self.network.id).problem(Harm::Risk, Kind::FewAddresses, text, self.enlarge())
        })
    }

    fn shared_addresses(&self, ports: &[VmPort<'_>]) -> Vec<Problem> {
        let bridges = self.leading.firewalls.of(self.network.id);
        let claims = BTreeMap::from_iter(
            bridges.flat_map(|(host, it)| it.claims.iter().map(move |(mac, all)| ((host, *mac), all))),
        );
        if claims.is_empty() {
            return Vec::new();
        }
        let members = ports.iter().filter_map(|port| {
            let Admission::Member(mac) = self.record.admission(port.port, port.guest) else { return None };
            Some((mac, port))
        });
        let members = BTreeMap::from_iter(members);
        let running = Vec::from_iter(members.iter().map(|(&mac, port)| {
            let mut claims =
                claims.get(&(port.host, mac)).map(|all| BTreeMap::clone(all)).unwrap_or_default();
            claims.retain(|address, _| self.may_send_from(mac, IpAddr::from(*address)));
            Interface { mac, vm: Member::id_of(port.port, port.guest), claims }
        }));
        let mut found = Vec::new();
        for duplicate in duplicates(&self.server, &running) {
            let (text, remedy) = self.describe(&duplicate);
            // The switches drop the claims of the others.
            let owner = duplicate.owner.filter(|_| !self.record.is_hardened);
            for port in owner.iter().chain(&duplicate.others).filter_map(|mac| members.get(mac)) {
                found.push(self.of_port(port, Harm::Loss, Kind::DuplicateAddress, &text, remedy.clone()));
            }
        }
        found
    }

    fn describe(&self, Duplicate { address, owner, others }: &Duplicate) -> (String, String) {
        let users = Listing::from_iter(others.iter().map(|mac| self.label(*mac)));
        let renew = format!("restart the DHCP client in {users}");
        if *address == self.server.subnet.server() {
            let text = format!("no VM reaches {users} at {address}, since DHCP answers from that address");
            return (text, format!("give {users} another address, or make {address} the subnet's router"));
        }
        let text = match owner {
            Some(owner) => {
                format!("{address} is assigned to {}, but is also used by {users}", self.label(*owner))
            }
            None => format!("{address} is used by several VMs: {users}"),
        };
        let pin = others.first().map(|mac| format!("--pin mac:{mac}={address}")).unwrap_or_default();
        let name = &self.network.name;
        (text, format!("{renew}; to keep a fixed address there, run `asterctl network update {name} {pin}`"))
    }

    fn enlarge(&self) -> String {
        let option = if self.server.subnet.range.is_some() { "--range" } else { "--subnet" };
        format!(
            "enlarge it with `asterctl network update {} {option}`; the address of a removed VM is free after a day",
            self.network.name
        )
    }

    /// What the firewall drops harms no other VM.
    fn may_send_from(&self, mac: Mac, address: IpAddr) -> bool {
        let allowed = self.record.addresses_of(mac);
        !self.is_enforced()
            || self.record.is_router(mac)
            || allowed.is_empty()
            || allowed.iter().any(|it| it.contains(address))
    }

    fn is_enforced(&self) -> bool {
        self.record.policy().mode == FirewallMode::Enforce
    }

    fn label(&self, mac: Mac) -> String {
        self.record.members.get(&mac).map_or_else(|| mac.to_string(), |it| it.label().into())
    }

    fn of_port(&self, port: &VmPort<'_>, harm: Harm, kind: Kind, text: &str, remedy: String) -> Problem {
        let text = format!("network {}: {text}", self.network.name);
        let mut problem = Place::network(self.network.id).at(port.host).problem(harm, kind, text, remedy);
        problem.limit_to([port.port.to_owned()]);
        problem.is_local = true;
        problem
    }
}
