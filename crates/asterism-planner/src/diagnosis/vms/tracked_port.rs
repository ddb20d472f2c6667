//! Decides which of several ports with one MAC address the VM runs on. The other ports *wait*.
//!
//! A hypervisor adds the new port when a migration begins, and removes the old one some time after its end.
//! So only link states and frame counters show where the VM is. The first row that tells two ports apart
//! decides:
//!
//! | one port | then |
//! |---|---|
//! | has no link | it waits |
//! | is not known to have sent a frame, unlike the other | it waits |
//! | came later, and neither is known to have sent | it waits |
//! | sends less than another port of its VM, or has sent before that one began | it waits for its removal |

use asterism_model::HostId;

use crate::base::tick::Tick;

/// A port keeps sending if its counter has increased this often. The old port's counter can increase twice
/// after a migration: the switch stores it late, and the leader reads it late.
const STEADY_SENDER_INCREASES: u8 = 3;

/// A switch port that a VM's interface has, or had a moment ago.
#[derive(Debug, Clone)]
pub(super) struct TrackedPort {
    pub host: HostId,
    pub name: String,
    /// The VM's id; empty if the host does not report it.
    pub vm: String,
    /// The id of the interface, if the port has no MAC address.
    pub interface_id: Option<String>,
    pub presence: PortPresence,
    /// When the port appeared, or went missing.
    pub since: Tick,
    pub has_link: bool,
    /// The number of frames that the VM has sent on this port; `None` while that is unknown.
    pub sent_frames: Option<u64>,
    /// How often `sent_frames` has increased since several ports of the interface may send.
    pub counter_increases: u8,
}

/// Whether a port exists, and whether events have reported it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PortPresence {
    /// The port exists, and no event has reported it yet.
    New,
    /// The port exists. An event has reported it, or it was in the first picture of its host.
    Reported,
    /// The port is gone, or its host does not answer.
    Missing,
}

/// Orders two ports unless both have a link and have sent; the lesser one waits. A port can't send without a
/// link, a sent frame proves that the VM was there, and with neither sign the VM is where it was before.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SignsOfUse {
    has_link: bool,
    has_sent: bool,
    is_established: bool,
}

/// Orders two ports of one VM that both have a link and have sent; the lesser one waits. Steady traffic is
/// the best proof, and the new port goes before a single increase, which may be the old port's last frames.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SenderRecency {
    keeps_sending: bool,
    is_new: bool,
    has_counter_increased: bool,
}

impl TrackedPort {
    pub fn record_counter(&mut self, frames: Option<u64>) {
        let has_grown = self.sent_frames.zip(frames).is_some_and(|(old, new)| old < new);
        (self.sent_frames, self.counter_increases) =
            (frames, self.counter_increases.saturating_add(has_grown.into()));
    }

    pub fn is_new(&self) -> bool {
        self.presence == PortPresence::New
    }

    /// Whether the port is known not to send, so that it can't disturb another port. A port with a link and
    /// an unknown counter is not idle.
    pub fn is_idle(&self) -> bool {
        !self.has_link || self.sent_frames == Some(0)
    }

    pub fn has_sent(&self) -> bool {
        self.sent_frames.is_some_and(|frames| frames > 0)
    }

    pub fn keeps_sending(&self) -> bool {
        self.counter_increases >= STEADY_SENDER_INCREASES
    }

    /// Whether the VM runs on `other` rather than on this port, by the table at the top of this file.
    pub fn waits_for(&self, other: &Self) -> bool {
        if [self, other].iter().all(|it| it.has_link && it.has_sent()) {
            return self.vm == other.vm && self.sender_recency() < other.sender_recency();
        }
        self.signs_of_use() < other.signs_of_use()
    }

    fn sender_recency(&self) -> SenderRecency {
        SenderRecency {
            keeps_sending: self.keeps_sending(),
            is_new: self.is_new(),
            has_counter_increased: self.counter_increases > 0,
        }
    }

    fn signs_of_use(&self) -> SignsOfUse {
        SignsOfUse { has_link: self.has_link, has_sent: self.has_sent(), is_established: !self.is_new() }
    }

    /// Whether both ports belong to one VM. A port without a VM id counts as a VM with the port's name, as it
    /// does for a firewall.
    pub fn has_same_vm(&self, other: &Self) -> bool {
        self.vm == other.vm && (!self.vm.is_empty() || self.name == other.name)
    }
}
