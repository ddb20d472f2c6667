//! The flows by which a switch gathers the evidence that a VM is cut off by its forged address.
//!
//! A port's first forged frame opens a *case*: a few learned flows that count what the port sends afterwards.
//! They also keep the port from opening a second one. A case has no timeout, and only a leader closes it. So
//! it outlasts a change of leader, and a VM that has given up. [`crate::Forgeries`] judges it.

use asterism_openflow::{Action, Field, Learn, Match, Spec};

use super::{MAX_PORTS, Table, Vm, layout::*, packet::*, records::copy};

pub(crate) const CASE_COOKIE: u64 = 0xa7;
/// The priority of the flows in [`SUSPECTS`] that have the case's addresses.
pub(crate) const SAME_ADDRESS: u16 = EXCEPTION;
/// The priority of the learned flow that counts a port's other frames, in [`SUSPECTS`] and in [`PASSED`].
pub(crate) const REST_OF_PORT: u16 = SPECIFIC;

/// Forged frames count only after this time, so that a single burst proves nothing.
const BURST_S: u16 = 15;
/// Frames that pass count only after this time. A guest may use its old address while it sets up the new one.
const OVERLAP_S: u16 = 5;
/// The most flows of one case in one table.
const CASE_FLOWS: usize = 4;

impl Table<'_> {
    pub(super) fn suspects(&mut self) {
        for (table, counter) in [(FORGED, SUSPECTS), (GENUINE, PASSED)] {
            self.add(table, OVERRIDE, &[FROM_UPLINK], &[]);
            // A guest sends from these addresses whether it has a network or not.
            for (kind, source) in [(ARP, Field::ArpSpa), (V4.ip, V4.source)] {
                self.add(table, SPECIFIC, &[kind, source.is(0)], &[]);
                self.add(table, SPECIFIC, &[kind, source.prefix(0xa9fe << 16, 16)], &[]);
            }
            self.add(table, SPECIFIC, &[V6.ip, V6.source.is(0)], &[]);
            self.add(table, SPECIFIC, &[V6.ip, V6.source.prefix(0xfe80 << 112, 10)], &[]);
            // A hypervisor's RARP is not among these.
            for kind in [ARP, V4.ip, V6.ip] {
                self.route(table, GENERAL, &[kind], &[counter]);
            }
        }
        // A guest that gets no lease sends nothing else.
        self.route(FORGED, EXCEPTION, &V4.udp(V4.dhcp_server, &[V4.source.is(0)]), &[SUSPECTS]);

        let ipv4 = [(ARP, Field::ArpSpa), (V4.ip, V4.source)];
        for family in [&ipv4[..], &[(V6.ip, V6.source)]] {
            for &(kind, source) in family {
                self.add(SUSPECTS, GENERAL, &[kind], &open_case(family, source));
            }
        }
    }

    /// These count what passes while a port has no case.
    pub(super) fn passed(&mut self, vms: &[Vm]) {
        for vm in vms.iter().filter(|vm| !vm.station.is_router) {
            self.add(PASSED, OTHERWISE, &[from_port(vm.port)], &[]);
        }
    }
}

/// `family` has each kind of frame that can carry the address in `source`, and its field there.
fn open_case(family: &[(Match, Field)], source: Field) -> Vec<Action> {
    let learn = |table, priority, lifetime_s, specs: &[Spec]| {
        Action::Learn(Box::new(Learn {
            table,
            priority,
            cookie: CASE_COOKIE,
            // The cases of removed ports stay until a leader closes them.
            limit: (2 * MAX_PORTS * CASE_FLOWS) as u32,
            lifetime_s,
            result: None,
            specs: [&[copy(Field::InPort)], specs].concat(),
        }))
    };
    let addresses = family.iter().map(|&(kind, field)| {
        let specs =
            [copy(Field::EthSrc), Spec::Is(kind.field, kind.value), Spec::Equals { field, from: source }];
        learn(SUSPECTS, SAME_ADDRESS, 0, &specs)
    });
    let counters = [(SUSPECTS, BURST_S), (PASSED, OVERLAP_S)].into_iter().flat_map(|(table, pause_s)| {
        [learn(table, OVERRIDE, pause_s, &[]), learn(table, REST_OF_PORT, 0, &[])]
    });
    counters.chain(addresses).collect()
}
