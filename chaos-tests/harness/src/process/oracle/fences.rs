//! Checks in each host's transaction log that its fence never decreased.

use asterism_lab::{HostName, rows::Journal};

/// Returns the number of checked writes and the first one that should have been refused. A recreated database
/// starts over.
pub(super) fn judge(journals: &[(HostName, Journal)]) -> (usize, Result<(), String>) {
    let mut count = 0;
    for (host, journal) in journals {
        let mut last = None;
        for entry in journal.entries() {
            let Some(fence) = &entry.fence else { continue };
            count += 1;
            let place = (fence.epoch, fence.revision);
            if let Some(last) = last.filter(|last| *last > place) {
                return (count, Err(format!("the fence of {host} fell from {last:?} to {place:?}: {entry}")));
            }
            last = Some(place);
        }
    }
    (count, Ok(()))
}
