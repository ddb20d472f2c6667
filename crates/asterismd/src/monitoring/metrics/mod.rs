//! A controller's Prometheus metrics.
//!
//! [`Counters`] are incremented where the work happens. Everything else is read at each scrape from the
//! controller, the replicated state and the leader's view, so it is never outdated. Names follow Prometheus'
//! conventions: base units, and `_total` for counters.

mod alarms;
mod firewalls;
mod hosts;
mod http;
mod machine;
mod networks;
mod paths;
mod pools;
mod raft;
mod sheet;
#[cfg(test)]
mod tests;
mod traffic;
mod work;

use asterism_planner::Targets;
use asterism_raft::{Replica, Role};
use tokio::sync::watch;

pub use http::serve;
pub use sheet::{Definition, Sheet};

use crate::{
    base::{clock::Clock, counters::Counters},
    controller::vitals::Vitals,
    leader::LeaderWatch,
    monitoring::agreement::Compared,
};

/// The sources of the metrics.
#[derive(Clone)]
pub struct Metrics {
    pub replica: Replica,
    pub clock: Clock,
    pub view: LeaderWatch,
    pub counters: Counters,
    pub vitals: Vitals,
    /// The result of the last comparison of the controllers.
    pub compared: watch::Receiver<Compared>,
}

impl Metrics {
    /// The current values of all metrics.
    pub fn sheet(&self) -> Sheet {
        let mut sheet = Sheet::default();
        let status = self.replica.status();
        let view = self.replica.read_stale();
        let shown = self.view.borrow().clone();
        let leading = shown.leading.as_ref();
        let targets = Targets::of(&view.state);

        machine::fill(&mut sheet, &self.vitals, &self.clock);
        raft::fill(&mut sheet, &status, &view, self.replica.meters());
        raft::disk(&mut sheet, self.replica.disk_hangs());
        raft::timeouts(&mut sheet, self.replica.timeouts());
        raft::agreement(&mut sheet, &self.compared.borrow());
        work::fill(&mut sheet, leading, &self.counters, self.clock.tick());
        hosts::fill(&mut sheet, &targets, leading, &self.counters);
        paths::fill(&mut sheet, &view.state, leading, self.clock.tick());
        pools::fill(&mut sheet, &view.state, leading, &self.clock, &self.counters);
        networks::fill(&mut sheet, &view.state, leading);
        alarms::fill(&mut sheet, leading.map(|_| &*view.state), self.clock.wall());
        firewalls::fill(&mut sheet, &view.state, leading, &self.counters);
        traffic::fill(&mut sheet, &view.state, leading);
        sheet
    }

    /// Whether operators' requests would be answered from here, in a sentence.
    ///
    /// # Errors
    /// Why not.
    pub fn readiness(&self) -> Result<String, String> {
        let status = self.replica.status();
        if status.role == Role::Stopped {
            return Err("this controller has stopped".into());
        }
        if self.replica.removed_by().is_some() {
            return Err("this controller was removed from its cluster: stop it".into());
        }
        if self.replica.disk_hangs() {
            return Err("the disk of this controller hangs".into());
        }
        if status.members.is_empty() {
            return Err("this controller belongs to no cluster yet: `asterctl cluster init`".into());
        }
        let Some(leader) = status.leader else {
            return Err("no leader is known".into());
        };
        let is_alone = status.role == Role::Leader
            && status.members.iter().filter(|member| member.voter).count() > 1
            && status.last_quorum_ack.is_none_or(|age| age > self.replica.timeouts().failover());
        if is_alone {
            return Err("this leader can't reach a majority".into());
        }
        Ok(format!("{leader} leads; applied {}", status.applied.unwrap_or(0)))
    }
}
