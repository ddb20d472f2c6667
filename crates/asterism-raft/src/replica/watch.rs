//! Monitors openraft: reports the leader, records a failure if openraft stops, and stops it if the disk
//! fails.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use asterism_model::chain;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};

use super::{Depositions, Leadership, Role, leader, role};
use crate::{Participant, net::Links, types::TokioTypes};

type Metrics = openraft::RaftMetrics<TokioTypes>;

/// openraft reports nothing while it waits for a hung disk, so the leader is also read at this pace.
const PACE: Duration = Duration::from_millis(500);

/// Starts the watching task.
pub fn spawn(
    participant: Arc<Participant<Links>>,
    depositions: Arc<Depositions>,
) -> (watch::Receiver<Leadership>, JoinHandle<()>) {
    let (sender, receiver) = watch::channel(leadership(&participant.current_metrics()));
    (receiver, participant.failure.spawn(run(participant.clone(), depositions, sender)))
}

async fn run(
    participant: Arc<Participant<Links>>,
    depositions: Arc<Depositions>,
    sender: watch::Sender<Leadership>,
) {
    let Participant { raft, failure, closing, .. } = &*participant;
    let (mut changes, mut ticks) = (raft.metrics(), interval(PACE));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let now = participant.current_metrics();
        publish(&sender, &now, &depositions);
        // A disk failure is already recorded, and takes precedence.
        if let Err(fatal) = &now.running_state {
            if !closing.load(Ordering::SeqCst) {
                failure.stop(format!("openraft stopped: {}", chain(fatal)));
            }
            return;
        }
        tokio::select! {
            _ = ticks.tick() => {}
            changed = changes.changed() => if changed.is_err() {
                // openraft reports every end except a panic, after which the sender is gone although its last
                // report was good.
                if !closing.load(Ordering::SeqCst) {
                    failure.stop("openraft panicked; its message is in the log before this line".to_owned());
                }
                leave(&sender);
                return;
            },
            // openraft does not notice every failure of the disk, but must not continue without one.
            _ = failure.failed() => {
                if let Err(error) = raft.shutdown().await {
                    tracing::warn!(%error, "openraft did not shut down cleanly");
                }
                leave(&sender);
                return;
            }
        }
    }
}

/// A stopped replica knows no leader.
fn leave(sender: &watch::Sender<Leadership>) {
    sender.send_modify(|leadership| {
        *leadership = Leadership { term: leadership.term, ..Leadership::default() };
    });
}

fn publish(sender: &watch::Sender<Leadership>, metrics: &Metrics, depositions: &Depositions) {
    let new = leadership(metrics);
    sender.send_if_modified(|known| {
        let changed = *known != new;
        if changed && known.leader != new.leader {
            let leader = new.leader.as_ref().map(ToString::to_string);
            tracing::info!(leader, term = new.term, is_leader = new.is_leader, "leader changed");
        }
        if known.is_leader && (!new.is_leader || new.term != known.term) {
            depositions.end(known.term);
        }
        *known = new.clone();
        changed
    });
}

/// A replica that stopped still names its last leader; we don't.
fn leadership(metrics: &Metrics) -> Leadership {
    let role = role(metrics);
    let leader = match role {
        Role::Stopped => None,
        Role::Leader | Role::Follower | Role::Candidate | Role::Learner => leader(metrics),
    };
    Leadership { leader, is_leader: role == Role::Leader, term: metrics.current_term }
}

#[cfg(test)]
mod tests {
    use asterism_model::NodeId;
    use tokio::time::timeout;

    use super::*;
    use crate::{PlainPeers, Remedy, Replica, ReplicaConfig};

    #[tokio::test]
    async fn a_panic_inside_openraft_stops_the_replica_and_asks_for_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let address = "127.0.0.1:7400".to_owned();
        let config = ReplicaConfig::new(NodeId(1), "c".parse().unwrap(), dir.path().join("data"), address);
        let replica = Replica::start(config, Arc::new(PlainPeers)).await.unwrap();

        let asked = replica.inner.raft.with_raft_state(|_| panic!("on purpose")).await;
        assert!(asked.is_err());

        let failure = timeout(Duration::from_secs(10), replica.failed()).await.expect("it is noticed");
        assert_eq!(failure.remedy, Remedy::Restart, "{failure}");
        assert!(failure.to_string().contains("openraft panicked"), "{failure}");
        assert_eq!(replica.status().role, Role::Stopped);
        assert_eq!(replica.watch_leadership().borrow().leader, None);
    }
}
