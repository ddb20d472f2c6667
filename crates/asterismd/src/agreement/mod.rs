//! Whether the replicas agree: digests of their states after the same entries are compared as long as they
//! run.
//!
//! Equal history has to give equal state; where it does not (memory that flips bits, a disk that lies, a
//! program that is wrong), a replica must not go on to answer, least of all lead. [`Digests`] remembers this
//! replica's, [`judge`] compares them with the others', and the task carries the verdict out: a replica that
//! finds itself in the minority leaves a note in its data directory and ends the process; one that sees
//! another in the minority tells of it. Where there is no majority, or versions differ, nobody ends: that is
//! for people.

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

pub use judge::{Agreement, Told, judge};
pub use note::{check, leave};

use crate::{
    consensus::Consensus,
    status::{Digests, Statuses},
};

/// Between two looks at this replica's own state.
const LOOK: Duration = Duration::from_secs(1);
/// The same just after the start, until the clocks were compared: who leads after a cold start needs the
/// time.
const FIRST_LOOK: Duration = Duration::from_millis(100);
const FIRST_LOOKS: Tick = Tick(3000);
/// Between two comparisons. The first one comes as soon as there is something to compare.
const COMPARE: Duration = Duration::from_secs(10);

/// What the last comparison said, for metrics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compared {
    /// At the last entry at which replicas could be compared; 0 before.
    pub index: u64,
    /// Replicas in the minority.
    pub odd: Vec<NodeId>,
}

/// Compares until this replica turns out to be the odd one: then it returns the sentence with which the
/// process ends.
pub async fn run(
    consensus: Consensus,
    statuses: Statuses,
    digests: Digests,
    compared: watch::Sender<Compared>,
    data_dir: PathBuf,
) -> String {
    let mut told: BTreeMap<NodeId, u64> = BTreeMap::new();
    let mut next = Instant::now();
    loop {
        let is_new = !consensus.clock.is_compared() && consensus.clock.tick() < FIRST_LOOKS;
        sleep(if is_new { FIRST_LOOK } else { LOOK }).await;
        digests.look(&consensus.replica).await;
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
                error!(index, "this replica's state differs from the majority's");
                return leave(&data_dir, index);
            }
            Agreement::Differ { index, odd } => {
                next = Instant::now() + COMPARE;
                compared.send_replace(Compared { index, odd: odd.clone() });
                warn!(index, ?odd, "states of replicas differ");
                for node in odd {
                    if told.get(&node) != Some(&index) && tell(&consensus, node, index).await {
                        told.insert(node, index);
                    }
                }
            }
        }
    }
}

/// Every replica's digests that can be had, this one's among them. A node that is no member yet has nobody to
/// differ from.
async fn ask_all(statuses: &Statuses) -> BTreeMap<NodeId, Told> {
    let told = statuses.ask_members().await.into_iter().map(|(peer, answer)| {
        if let Err(why) = &answer {
            debug!(node = %peer.node, why, "not compared");
        }
        (peer.node, answer.map(Told::from).unwrap_or_default())
    });
    told.collect()
}

/// Writes it into the cluster's story, if this replica leads.
async fn tell(consensus: &Consensus, node: NodeId, index: u64) -> bool {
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

impl From<v1::ReplicaStatus> for Told {
    fn from(status: v1::ReplicaStatus) -> Self {
        let digests = status.digests.into_iter().map(|digest| (digest.index, digest.digest));
        let version = format!("{}, level {}", status.version, status.feature_level);
        Self { version, digests: digests.collect() }
    }
}
