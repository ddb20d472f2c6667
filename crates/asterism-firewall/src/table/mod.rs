//! Compiles the flows of the bridge that a network's VMs use on one host. [`layout`] is the overview.

mod connections;
mod delivery;
pub(crate) mod dhcp;
mod groups;
pub(crate) mod layout;
pub(crate) mod limits;
mod loops;
pub(crate) mod packet;
mod records;
mod rules;
mod senders;
pub(crate) mod suspects;
mod verdicts;
mod vlans;
pub(crate) mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    firewall::{Admission, FailMode, Mac},
    firewall_rows::PortVlans,
};
use asterism_openflow::{Action, Field, Flow, Match, Meter};

use self::layout::*;
pub use self::{
    dhcp::{Claims, GuestClaims, claims, claims_cookie, with_dhcp},
    loops::with_loop_guard,
    records::pause_records,
    waiting::{LEASE_RENEWAL, waiting_lease},
};
use crate::{Policy, policy::Station};

/// Further ports of a bridge are cut off. A broadcast takes up to four lookups for each port, and a switch
/// allows 4,096.
pub const MAX_PORTS: usize = 1000;
/// The UDP and ICMP exchanges that a guest's port may open in a second. Linux keeps each for 30 s, so they
/// take less than half of a small host's connection table.
pub const MAX_CONNECTIONS_PER_S: u32 = 1000;
/// The records of one bridge for unicasts, and as many for multicasts. Further refusals are only counted.
pub const MAX_REFUSALS: usize = 256;
/// How long a record stays after the last attempt.
pub const REFUSAL_S: u16 = 3600;
/// Marks the flows by which a switch has pinned ports that no leader had seen. A leader deletes them, or they
/// would apply to the next port with the same number.
pub const PIN_COOKIE: u64 = 0xa1;
pub(crate) const REFUSAL_COOKIE: u64 = 0xa2;
pub(crate) const MULTICAST_REFUSAL_COOKIE: u64 = 0xa3;
pub(crate) const LOCATION_COOKIE: u64 = 0xa4;
/// The bridge's own interface.
pub const LOCAL_PORT: u16 = 0xfffe;

/// The ports of a bridge, by their OpenFlow numbers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ports {
    /// The patch to the tunnels' bridge.
    pub uplink: u16,
    /// See [`zone`].
    pub zone: u16,
    pub vms: BTreeMap<u16, Admission>,
    /// Only for ports with such settings.
    pub vlans: BTreeMap<u16, PortVlans>,
    /// The ports whose VMs still run elsewhere. See [`waiting_lease`].
    pub waiting: BTreeSet<u16>,
    /// The ports that an administrator has made `protected`. No frame passes between two of them.
    pub protected: BTreeSet<u16>,
}

impl Ports {
    /// A further meter of a port. The one for its limits has the port's number, which a switch keeps below
    /// 0x8000. `kind` is one of the two highest bits, since old switches have only 65,536 meters.
    fn meter(&self, port: u16, kind: u16, packets_per_s: u32) -> Meter {
        let id = port ^ kind;
        let is_taken = id == 0 || self.vms.contains_key(&id);
        Meter { id: if is_taken { u32::from(kind) << 2 | u32::from(port) } else { id.into() }, packets_per_s }
    }
}

/// Makes the entry of a table call `first`, and returns what it did before.
fn put_in_front(flows: &mut Vec<Flow>, first: u8) -> Vec<Action> {
    let entry = flows.extract_if(.., |flow| flow.table() == ENTRY).last();
    flows.push(Flow::new(ENTRY, HIGHEST, Vec::new(), vec![Action::Call(first)]).reporting_removal());
    entry.map_or_else(|| vec![Action::Normal], |flow| flow.actions().to_vec())
}

/// The zone of a network in the hosts' connection tables. Other software counts up from 0.
/// `cluster-config/host/connections.sh` limits the entries of each such zone.
pub fn zone(network: u32) -> u16 {
    40_000 + (network % 20_000) as u16
}

/// All flows of a bridge, with different cookies. One of them reports its removal.
pub fn compile(policy: &Policy, ports: &Ports) -> Vec<Flow> {
    let common = policy.common_flows.get_or_init(|| {
        let mut table = Table { policy, flows: Vec::new() };
        table.entry();
        table.senders();
        table.guards();
        table.groups();
        table.rules();
        table.records();
        table.suspects();
        table.judge();
        // Each host then sorts only its own few flows.
        table.flows.sort_unstable_by_key(Flow::cookie);
        table.flows
    });
    let mut table = Table { policy, flows: common.clone() };
    let vms = table.admitted(ports);
    table.limits(&vms);
    table.vlans_in(ports);
    table.ports(ports, &vms);
    table.classify(ports.zone);
    table.tracked(&vms);
    table.local_groups(&vms);
    table.verdicts(ports.zone);
    table.counters(ports, &vms);
    table.passed(&vms);
    table.delivery(ports, &vms);
    table.outputs(ports, &vms);
    table.flows
}

/// A port that may send and receive. Two ports of one VM may have the same address.
struct Vm {
    port: u16,
    mac: Mac,
    /// The other addresses at which it receives. Other ports may have them too.
    further: BTreeSet<Mac>,
    station: Station,
    is_waiting: bool,
}

impl Vm {
    fn macs(&self) -> impl Iterator<Item = Mac> {
        self.further.iter().copied().chain([self.mac])
    }

    fn has_several_macs(&self) -> bool {
        self.station.is_router || !self.further.is_empty()
    }
}

struct Table<'a> {
    policy: &'a Policy,
    flows: Vec<Flow>,
}

impl Table<'_> {
    /// An audit forwards as if there were no firewall, and then runs the same tables without their outputs.
    /// Only this flow depends on the mode, so a frame that returns from tracking keeps the mode that it came
    /// in.
    fn entry(&mut self) {
        let forward = (!self.policy.is_enforced()).then_some([Action::Normal, Action::Set(AUDITED)]);
        let first = if self.policy.firewall.policy().limits.is_some() { HOLDS } else { VLAN_IN };
        let actions = forward.into_iter().flatten().chain([Action::Call(first)]).collect();
        self.flows.push(Flow::new(ENTRY, HIGHEST, Vec::new(), actions).reporting_removal());
    }

    fn admitted(&self, ports: &Ports) -> Vec<Vm> {
        let admitted = ports.vms.iter().filter_map(|(&port, admission)| {
            let mac = match *admission {
                Admission::Member(mac) => mac,
                Admission::Unknown(mac) if self.fails_open() => mac,
                Admission::Unknown(_) | Admission::Taken(_) | Admission::NoAddress => return None,
            };
            Some(Vm {
                port,
                mac,
                further: self.policy.further_macs(mac),
                station: self.policy.station(Some(mac)),
                is_waiting: ports.waiting.contains(&port),
            })
        });
        admitted.take(MAX_PORTS).collect()
    }

    /// Several matches may name bits of one field.
    fn add(&mut self, table: u8, priority: u16, matches: &[Match], actions: &[Action]) {
        let mut joined = Vec::<Match>::with_capacity(matches.len());
        for &bits in matches {
            match joined.iter_mut().find(|other| other.field == bits.field) {
                Some(other) => *other = both(*other, bits),
                None => joined.push(bits),
            }
        }
        self.flows.push(Flow::new(table, priority, joined, actions.to_vec()));
    }

    /// Adds a flow that only calls other tables.
    fn route(&mut self, table: u8, priority: u16, matches: &[Match], to: &[u8]) {
        self.add(table, priority, matches, &to.iter().copied().map(Action::Call).collect::<Vec<_>>());
    }

    /// Sends to a port. All ports of a firewall that fails closed are `protected`, and a switch passes a
    /// frame to such a port only if it comes from none. It then no longer skips the sender's port by itself.
    fn send(&self, port: u16) -> Action {
        const NO_PORT: Match = Field::InPort.is(0xffff);
        if self.fails_open() {
            Action::Output(port)
        } else {
            Action::Clone(vec![Action::Set(NO_PORT), Action::Output(port)])
        }
    }

    /// Whether ports and VMs have a network before a leader has seen them.
    fn fails_open(&self) -> bool {
        self.policy.firewall.policy().fail == FailMode::Open
    }
}
