//! Continuously compares the digests of the controllers' states at the same log index.
//!
//! The same log must give the same state. If it does not, because of faulty memory, a faulty disk or a bug,
//! the controller must not answer or lead. [`Digests`] keeps this controller's digests, and [`judge`]
//! compares them with the others'. A controller in the minority writes a marker file to its data directory
//! and exits; the others report it. If there is no majority, or versions differ, no controller exits, and an
//! operator must decide.

mod judge;
mod note;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use asterism_api::v1;
use asterism_model::{NodeId, Operation};
use asterism_planner::Tick;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tracing::{debug, error, warn};

pub use judge::{Agreement, ControllerDigests, judge};
pub use note::{check, clear, leave};

use crate::{
    base::consensus::Consensus,
    monitoring::status::{Digests, Statuses},
};

/// The interval for checking this controller's own state.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The interval after the start, until the clocks are compared. The first leader needs that comparison.
const STARTUP_INTERVAL: Duration = Duration::from_millis(100);
const STARTUP_PERIOD: Tick = Tick(3000);
/// The interval between comparisons. The first runs as soon as there is something to compare.
const COMPARE: Duration = Duration::from_secs(10);

/// The result of the last comparison, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compared {
    /// At the last entry at which controllers could be compared; 0 before.
    pub index: u64,
    /// Controllers in the minority.
    pub odd: Vec<NodeId>,
}

/// Compares until this controller differs from the majority, and then returns the exit message.
pub async fn run(
    consensus: Consensus,
    statuses: Statuses,
    digests: Digests,
    compared: watch::Sender<Compared>,
    data_dir: PathBuf,
) -> String {
    let mut reported: BTreeMap<NodeId, u64> = BTreeMap::new();
    let mut next = Instant::now();
    loop {
        let is_new = !consensus.clock.is_compared() && consensus.clock.tick() < STARTUP_PERIOD;
        sleep(if is_new { STARTUP_INTERVAL } else { CHECK_INTERVAL }).await;
        digests.update(&consensus.replica).await;
        if Instant::now() < next {
            continue;
        }
        let seen = ask_all(&statuses).await;
        let verdict = judge(consensus.node, &seen);
        debug!(?verdict, "compared");
        match verdict {
            Agreement::Unknown => {}
            Agreement::Agreed { index } => {
                next = Instant::now() + COMPARE;
                compared.send_replace(Compared { index, odd: Vec::new() });
            }
            Agreement::OddOneOut { index } => {
                compared.send_replace(Compared { index, odd: vec![consensus.node] });
                error!(index, "this controller's state differs from the majority's");
                return leave(&data_dir, index);
            }
            Agreement::Differ { index, odd } => {
                next = Instant::now() + COMPARE;
                compared.send_replace(Compared { index, odd: odd.clone() });
                warn!(index, ?odd, "states of controllers differ");
                for node in odd {
                    if reported.get(&node) != Some(&index) && report_divergence(&consensus, node, index).await
                    {
                        reported.insert(node, index);
                    }
                }
            }
        }
    }
}

/// The digests of all members, including this one. Empty on a node that is not a member yet.
async fn ask_all(statuses: &Statuses) -> BTreeMap<NodeId, ControllerDigests> {
    let reported = statuses.ask_members().await.into_iter().map(|(peer, answer)| {
        if let Err(why) = &answer {
            debug!(node = %peer.node, why, "not compared");
        }
        (peer.node, answer.map(ControllerDigests::from).unwrap_or_default())
    });
    reported.collect()
}

/// Records the divergence as an event, if this controller leads.
async fn report_divergence(consensus: &Consensus, node: NodeId, index: u64) -> bool {
    if !consensus.replica.watch_leadership().borrow().is_leader {
        return false;
    }
    let epoch = consensus.state().epoch();
    let report = Operation::ReportDivergence { node, epoch, index };
    match consensus.propose(report).await {
        Ok(_) => true,
        Err(failed) => {
            warn!(%failed, %node, "the divergence was not reported");
            false
        }
    }
}

impl From<v1::ControllerStatus> for ControllerDigests {
    fn from(status: v1::ControllerStatus) -> Self {
        // A refused controller may have another history, and with it the only copy of acknowledged changes.
        let digests = status
            .digests
            .into_iter()
            .filter(|_| status.refusal.is_empty())
            .map(|digest| (digest.index, digest.digest));
        let version = format!("{}, level {}", status.version, status.feature_level);
        Self { version, digests: digests.collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_with_another_history_does_not_stop_as_damaged() {
        let status = |digest: &str, refusal: &str| {
            let digests = vec![v1::StateDigest { index: 15, digest: digest.into() }];
            ControllerDigests::from(v1::ControllerStatus {
                digests,
                refusal: refusal.into(),
                ..Default::default()
            })
        };
        for (refusal, stops) in [("", true), ("two histories", false)] {
            let all = (1..).map(NodeId).zip([status("a", refusal), status("b", ""), status("b", "")]);
            assert_eq!(matches!(judge(NodeId(1), &all.collect()), Agreement::OddOneOut { .. }), stops);
        }
    }
}
