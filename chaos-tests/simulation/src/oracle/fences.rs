//! Checks that fences never decrease and carry their writer's epoch, and that no leader writes after a later
//! claim.
//!
//! A restored database has its old fence, so the oracle's record is reset too. An emptied database has no
//! fence, but a deposed leader must still not write to it.

use std::collections::BTreeMap;

use asterism_model::{Fence, StoredFence};

use super::epochs::Epochs;

/// What each machine has stored.
#[derive(Default)]
pub struct Fences {
    machines: BTreeMap<usize, Known>,
}

#[derive(Default)]
struct Known {
    last: Option<Fence>,
    /// The latest leader that was seen there.
    epoch: u64,
}

impl Fences {
    /// Records that the database was recreated.
    pub fn renewed(&mut self, machine: usize) {
        self.machines.entry(machine).or_default().last = None;
    }

    /// Records that an older database was restored.
    pub fn put_back(&mut self, machine: usize, stored: &StoredFence) {
        let last = match stored {
            StoredFence::Present(fence) => Some(*fence),
            StoredFence::Absent | StoredFence::Malformed(_) => None,
        };
        self.machines.insert(machine, Known { last, epoch: last.map_or(0, |fence| fence.epoch) });
    }

    /// A claim or a write of a controller was executed.
    ///
    /// # Errors
    /// The machine should have refused it.
    pub fn wrote(
        &mut self,
        machine: usize,
        label: &str,
        controller: usize,
        stored: &StoredFence,
        epochs: &Epochs,
    ) -> Result<(), String> {
        let StoredFence::Present(fence) = stored else {
            return Err(format!("{label} was written to and stores no fence"));
        };
        if !epochs.is_of(fence.epoch, controller) {
            return Err(format!(
                "c{} left fence {fence} on {label}, an epoch that it never claimed",
                controller + 1
            ));
        }
        let known = self.machines.entry(machine).or_default();
        if fence.epoch < known.epoch {
            return Err(format!(
                "c{} wrote to {label} with epoch {}, after a leader of epoch {}",
                controller + 1,
                fence.epoch,
                known.epoch
            ));
        }
        if let Some(last) = known.last.filter(|last| *last > *fence) {
            return Err(format!("the fence of {label} fell from {last} to {fence}"));
        }
        *known = Known { last: Some(*fence), epoch: fence.epoch };
        Ok(())
    }
}
