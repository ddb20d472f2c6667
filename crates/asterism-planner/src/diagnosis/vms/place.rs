//! One of the ports that have the same address, and whether it runs or waits.
//!
//! A hypervisor adds the new port when a migration begins, and removes the old one some time after its end.
//! So only links and counters show where the VM is. The first row that tells two ports apart decides:
//!
//! | one port | then |
//! |---|---|
//! | has no link | it waits |
//! | is not known to have sent a frame, unlike the other | it waits |
//! | came later, and neither is known to have sent | it waits |
//! | sends less than another port of its VM, or has sent before that one began | it waits for its removal |

use asterism_model::HostId;

use crate::base::tick::Tick;

/// The old port's counter can grow twice after a migration: the switch stores it late, and it is read late.
const STEADY_GROWTHS: u8 = 3;

/// A port that an interface has, or had a moment ago.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub host: HostId,
    pub port: String,
    pub vm: String,
    /// The id of the interface, if the port has no MAC address.
    pub known_as: Option<String>,
    pub presence: Presence,
    pub since: Tick,
    pub has_link: bool,
    /// What its VM has sent; `None` while that is unknown.
    pub frames: Option<u64>,
    /// How often `frames` has grown since several ports may send.
    pub growths: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// The port exists, and no event has reported it yet.
    New,
    Reported,
    /// The port is gone, or its host does not answer.
    Missing,
}

impl Place {
    pub fn count(&mut self, frames: Option<u64>) {
        let has_grown = self.frames.zip(frames).is_some_and(|(old, new)| old < new);
        (self.frames, self.growths) = (frames, self.growths.saturating_add(has_grown.into()));
    }

    pub fn is_new(&self) -> bool {
        self.presence == Presence::New
    }

    /// Whether evidence shows that it can't disturb another port.
    pub fn is_idle(&self) -> bool {
        !self.has_link || self.frames == Some(0)
    }

    pub fn has_sent(&self) -> bool {
        self.frames.is_some_and(|frames| frames > 0)
    }

    pub fn keeps_sending(&self) -> bool {
        self.growths >= STEADY_GROWTHS
    }

    pub fn waits_for(&self, other: &Self) -> bool {
        if [self, other].iter().all(|it| it.has_link && it.has_sent()) {
            let recency = |it: &Self| (it.keeps_sending(), it.is_new(), it.growths > 0);
            return self.vm == other.vm && recency(self) < recency(other);
        }
        let standing = |it: &Self| (it.has_link, it.has_sent(), !it.is_new());
        standing(self) < standing(other)
    }

    /// As a firewall sees it, a port without an id is a VM of the port's name.
    pub fn has_vm_of(&self, other: &Self) -> bool {
        self.vm == other.vm && (!self.vm.is_empty() || self.port == other.port)
    }
}
