//! What `verify` reports about the addresses of a network with a subnet. Alarms follow from it.

use std::collections::{BTreeMap, BTreeSet};

use asterism_dhcp::{Duplicate, Server, duplicates, findings};
use asterism_firewall::MAX_PORTS;
use asterism_model::{
    HostId, Listing, NetworkState, PrivateNetwork, Timestamp,
    addresses::Usage,
    firewall::{Admission, Firewall, FirewallMode, MAX_LABEL, MAX_MEMBERS, Member},
    problem::Harm,
};
use asterism_planner::{
    verify::{Kind, Place, Problem},
    vms::VmPort,
};

use super::{
    Guests,
    findings::{Wording, judge},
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
    let Some(guests) = &Guests::of(state, leading, network) else { return Vec::new() };
    let (server, record) = (&guests.server, &guests.server.record);
    let wording = Wording { network: &network.name, server };
    let inspector = Inspector { state, leading, network, guests, server, record, wording };
    let mut found = Vec::from_iter(guests.ports.iter().filter_map(|port| inspector.is_not_served(port)));
    found.extend(inspector.crowded_hosts());
    found.extend(inspector.leases(now));
    if !found.iter().any(|it| it.kind == Kind::NoAddress && it.harm == Harm::Loss) {
        found.extend(inspector.is_nearly_full(now));
    }
    found.extend(inspector.shared_addresses());
    found.extend(inspector.outside_addresses());
    found
}

struct Inspector<'a> {
    state: &'a NetworkState,
    leading: &'a LeadingView,
    network: &'a PrivateNetwork,
    guests: &'a Guests<'a>,
    server: &'a Server,
    record: &'a Firewall,
    wording: Wording<'a>,
}

impl Inspector<'_> {
    fn is_not_served(&self, port: &VmPort<'_>) -> Option<Problem> {
        // An enforced firewall cuts such ports off, and says so. Otherwise the VM may have a fixed address.
        let unfit =
            |why: String, remedy: &str| (!self.is_enforced()).then(|| (Harm::Risk, why, remedy.into()));
        let (harm, why, remedy) = match self.record.admission(port.port, port.guest) {
            Admission::Member(_) => return None,
            Admission::Unknown(_) if Member::id_of(port.port, port.guest).len() > MAX_LABEL => (
                Harm::Loss,
                format!("its VM's id has more than {MAX_LABEL} bytes"),
                "give it a shorter one".into(),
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
                format!("its MAC address {mac} belongs to another VM, {}", self.record.label(mac)),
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
        Some(self.of_ports(port.host, [port.port], (harm, Kind::NoAddress), &text, remedy))
    }

    /// A firewall reports its own limit.
    fn crowded_hosts(&self) -> Vec<Problem> {
        let mut counts = BTreeMap::<HostId, usize>::new();
        self.guests.port_of.values().for_each(|port| *counts.entry(port.host).or_default() += 1);
        counts.retain(|_, count| *count > MAX_PORTS && self.network.active_firewall().is_none());
        let crowded = counts.into_iter().map(|(host, count)| {
            let label = self.state.host_label(host);
            let text = format!("only {MAX_PORTS} of the {count} ports on {label} get an address");
            self.of_ports(host, [], (Harm::Risk, Kind::NoAddress), &text, "move VMs to another host".into())
        });
        crowded.collect()
    }

    /// One problem for the ports of a host that have the same finding.
    fn leases(&self, now: Timestamp) -> Vec<Problem> {
        let mut groups = BTreeMap::<_, Vec<&str>>::new();
        for (mac, finding) in findings(self.server, &self.guests.running, now) {
            let Some(port) = self.guests.port_of.get(&mac) else { continue };
            groups.entry((port.host, finding)).or_default().push(port.port);
        }
        let problems = groups.into_iter().map(|((host, finding), ports)| {
            let [what, remedy] = self.wording.of(finding, ports.len() > 1);
            let (noun, names) = (if ports.len() > 1 { "ports" } else { "port" }, Listing::from_iter(&ports));
            let text = format!("{noun} {names} on {} {what}", self.state.host_label(host));
            self.of_ports(host, ports, judge(finding), &text, remedy)
        });
        problems.collect()
    }

    fn is_nearly_full(&self, now: Timestamp) -> Option<Problem> {
        let Usage { size, used } = self.server.addresses.usage(now)?;
        let text = format!(
            "network {}: new VMs will soon get no address: {used} of {size} addresses in {} are taken",
            self.network.name,
            self.server.subnet.dynamic_range()
        );
        // In a small range, the last address is more than a tenth.
        (used > 0 && (100 * used >= NEARLY_FULL_PERCENT * size || used + 1 >= size)).then(|| {
            Place::network(self.network.id).problem(
                Harm::Risk,
                Kind::FewAddresses,
                text,
                self.wording.enlarge(),
            )
        })
    }

    fn shared_addresses(&self) -> Vec<Problem> {
        let mut found = Vec::new();
        for duplicate in duplicates(self.server, &self.guests.running) {
            let (text, remedy) = self.describe(&duplicate);
            // The switches drop the claims of the others.
            let owner = duplicate.owner.filter(|_| !self.record.is_hardened);
            for port in owner.iter().chain(&duplicate.others).filter_map(|mac| self.guests.port_of.get(mac)) {
                let verdict = (Harm::Loss, Kind::DuplicateAddress);
                found.push(self.of_ports(port.host, [port.port], verdict, &text, remedy.clone()));
            }
        }
        found
    }

    /// The machines behind the gateway that use addresses for VMs. They take the traffic of such a VM.
    fn outside_addresses(&self) -> Vec<Problem> {
        let owners = self.server.addresses.assignments.owners();
        let (name, mut found, mut unowned) = (&self.network.name, Vec::new(), BTreeSet::new());
        let remedy =
            format!("change that address, or leave it out with `asterctl network update {name} --reserve`");
        for (address, machine) in &self.guests.outside {
            match owners.get(address).and_then(|mac| Some((*mac, self.guests.port_of.get(mac)?))) {
                Some((mac, port)) => {
                    let owner = self.record.label(mac);
                    let text = format!(
                        "{address} is assigned to {owner}, but is also used by {machine} behind the gateway"
                    );
                    let verdict = (Harm::Loss, Kind::DuplicateAddress);
                    found.push(self.of_ports(port.host, [port.port], verdict, &text, remedy.clone()));
                }
                None if self
                    .server
                    .subnet
                    .reserved
                    .iter()
                    .any(|it| it.contains(std::net::IpAddr::from(*address))) => {}
                None => _ = unowned.insert(format!("{address} ({machine})")),
            }
        }
        if !unowned.is_empty() {
            let text = format!(
                "network {name}: machines behind the gateway use addresses for VMs: {}",
                Listing::from_iter(unowned)
            );
            found.push(Place::network(self.network.id).problem(
                Harm::Risk,
                Kind::DuplicateAddress,
                text,
                remedy,
            ));
        }
        found
    }

    fn describe(&self, Duplicate { address, owner, others }: &Duplicate) -> (String, String) {
        let users = Listing::from_iter(others.iter().map(|mac| self.record.label(*mac)));
        let renew = format!("restart the DHCP client in {users}");
        if *address == self.server.address {
            let text = format!("no VM reaches {users} at {address}, since DHCP answers from that address");
            return (text, format!("give {users} another address, or make {address} the subnet's router"));
        }
        let text = match owner {
            Some(owner) => {
                format!("{address} is assigned to {}, but is also used by {users}", self.record.label(*owner))
            }
            None => format!("{address} is used by several VMs: {users}"),
        };
        let pin = others.first().map(|mac| format!("--pin mac:{mac}={address}")).unwrap_or_default();
        let name = &self.network.name;
        let keep = format!("to keep a fixed address there, run `asterctl network update {name} {pin}`");
        (text, format!("{renew}; {keep}; for a virtual address, use `--reserve`"))
    }

    fn is_enforced(&self) -> bool {
        self.record.policy().mode == FirewallMode::Enforce
    }

    fn of_ports<'p>(
        &self,
        host: HostId,
        ports: impl IntoIterator<Item = &'p str>,
        (harm, kind): (Harm, Kind),
        text: &str,
        remedy: String,
    ) -> Problem {
        let text = format!("network {}: {text}", self.network.name);
        let mut problem = Place::network(self.network.id).at(host).problem(harm, kind, text, remedy);
        problem.limit_to(ports.into_iter().map(str::to_owned));
        problem.is_local = true;
        problem
    }
}
