//! The faults of the trials, and whom an alarm must name for each.

use asterism_model::{Operation, problem::Object};
use asterism_testkit::paths::Defect;

use super::cluster::{CENTER, LEAF, SPARE};
use crate::sim::{FaultKind, world::World};

/// A real fault, or a loss of evidence that harms no VM by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trouble {
    /// All switches die at once, and their databases keep answering.
    SwitchesStop,
    /// The center's port loses 5 % of all packets.
    CenterLoses,
    CenterDropsLarge,
    /// The port of a leaf with a VM loses 5 % of all packets.
    LeafLoses,
    /// The link between the pools loses 5 % of all packets.
    LinkLoses,
    CenterDies,
    /// The transport of a leaf with a VM is cut, and its database answers.
    LeafCutOff,
    /// A host without VMs is drained, and drops large packets while it waits for its repair.
    DrainedHostDropsLarge,
    NewLeader,
    /// Another controller leads, and no switch can call it for test packets.
    DeafLeader,
    /// The leader stays, and loses all connections for test packets.
    CallsLost,
    /// The center's database hangs, and its switch forwards.
    CenterSilent,
    /// No controller reaches the leaf, whose switch forwards.
    LeafSilent,
}

/// The part that has a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Culprit {
    Host(usize),
    AllHosts,
    Link,
}

/// The values of [`crate::sim::Fault::other`] for a loss of 5 %, for a limit of 1,000 bytes, and for a cut
/// from all controllers.
const FIVE_PERCENT: usize = 1;
const LIMIT_1000: usize = 400;
const ALL_CONTROLLERS: usize = 0;

impl Trouble {
    pub const ALL: [Self; 13] = [
        Self::SwitchesStop,
        Self::CenterLoses,
        Self::CenterDropsLarge,
        Self::LeafLoses,
        Self::LinkLoses,
        Self::CenterDies,
        Self::LeafCutOff,
        Self::DrainedHostDropsLarge,
        Self::NewLeader,
        Self::DeafLeader,
        Self::CallsLost,
        Self::CenterSilent,
        Self::LeafSilent,
    ];

    pub fn takes_evidence(self) -> bool {
        self.culprit().is_none()
    }

    pub(super) fn culprit(self) -> Option<Culprit> {
        match self {
            Self::SwitchesStop => Some(Culprit::AllHosts),
            Self::CenterLoses | Self::CenterDropsLarge | Self::CenterDies => Some(Culprit::Host(CENTER)),
            Self::LeafLoses | Self::LeafCutOff => Some(Culprit::Host(LEAF)),
            Self::LinkLoses => Some(Culprit::Link),
            Self::DrainedHostDropsLarge => Some(Culprit::Host(SPARE)),
            Self::NewLeader | Self::DeafLeader | Self::CallsLost | Self::CenterSilent | Self::LeafSilent => {
                None
            }
        }
    }

    /// Whether BFD stays up, so that only test packets show the fault.
    pub(super) fn needs_test_packets(self) -> bool {
        !self.takes_evidence() && !matches!(self, Self::SwitchesStop | Self::CenterDies | Self::LeafCutOff)
    }

    /// Whether this trouble keeps a leader from finding `fault`. Test packets are optional, so a fault that
    /// only they show goes unnoticed while its host can't be measured.
    pub(super) fn hides(self, fault: Self) -> bool {
        let is_at = |machine| fault.culprit() == Some(Culprit::Host(machine));
        fault.needs_test_packets()
            && (matches!(self, Self::DeafLeader | Self::CallsLost)
                || self == Self::CenterSilent && is_at(CENTER)
                || self == Self::LeafSilent && is_at(LEAF))
    }

    /// Whether an alarm with this key names the fault's host or link.
    pub(super) fn is_named_by(self, world: &World, key: &str) -> bool {
        let id = world.consensus.state().alarm_id(key);
        let names = |object: Object| id.ends_with(&format!(":{}", object.key()));
        let names_host = |machine: usize| names(Object::Host(world.machines[machine].label.to_string()));
        self.culprit().is_some_and(|culprit| match culprit {
            Culprit::Host(machine) => names_host(machine),
            Culprit::AllHosts => (0..world.machines.len()).any(names_host),
            Culprit::Link => names(Object::Pools(vec!["p1".into(), "p2".into()])),
        })
    }

    pub(super) fn inject(self, world: &mut World) {
        world.trace.note(world.now, format_args!("trouble begins: {self:?}"));
        match self {
            Self::SwitchesStop => world.stop_switches(0..world.machines.len()),
            Self::CenterLoses => world.add_fault(FaultKind::PortLoss, CENTER, FIVE_PERCENT),
            Self::CenterDropsLarge => world.add_fault(FaultKind::PortMtu, CENTER, LIMIT_1000),
            Self::LeafLoses => world.add_fault(FaultKind::PortLoss, LEAF, FIVE_PERCENT),
            Self::LinkLoses => world.link_defect = Some(Defect::Loses(50)),
            Self::CenterDies => world.add_fault(FaultKind::PowerOff, CENTER, 0),
            Self::LeafCutOff => world.add_fault(FaultKind::CutTransport, LEAF, 0),
            Self::DrainedHostDropsLarge => {
                world.commit_at_start(Operation::DrainHost { host: world.machines[SPARE].label.clone() });
                world.add_fault(FaultKind::PortMtu, SPARE, LIMIT_1000);
            }
            Self::NewLeader => world.elect(world.consensus.leader),
            Self::DeafLeader => {
                world.are_calls_filtered = true;
                world.elect(world.consensus.leader);
            }
            Self::CallsLost => world.are_calls_filtered = true,
            Self::CenterSilent => world.add_fault(FaultKind::Freeze, CENTER, 0),
            Self::LeafSilent => world.add_fault(FaultKind::CutManagement, LEAF, ALL_CONTROLLERS),
        }
        world.report_lost_calls();
    }
}
