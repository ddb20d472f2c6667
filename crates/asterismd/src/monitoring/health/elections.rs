//! The check for frequent changes of the leader.

use asterism_api::v1;

use super::{Harm, Kind, Object, Symptom};

/// Within ten minutes. A rolling restart of seven controllers stays below this.
const LEADERS: u32 = 10;
/// Within ten minutes, of leaders that were replaced while they ran.
const DEPOSED: u32 = 4;

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Option<Symptom> {
    let deposed: u32 =
        cluster.controllers.iter().filter_map(v1::Controller::reachable).map(|it| it.times_deposed).sum();
    let changes = cluster.recent_leaders.max(deposed);
    let (cause, remedy) = if deposed >= DEPOSED {
        (
            format!("{deposed} times its heartbeats came too late"),
            "give the controllers more CPU time, faster disks or a steadier network, or raise `[raft] \
            heartbeat_interval`, `election_timeout_min` and `election_timeout_max` on all of them",
        )
    } else if changes >= LEADERS {
        (
            "leaders restarted or handed over".to_owned(),
            "`asterctl events` lists the leaders, and their logs say why they ended; if they were too slow, raise \
            `[raft] heartbeat_interval`, `election_timeout_min` and `election_timeout_max`",
        )
    } else {
        return None;
    };
    let what = format!("the leader changed {changes} times in ten minutes: {cause}");
    Some(Symptom::new(Kind::FrequentElections, Object::Cluster, Harm::Risk, what).remedy(remedy))
}
