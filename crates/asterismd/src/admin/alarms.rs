//! While this controller leads, runs the checks of `asterctl doctor` and records their alarms.

use std::time::Duration;

use asterism_api::{convert, v1};
use asterism_model::{Operation, Reply, alarms::AlarmReport};
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info};

use super::{health::Health, read::Reader};
use crate::{
    base::{busy::run_blocking, consensus::Consensus},
    leader::LeaderWatch,
    monitoring::{
        alarms::{Look, Tracker, next_report},
        health::Facts,
        live,
    },
};

/// The precision of the recorded times. Also the longest wait for a leader that is repairing something.
const INTERVAL: Duration = Duration::from_secs(2);
/// In a large cluster, the pauses grow so that the checks use one part in this many of a thread.
const SHARE: u32 = 20;
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

pub struct AlarmRecorder {
    pub(super) consensus: Consensus,
    pub(super) health: Health,
    pub(super) reader: Reader,
    pub(super) view: LeaderWatch,
}

impl AlarmRecorder {
    pub async fn run(mut self) {
        let (mut tracker, mut tracked, mut pause) = (Tracker::default(), None, INTERVAL);
        loop {
            sleep(pause).await;
            let rest = self.view.wait_for(|it| it.leading.as_ref().is_none_or(|it| it.is_at_rest));
            drop(timeout(INTERVAL, rest).await);
            let epoch = self.working_epoch();
            if epoch != tracked {
                (tracker, tracked, pause) = (Tracker::default(), epoch, INTERVAL);
            }
            let Some(epoch) = epoch else { continue };
            let cluster = self.health.cluster_status(false).await;
            let start = Instant::now();
            let report = run_blocking(|| self.look(&mut tracker, epoch, cluster));
            pause = (start.elapsed() * SHARE).clamp(INTERVAL, LONGEST_PAUSE);
            if let Some(report) = report {
                self.commit(report).await;
            }
        }
    }

    /// `None` unless this controller could commit a report.
    fn working_epoch(&self) -> Option<u64> {
        let epoch = self.view.borrow().leading.as_ref()?.epoch;
        let has_quorum = self.consensus.status().last_contact? < self.consensus.replica.timeouts().failover();
        has_quorum.then_some(epoch)
    }

    fn look(&self, tracker: &mut Tracker, epoch: u64, cluster: v1::ClusterStatus) -> Option<AlarmReport> {
        let Consensus { replica, clock, .. } = &self.consensus;
        let (view, shown) = (replica.read_stale(), self.view.borrow().clone());
        let leading = shown.leading.as_ref().filter(|it| it.epoch == epoch && view.state.epoch() == epoch)?;
        // No alarm depends on a host's VMs, and the verification compares its rows.
        let hosts = view.state.hosts().values().map(|host| v1::Host {
            status: leading.lane(host.id).map(|lane| live::host_status(&view.state, lane, None, clock)),
            ..convert::host(&view.state, host)
        });
        let facts = Facts {
            cluster,
            pools: self.reader.pools(&view, &Default::default()).ok()?.pools,
            hosts: hosts.collect(),
            seen: Ok(self.reader.whole_verification(&view, leading)),
            own: None,
        };
        let look = Look {
            state: &view.state,
            facts: &facts,
            lanes: &leading.lanes,
            now: clock.heard(),
            wall: clock.wall(),
        };
        next_report(tracker, &look)
    }

    async fn commit(&self, report: AlarmReport) {
        let events = report.events.clone();
        match self.consensus.propose(Operation::RecordAlarms(report.into())).await.map(|it| it.reply) {
            Ok(Reply::Applied { .. }) => events.iter().for_each(|it| info!(what = it.text, "alarm event")),
            outcome => debug!(?outcome, "alarms not recorded yet"),
        }
    }
}
