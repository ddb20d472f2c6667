//! Carries out the reconciler's rounds of test packets, on the thread for OpenFlow (ADR 59).

mod packets;
mod round;
mod switch;

use std::{collections::BTreeMap, sync::Arc};

use asterism_model::{HostId, NetworkState, path_bridge::NO_NETWORK};
use asterism_ovsdb::traffic::TrafficMeter;
use asterism_planner::{
    Event, LaneStatus,
    paths::{Counted, PathNews, Round},
};
use tokio::{runtime::Handle, sync::mpsc, task::JoinSet};

use self::{packets::Labels, switch::Switch};
use super::openflow::Bridges;

/// Dropping this ends all tasks and connections.
pub struct PathTester {
    thread: Handle,
    inbox: mpsc::Sender<Event>,
    labels: Labels,
    switches: BTreeMap<HostId, Switch>,
    tasks: JoinSet<()>,
}

impl PathTester {
    pub fn new(thread: Handle, inbox: mpsc::Sender<Event>) -> Self {
        Self { thread, inbox, labels: Labels::default(), switches: BTreeMap::new(), tasks: JoinSet::new() }
    }

    /// Starts a task for each host whose switch has run, if there is anything to measure.
    ///
    /// A task stays as long as its host. With a second one, the end of the old connection could be reported
    /// after the new call, and the host would never be measured again.
    pub fn follow(&mut self, state: &NetworkState, lanes: &[LaneStatus]) -> Bridges {
        while self.tasks.try_join_next().is_some() {}
        let is_wanted = state.measures_paths() && !state.networks().is_empty();
        self.switches.retain(|host, _| state.hosts().contains_key(host));
        let has_switch =
            |lane: &&LaneStatus| lane.picture.as_ref().is_some_and(|it| it.ovs_version.is_some());
        for lane in lanes.iter().filter(|_| is_wanted).filter(has_switch) {
            self.switches.entry(lane.host).or_insert_with(|| {
                let (switch, task) = Switch::new(lane.host, self.inbox.clone());
                self.tasks.spawn_on(task, &self.thread);
                switch
            });
        }
        self.switches
            .iter()
            .filter(|_| is_wanted)
            .map(|(host, it)| ((NO_NETWORK, *host), it.calls.clone()))
            .collect()
    }

    pub fn start(&mut self, round: Arc<Round>, mut meters: BTreeMap<HostId, TrafficMeter>) {
        meters.retain(|host, _| round.traffic_of.contains(host));
        // The first question starts a meter.
        meters.values().for_each(|meter| drop(meter.read()));
        let (switches, labels, inbox) = (self.switches.clone(), self.labels.clone(), self.inbox.clone());
        let task = async move {
            let arrived = round::run(&round, &switches, &labels).await;
            let level = |(host, meter): (&HostId, &TrafficMeter)| {
                let troubled = round.troubled.iter().filter(|end| end.host == *host).map(|end| end.address);
                Some((*host, meter.level(&Vec::from_iter(troubled))?))
            };
            let traffic = meters.iter().filter_map(level).collect();
            // The receiving loop may have ended already.
            let _ = inbox
                .send(Event::Paths(PathNews::Counted(Counted { began: round.began, arrived, traffic })))
                .await;
        };
        self.tasks.spawn_on(task, &self.thread);
    }
}
