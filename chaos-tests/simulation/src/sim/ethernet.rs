//! A working tunnel is not enough for a frame to arrive: each switch on its way must expect the VM at the
//! right port, or at none. This is a model of the MAC tables of one network, after Open vSwitch's `NORMAL`
//! action. Frames take no time.

use std::collections::BTreeMap;

use asterism_model::{NetworkId, RowUuid};

use super::{Time, migration::Migration};

/// The switches and VMs of one network.
#[derive(Default)]
pub struct Segment {
    pub interfaces: Vec<Interface>,
    pub vms: BTreeMap<Mac, Vm>,
    pub learned: BTreeMap<(Switch, Mac), Entry>,
}

pub type Mac = u16;

#[derive(Debug, Clone, Copy)]
pub struct Vm {
    pub machine: usize,
    /// Whether it only answers after its start.
    pub is_idle: bool,
    /// Whether its row shows its address.
    pub is_in_inventory: bool,
    /// Whether its row shows an id.
    pub has_id: bool,
    pub migration: Option<Migration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Switch {
    /// The network's bridge on a machine.
    Host(usize),
    /// The network's VLAN in the bridge of a trunk on a machine. Each VLAN learns by itself. With the
    /// network's own id: its tunnel bridge.
    Trunk(usize, NetworkId),
    /// The physical switch behind a gateway, by VLAN tag. No controller can flush it.
    Site(u16),
}

/// The port of a VM, or of a machine on the VLAN.
pub const LOCAL: RowUuid = RowUuid(0);

/// One end of a tunnel, of a link to a trunk, or of a link between a gateway and the site's switch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Interface {
    pub switch: Switch,
    pub port: RowUuid,
    pub row: RowUuid,
    /// The other end, while frames pass.
    pub peer: Option<(Switch, RowUuid)>,
    /// Whether its port sends through it.
    pub is_used: bool,
    /// Whether BFD lets a bond use it.
    pub is_enabled: bool,
    pub is_bonded: bool,
    pub is_protected: bool,
    pub is_blocked: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Entry {
    pub port: RowUuid,
    pub expires: Time,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Frame {
    /// A broadcast from an address that no switch knows. It shows which switches are connected.
    Flooded,
    UnicastTo(Mac),
}

/// The switches that accept a frame, each with the port of its arrival.
pub type Arrivals = Vec<(Switch, RowUuid)>;

impl Switch {
    pub fn machine(self) -> Option<usize> {
        match self {
            Self::Host(machine) | Self::Trunk(machine, _) => Some(machine),
            Self::Site(_) => None,
        }
    }

    pub fn trunk(self) -> Option<NetworkId> {
        match self {
            Self::Trunk(_, trunk) => Some(trunk),
            Self::Host(_) | Self::Site(_) => None,
        }
    }
}

impl Interface {
    pub fn plain(switch: Switch, port: RowUuid, peer: (Switch, RowUuid)) -> Self {
        Self {
            switch,
            port,
            row: port,
            peer: Some(peer),
            is_used: true,
            is_enabled: true,
            is_bonded: false,
            is_protected: false,
            is_blocked: false,
        }
    }
}

impl Segment {
    pub fn port_of(&self, switch: Switch, mac: Mac) -> Option<RowUuid> {
        self.learned.get(&(switch, mac)).map(|entry| entry.port)
    }

    pub fn flush(&mut self, machine: usize, port: RowUuid) {
        self.learned.retain(|(of, _), entry| (of.machine(), entry.port) != (Some(machine), port));
    }

    /// What a bond announces: the addresses that its switch has learned on other ports, right or wrong.
    pub fn behind(&self, bond: &Interface) -> Vec<Mac> {
        let table = self.learned.range((bond.switch, 0)..=(bond.switch, Mac::MAX));
        table.filter(|(_, entry)| entry.port != bond.port).map(|((_, mac), _)| *mac).collect()
    }

    /// Follows a frame from a local port of a switch.
    pub fn send_from(&self, switch: Switch, frame: Frame) -> Arrivals {
        let mut arrivals = Vec::new();
        self.forward((switch, LOCAL), false, frame, &mut arrivals);
        arrivals
    }

    /// Follows a frame that a switch itself sends through one interface.
    pub fn send_through(&self, exit: &Interface, frame: Frame) -> Arrivals {
        let mut arrivals = Vec::new();
        self.transmit(exit, frame, &mut arrivals);
        arrivals
    }

    /// Replaces the interfaces. Returns the active member of each bond that announces because of this.
    pub fn reconfigure(&mut self, interfaces: Vec<Interface>) -> Vec<Interface> {
        let before = std::mem::replace(&mut self.interfaces, interfaces);
        let after = &self.interfaces;
        // A port keeps its addresses if one of its interfaces stays, and its settings do. The site's
        // switch notices no change of a host.
        let settings = |end: &Interface| (end.row, end.is_protected, end.is_blocked);
        self.learned.retain(|(switch, _), Entry { port, .. }| {
            let stays = |old| members(after, *switch, *port).any(|new| settings(new) == settings(old));
            matches!(switch, Switch::Site(_)) || *port == LOCAL || members(&before, *switch, *port).any(stays)
        });
        // A bond announces when it selects a member or disables one. It enables a new member until BFD runs.
        let announces = |active: &&Interface| {
            let [old, new] = [&before, after].map(|all| members(all, active.switch, active.port));
            let is_enabled = |row| new.clone().any(|end| end.row == row && end.is_enabled);
            !old.clone().any(|end| end.row == active.row && end.is_used && end.is_bonded)
                || old.clone().any(|end| end.is_enabled && !is_enabled(end.row))
                || new.clone().any(|end| !end.is_enabled && old.clone().all(|known| known.row != end.row))
        };
        after.iter().filter(|end| end.is_bonded && end.is_used).filter(announces).copied().collect()
    }

    fn forward(&self, arrival: (Switch, RowUuid), is_protected: bool, frame: Frame, arrivals: &mut Arrivals) {
        // Loops are the subject of another oracle.
        if arrivals.contains(&arrival) {
            return;
        }
        arrivals.push(arrival);
        let (switch, entry) = arrival;
        let learned = match frame {
            Frame::UnicastTo(mac) => self.port_of(switch, mac),
            Frame::Flooded => None,
        };
        for exit in self.interfaces.iter().filter(|end| end.is_used && end.switch == switch) {
            let is_allowed = exit.port != entry && !(exit.is_protected && is_protected);
            if is_allowed && learned.is_none_or(|port| port == exit.port) {
                self.transmit(exit, frame, arrivals);
            }
        }
    }

    fn transmit(&self, exit: &Interface, frame: Frame, arrivals: &mut Arrivals) {
        let Some(end) = self.interfaces.iter().find(|end| Some((end.switch, end.row)) == exit.peer) else {
            return;
        };
        if end.is_used {
            self.forward((end.switch, end.port), end.is_protected, frame, arrivals);
        }
    }
}

fn members(all: &[Interface], switch: Switch, port: RowUuid) -> impl Iterator<Item = &Interface> + Clone {
    all.iter().filter(move |end| end.port == port && end.switch == switch)
}
