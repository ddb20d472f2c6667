//! A gap can be judged only together with what happened around it. The timeline has both, and is saved in
//! `run.json`. Times are on the record's clock.

use std::{collections::BTreeMap, fmt};

use asterism_lab::HostName;
use serde::{Deserialize, Serialize};

use super::{BfdLimit, Crossing, SickPort};
use crate::process::{
    AlarmEvent,
    setup::{BYSTANDER, MAIN, OTHER},
};

/// All inputs of the judgement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    pub hosts_per_pool: u8,
    /// The pool with the gateway of the main network.
    pub gateway_pool: Option<u8>,
    /// Whether the main network has shared tunnels, so that its moves affect others.
    #[serde(default)]
    pub is_main_shared: bool,
    /// Ordered by their start.
    pub faults: Vec<Fault>,
    pub gaps: Vec<Gap>,
    #[serde(default)]
    pub verdicts: Vec<Verdict>,
    #[serde(default)]
    pub alarms: Vec<AlarmEvent>,
    /// Whether waits for a change of the main network would have succeeded.
    #[serde(default)]
    pub waits: Vec<Verdict>,
    #[serde(default)]
    pub sick_ports: Vec<SickPort>,
    /// Ordered by their times.
    #[serde(default)]
    pub bfd_limits: Vec<BfdLimit>,
    /// The times in which forbidden probes arrived.
    #[serde(default)]
    pub leaks: Vec<Gap>,
    /// The network with the firewall.
    #[serde(default)]
    pub guarded: String,
    /// The stalls that touched only some pairs. Those of the whole machine are in `faults`.
    #[serde(default)]
    pub stalls: Vec<(Stalled, Fault)>,
    /// Until then, BFD on all tunnels gave up after three packets.
    #[serde(default)]
    pub slowed_from_ms: u64,
    #[serde(default)]
    pub crossings: Vec<Crossing>,
    /// The moves to preferred hosts that the leader began, each with its network.
    #[serde(default)]
    pub failbacks: Vec<(String, Fault)>,
    /// Ordered by their pauses.
    #[serde(default)]
    pub migrations: Vec<MigrationRecord>,
}

/// The part of a live migration that may interrupt the VM's traffic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationRecord {
    pub vm: String,
    /// The old and the new host. `None` if the migration was aborted.
    pub hosts: Option<(HostName, HostName)>,
    pub paused_ms: u64,
    pub resumed_ms: u64,
    /// When the port that is not needed had gone.
    pub ended_ms: u64,
}

/// Where a stall has shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stalled {
    /// The switch sent its BFD packets late.
    Switch(HostName),
    /// The probes of this [pair](Gap::pair) were answered late.
    Pair(String),
}

/// An answer of `verify`, or of a wait, about one network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub network: String,
    pub asked_ms: u64,
    pub answered_ms: u64,
    pub is_well: bool,
}

/// A time in which one machine did not reach another, or reached it against the rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub pair: String,
    /// The hosts of the VMs at the beginning. The machine on the VLAN has none.
    pub hosts: Vec<HostName>,
    /// The hosts to which they migrated before the end.
    #[serde(default)]
    pub later_hosts: Vec<HostName>,
    /// Whether one of the VMs only answers.
    #[serde(default)]
    pub is_idle: bool,
    /// Only the main network is moved and has a gateway. Only the second one is converted.
    pub is_main: bool,
    /// The third network always has shared tunnels.
    #[serde(default)]
    pub is_bystander: bool,
    pub from_ms: u64,
    pub until_ms: u64,
}

/// Something that can interrupt traffic, or delay its repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub effect: Effect,
    pub from_ms: u64,
    pub until_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The host is dead or frozen, or its VMs have not been started since it booted.
    HostDown(HostName),
    PathCut(HostName, HostName),
    /// The host's transport port loses some packets.
    Sick(HostName),
    /// The host has no link to the gateway's VLAN.
    LinkDown(HostName),
    /// The host has that link, but the VLAN's frames don't pass.
    VlanBroken(HostName),
    /// No host has the VLAN.
    VlanGone,
    /// The last part of [`Self::HostDown`], in which only the VMs are missing.
    VmsStopped(HostName),
    /// All switches hang while their databases answer. Each host also has a [`Self::HostDown`] meanwhile.
    SwitchesStopped,
    /// The host forwards, but can't be written.
    Unmanaged(HostName),
    /// The tunnels between sites are slow, lossy, saturated or cut.
    SiteTransport,
    /// The same for the management network.
    SiteManagement,
    /// Its pool has disabled the host, which drains it.
    Disabled(HostName),
    /// The XAPI of this pool does not show which hosts are enabled.
    XapiDown(u8),
    /// An operator requests that this host become a center, or it is preferred and has returned.
    Move(HostName),
    /// An operator requests another shape.
    Conversion,
    /// A request of an operator moves a network into, out of or between shared tunnels.
    TunnelChange,
    /// XCP-ng's toolstack resets the host's switch, which loses the firewall's rules.
    Reset(HostName),
    /// The network with the firewall is deleted.
    Deleted,
    /// A backup is restored.
    Rollback,
    /// No controller without a fault leads a majority without faults.
    NoLeader,
    /// A monitor or a switch got no CPU time.
    Stall,
    /// One of the gap's VMs migrates: from its pause until its old port has gone.
    Migration,
    /// One of them is paused for a migration that is then aborted.
    VmPaused,
}

impl Timeline {
    /// Whether a third host of the pool can tell which of two has a fault.
    pub fn has_witness(&self) -> bool {
        self.hosts_per_pool > 2
    }

    /// The last event of each alarm that stands at this time.
    pub fn standing(&self, at_ms: u64) -> impl Iterator<Item = &AlarmEvent> {
        let known = self.alarms.iter().filter(|alarm| alarm.at_ms <= at_ms);
        BTreeMap::from_iter(known.map(|alarm| (&alarm.id, alarm))).into_values().filter(|it| !it.has_ended)
    }

    /// The migrations of the gap's VMs.
    pub fn migrations_of(&self, gap: &Gap) -> impl Iterator<Item = Fault> {
        self.migrations.iter().filter(|it| gap.vms().any(|vm| vm == it.vm)).map(|it| match it.hosts {
            Some(_) => Fault { effect: Effect::Migration, from_ms: it.paused_ms, until_ms: it.ended_ms },
            None => Fault { effect: Effect::VmPaused, from_ms: it.paused_ms, until_ms: it.resumed_ms },
        })
    }
}

impl Gap {
    pub fn pair_of(from: &str, to: &str) -> String {
        format!("{from} - {to}")
    }

    pub fn network(&self) -> &'static str {
        match (self.is_main, self.is_bystander) {
            (true, _) => MAIN,
            (false, true) => BYSTANDER,
            (false, false) => OTHER,
        }
    }

    /// The pool that has both ends, if there is one. The machine on the VLAN is part of the gateway's pool.
    pub fn pool(&self, gateway_pool: Option<u8>) -> Option<u8> {
        let pool = |end: usize| self.hosts.get(end).map(|host| host.pool).or(gateway_pool);
        let has_all = |one: &u8| pool(1) == Some(*one) && self.later_hosts.iter().all(|it| it.pool == *one);
        pool(0).filter(has_all)
    }

    /// Whether one of the VMs ran on that host meanwhile.
    pub fn has_host(&self, host: HostName) -> bool {
        self.hosts.contains(&host) || self.later_hosts.contains(&host)
    }

    pub fn vms(&self) -> impl Iterator<Item = &str> {
        self.pair.split(" - ")
    }

    pub fn is_with_vlan(&self) -> bool {
        self.hosts.len() == 1
    }
}

impl Fault {
    pub fn length_ms(&self) -> u64 {
        self.until_ms - self.from_ms
    }

    pub fn overlaps(&self, from_ms: u64, until_ms: u64) -> bool {
        self.from_ms <= until_ms && from_ms <= self.until_ms
    }
}

impl Effect {
    /// Whether the second network gets other tunnels.
    pub fn converts(self) -> bool {
        matches!(self, Self::Conversion | Self::TunnelChange)
    }

    /// Whether no leader may see any host meanwhile.
    pub fn hides_all(self) -> bool {
        matches!(self, Self::NoLeader | Self::SiteManagement)
    }

    /// The hosts that can't hold a role meanwhile.
    pub fn unfit_hosts(self) -> Vec<HostName> {
        match self {
            Self::Sick(host)
            | Self::HostDown(host)
            | Self::LinkDown(host)
            | Self::VlanBroken(host)
            | Self::Disabled(host) => {
                vec![host]
            }
            Self::PathCut(one, other) => vec![one, other],
            Self::Unmanaged(_) | Self::XapiDown(_) | Self::NoLeader => Vec::new(),
            Self::SiteTransport | Self::SiteManagement | Self::VlanGone | Self::VmsStopped(_) => Vec::new(),
            Self::Move(_) | Self::Conversion | Self::TunnelChange | Self::Stall => Vec::new(),
            Self::Migration | Self::VmPaused | Self::SwitchesStopped => Vec::new(),
            Self::Reset(_) | Self::Deleted | Self::Rollback => Vec::new(),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{} ms ", self.from_ms, self.until_ms)?;
        match self.effect {
            Effect::HostDown(host) => write!(f, "{host} is down"),
            Effect::PathCut(one, other) => write!(f, "no path between {one} and {other}"),
            Effect::Sick(host) => write!(f, "{host} loses packets"),
            Effect::LinkDown(host) => write!(f, "{host} has no link to the VLAN"),
            Effect::VlanBroken(host) => write!(f, "the VLAN does not pass at {host}"),
            Effect::VlanGone => write!(f, "no host has the VLAN"),
            Effect::VmsStopped(host) => write!(f, "the VMs of {host} are stopped"),
            Effect::SwitchesStopped => write!(f, "all switches have stopped"),
            Effect::Unmanaged(host) => write!(f, "{host} can't be written"),
            Effect::SiteTransport => write!(f, "bad transport links between sites"),
            Effect::SiteManagement => write!(f, "bad management links between sites"),
            Effect::Disabled(host) => write!(f, "{host} is disabled"),
            Effect::XapiDown(pool) => write!(f, "the XAPI of p{pool} is down"),
            Effect::Move(host) => write!(f, "a move to {host} begins"),
            Effect::Conversion => write!(f, "a conversion is requested"),
            Effect::TunnelChange => write!(f, "other tunnels are requested"),
            Effect::Reset(host) => write!(f, "the switch of {host} is reset"),
            Effect::Deleted => write!(f, "the network is deleted"),
            Effect::Rollback => write!(f, "a backup is restored"),
            Effect::NoLeader => write!(f, "no healthy leader"),
            Effect::Stall => write!(f, "this machine stalls"),
            Effect::Migration => write!(f, "the VM migrates"),
            Effect::VmPaused => write!(f, "the VM is paused"),
        }
    }
}
