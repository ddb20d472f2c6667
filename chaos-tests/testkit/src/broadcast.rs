//! Follows a broadcast through the switches of one network.

use std::{collections::BTreeSet, sync::Arc};

use asterism_model::{NetworkId, NetworkState};

/// One end of a tunnel that carries frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct End<H> {
    pub host: H,
    pub is_protected: bool,
}

/// The hosts that a broadcast from `sender` reaches, including the sender.
///
/// # Errors
/// This host gets the broadcast twice.
pub fn flood<H: Copy + Ord>(links: &[[End<H>; 2]], sender: H) -> Result<BTreeSet<H>, H> {
    let mut reached = BTreeSet::new();
    let mut arrivals = vec![(None, End { host: sender, is_protected: false })];
    while let Some((over, entry)) = arrivals.pop() {
        if !reached.insert(entry.host) {
            return Err(entry.host);
        }
        for (link, [one, other]) in links.iter().enumerate().filter(|(link, _)| Some(*link) != over) {
            for (exit, far) in [(one, other), (other, one)] {
                if exit.host == entry.host && !(exit.is_protected && entry.is_protected) {
                    arrivals.push((Some(link), *far));
                }
            }
        }
    }
    Ok(reached)
}

/// A sender, and a host that gets its broadcast twice.
pub fn find_duplicate<H: Copy + Ord>(links: &[[End<H>; 2]]) -> Option<[H; 2]> {
    let senders: BTreeSet<H> = links.iter().flatten().map(|end| end.host).collect();
    senders.into_iter().find_map(|sender| Some([sender, flood(links, sender).err()?]))
}

/// Whether a host left the network, missed the end of a conversion, and joined again. Until it is
/// reprogrammed, it may have the old shape with the current key, and duplicate frames.
pub fn has_missed_conversion<H: Ord>(
    log: &[Arc<NetworkState>],
    network: NetworkId,
    hosts_in: impl Fn(&NetworkState) -> BTreeSet<H>,
) -> bool {
    let is_converting =
        |state: &NetworkState| state.topologies().get(&network).is_some_and(|it| it.temporary_vni.is_some());
    let ever = |states: &[Arc<NetworkState>]| -> BTreeSet<H> {
        states.iter().flat_map(|state| hosts_in(state)).collect()
    };
    (1..log.len()).filter(|end| is_converting(&log[end - 1]) && !is_converting(&log[*end])).any(|end| {
        let present = hosts_in(&log[end]);
        ever(&log[..end]).intersection(&ever(&log[end..])).any(|host| !present.contains(host))
    })
}
