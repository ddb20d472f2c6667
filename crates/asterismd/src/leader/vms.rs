//! Keeps and logs the VM events of one leadership. `history` copies them to the state.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use asterism_api::v1;
use asterism_model::{NetworkState, ObservedPool, PoolId, Shared};
use asterism_planner::{
    Tick,
    vms::{Directory, DuplicateMac, VmChange, VmEvent, VmTracker},
};
use tokio::sync::Notify;
use tracing::{info, warn};

use super::{LeadingView, lanes::Lanes};
use crate::base::clock::Clock;

/// The number of events that are kept.
const MAX_EVENTS: usize = 1000;

/// What the leader has concluded from the history of VM ports.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VmHistory {
    /// Oldest first.
    pub events: Shared<VecDeque<Arc<NamedVmEvent>>>,
    pub duplicates: Vec<DuplicateMac>,
    /// The last picture of each pool. An alarm about a dead master still needs the names of its VMs.
    pub last_pools: BTreeMap<PoolId, Arc<ObservedPool>>,
}

/// An event with the names of its time, since its network, host or VM may be removed later.
#[derive(Debug, PartialEq, Eq)]
pub struct NamedVmEvent {
    pub sequence: u64,
    at_ms: u64,
    kind: &'static str,
    fields: BTreeMap<String, String>,
    text: String,
}

#[derive(Default)]
pub(super) struct VmRecorder {
    tracker: VmTracker,
    new_counts: Arc<Notify>,
    last_pools: BTreeMap<PoolId, Arc<ObservedPool>>,
    events: Shared<VecDeque<Arc<NamedVmEvent>>>,
}

impl VmRecorder {
    /// Also marks the waiting ports in the view's lanes.
    pub(super) fn update(
        &mut self,
        state: &NetworkState,
        view: &mut LeadingView,
        hosts: &Lanes,
        clock: &Clock,
    ) -> VmHistory {
        self.tracker.count(|host, port| hosts.sent_frames(host)?.of(port));
        let changes = self.tracker.update(state, &view.lanes, clock.tick());
        self.tracker.mark(&mut view.lanes);
        let mut questions = self.tracker.questions();
        for (host, frames) in view.lanes.iter().filter_map(|it| Some((it.host, hosts.sent_frames(it.host)?)))
        {
            frames.ask(questions.remove(&host).unwrap_or_default(), &self.new_counts);
        }
        let directory = LazyCell::new(|| view.vm_directory());
        for change in changes {
            let name = directory.name(&change.vm).unwrap_or_default();
            let sequence = self.events.back().map_or(0, |last| last.sequence) + 1;
            let Some(event) = NamedVmEvent::of(state, &change, name, sequence, clock.wall().0) else {
                continue;
            };
            if matches!(change.change, VmChange::DuplicateMac { .. }) {
                warn!(what = event.text, "duplicate MAC address");
            } else {
                info!(kind = event.kind, what = event.text, "VM event");
            }
            if self.events.len() == MAX_EVENTS {
                self.events.pop_front();
            }
            self.events.push_back(Arc::new(event));
        }
        self.last_pools.retain(|pool, _| view.pools.contains_key(pool));
        self.last_pools.extend(view.pools.iter().filter_map(|(pool, it)| Some((*pool, it.picture.clone()?))));
        VmHistory {
            events: self.events.clone(),
            duplicates: self.tracker.duplicates(),
            last_pools: self.last_pools.clone(),
        }
    }

    /// Waits until a counter has changed. Cancel safe.
    pub(super) async fn news(&self) {
        self.new_counts.notified().await;
    }

    pub(super) fn deadline(&self) -> Option<Tick> {
        self.tracker.deadline()
    }
}

impl NamedVmEvent {
    /// `None` on the remaining bridge of a deleted network.
    fn of(state: &NetworkState, event: &VmEvent, name: &str, sequence: u64, at_ms: u64) -> Option<Self> {
        let VmEvent { port, vm, mac, .. } = event;
        let (network, host) =
            (state.networks().get(&event.network)?.name.as_str(), state.host_label(event.host));
        let fields =
            [("network", network), ("host", &host), ("port", port), ("vm", vm), ("name", name), ("mac", mac)];
        let mut fields: BTreeMap<String, String> =
            fields.map(|(key, value)| (key.into(), value.into())).into();
        let mut field = |key: &str, host| fields.entry(key.into()).or_insert(state.host_label(host)).clone();
        let label = [name, vm].into_iter().find(|label| !label.is_empty()).unwrap_or(port);
        let (kind, what) = match event.change {
            VmChange::Appeared => ("vm_appeared", format!("VM {label} appeared on {host}")),
            VmChange::Moved { from } => {
                ("vm_moved", format!("VM {label} moved from {} to {host}", field("from", from)))
            }
            VmChange::Disappeared => ("vm_disappeared", format!("VM {label} disappeared from {host}")),
            VmChange::DuplicateMac { other } => {
                let other = field("other_host", other);
                (
                    "duplicate_mac",
                    format!("MAC address {mac} of VM {label} on {host} is also in use on {other}"),
                )
            }
            VmChange::DuplicateMacResolved => {
                ("duplicate_mac_resolved", format!("MAC address {mac} is no longer duplicate"))
            }
        };
        Some(Self { sequence, at_ms, kind, fields, text: format!("network {network}: {what}") })
    }

    /// Adds the VM's name if its pool reported it only after the event.
    pub fn to_proto(&self, directory: &Directory<'_>) -> v1::Event {
        let (mut fields, mut text, vm) = (self.fields.clone(), self.text.clone(), &self.fields["vm"]);
        if let Some(name) = directory.name(vm).filter(|_| fields["name"].is_empty()) {
            text = text.replacen(vm, name, 1);
            fields.insert("name".into(), name.into());
        }
        v1::Event { sequence: self.sequence, at_ms: self.at_ms, kind: self.kind.into(), fields, text }
    }
}
