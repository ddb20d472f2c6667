//! Values that are written together with the next entries, since a separate write would cost as much as one
//! of an entry.

use std::{collections::BTreeMap, mem, time::Duration};

use crate::disk::{Batch, Slot};

/// The longest delay of a value, so that little is lost when the process is killed.
pub const MAX_DELAY: Duration = Duration::from_millis(20);

#[derive(Default)]
pub struct PendingValues(BTreeMap<Slot, Vec<u8>>);

impl PendingValues {
    /// Returns whether this is the first pending value.
    pub fn add(&mut self, slot: Slot, value: Vec<u8>) -> bool {
        let is_first = self.0.is_empty();
        self.0.insert(slot, value);
        is_first
    }

    pub fn get(&self, slot: Slot) -> Option<&Vec<u8>> {
        self.0.get(&slot)
    }

    /// Adds the pending values to the batch, unless it has newer values for their slots.
    pub fn join(&mut self, batch: &mut Batch) {
        for (slot, value) in mem::take(&mut self.0) {
            if batch.values.iter().all(|(known, _)| *known != slot) {
                batch.values.push((slot, value));
            }
        }
    }
}
