//! The flows at a VM's port, which apply its VLAN settings as the switch does without a firewall.

use std::collections::BTreeSet;

use asterism_model::{
    firewall::PortRange,
    firewall_rows::{PortVlans, VlanMode},
};
use asterism_openflow::{
    Action::{self, Call, Move, PopVlan, PushVlan, Set},
    Field, Match,
};

use super::{Ports, Table, Vm, layout::*, packet::from_port};

pub const TAGGED: Match = Field::VlanTci.has(0x1000);
const VLAN_ID: u128 = 0x0fff;

impl Table<'_> {
    pub(super) fn vlans_in(&mut self, ports: &Ports) {
        self.route(VLAN_IN, OTHERWISE, &[], &[PORTS]);
        for (&port, PortVlans { mode, tag, listed }) in &ports.vlans {
            let port = from_port(port);
            let enter = |push: Option<Action>| match tag {
                0 => vec![Call(PORTS)],
                _ => push
                    .into_iter()
                    .chain([Set(both(TAGGED, vlan(*tag))), Set(TAG_ADDED), Call(PORTS)])
                    .collect(),
            };
            self.add(VLAN_IN, GENERAL, &[port], &[]);
            for vlans in blocks(listed) {
                match mode {
                    VlanMode::Access => {}
                    VlanMode::Tunnel => {
                        self.add(VLAN_IN, SPECIFIC, &[port, vlans], &enter(Some(PushVlan(0x88a8))))
                    }
                    VlanMode::Trunk | VlanMode::NativeTagged | VlanMode::NativeUntagged => {
                        self.route(VLAN_IN, SPECIFIC, &[port, vlans], &[PORTS]);
                    }
                }
            }
            if matches!(mode, VlanMode::NativeTagged | VlanMode::NativeUntagged) {
                self.route(VLAN_IN, EXCEPTION, &[port, vlan(*tag)], &[PORTS]);
            }
            if !matches!(mode, VlanMode::Trunk | VlanMode::Tunnel) {
                self.add(VLAN_IN, OVERRIDE, &[port, Field::VlanTci.is(0)], &enter(Some(PushVlan(0x8100))));
                // Such a tag has only a priority.
                self.add(VLAN_IN, OVERRIDE, &[port, TAGGED, vlan(0)], &enter(None));
            }
        }
    }

    pub(super) fn outputs(&mut self, ports: &Ports, vms: &[Vm]) {
        let keep_decision = Move { from: DECISION, to: MULTICAST_DECISION, bits: 32 };
        self.add(OUTPUT, GENERAL, &[not(ALLOWED)], &[Set(SOME_REFUSED), keep_decision.clone()]);
        self.add(
            OUTPUT,
            SPECIFIC,
            &[not(ALLOWED), MULTICAST_DECISION.has(ALLOWED.value)],
            &[Set(SOME_REFUSED)],
        );
        self.add(OUTPUT, EXCEPTION, &[ALLOWED, AUDITED], std::slice::from_ref(&keep_decision));
        for &Vm { port, .. } in vms {
            let this = SCRATCH.is(port.into());
            // The sender of a multicast is none of its receivers.
            self.add(OUTPUT, OVERRIDE, &[this, from_port(port)], &[]);
            if ports.protected.contains(&port) {
                self.add(OUTPUT, OVERRIDE, &[this, FROM_PROTECTED], &[]);
            }
            let [as_it_is, untagged] = [self.send(port), Action::Clone(vec![PopVlan, self.send(port)])]
                .map(|output| [keep_decision.clone(), output]);
            let PortVlans { mode, tag, listed } = ports.vlans.get(&port).cloned().unwrap_or_default();
            if !matches!(mode, VlanMode::Access | VlanMode::Tunnel) {
                for vlans in blocks(&listed) {
                    self.add(OUTPUT, GENERAL, &[this, ALLOWED, vlans], &as_it_is);
                }
            }
            // A port with a VLAN of its own never carries VLAN 0, even if that is listed.
            if tag != 0 {
                self.add(OUTPUT, SPECIFIC, &[this, ALLOWED, vlan(0)], &[]);
            }
            match mode {
                VlanMode::Trunk => {}
                VlanMode::Tunnel if !listed.is_empty() => {
                    let actions = [keep_decision.clone(), Action::Clone(vec![PopVlan, Call(INNER_VLAN)])];
                    self.add(OUTPUT, SPECIFIC, &[this, ALLOWED, TAGGED, vlan(tag)], &actions);
                    for vlans in blocks(&listed) {
                        self.add(INNER_VLAN, GENERAL, &[this, vlans], &[self.send(port)]);
                    }
                }
                VlanMode::Access | VlanMode::NativeUntagged | VlanMode::Tunnel if tag != 0 => {
                    self.add(OUTPUT, SPECIFIC, &[this, ALLOWED, TAGGED, vlan(tag)], &untagged);
                }
                VlanMode::Access | VlanMode::NativeUntagged | VlanMode::Tunnel | VlanMode::NativeTagged => {
                    self.add(OUTPUT, SPECIFIC, &[this, ALLOWED, vlan(tag)], &as_it_is);
                }
            }
        }
    }
}

/// VLAN 0 includes untagged frames.
pub(super) fn vlan(id: u16) -> Match {
    Field::VlanTci.masked(id.into(), VLAN_ID)
}

/// Few matches for these VLANs, since a hypervisor may list thousands. An empty list means all.
fn blocks(listed: &BTreeSet<u16>) -> Vec<Match> {
    if listed.is_empty() {
        return vec![Field::VlanTci.masked(0, 0)];
    }
    let listed = Vec::from_iter(listed.iter().copied());
    let runs = listed.chunk_by(|one, next| one + 1 == *next);
    let blocks = runs.flat_map(|run| PortRange { first: run[0], last: run[run.len() - 1] }.blocks());
    blocks.map(|(id, mask)| Field::VlanTci.masked(id.into(), u128::from(mask) & VLAN_ID)).collect()
}
