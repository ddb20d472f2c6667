//! Brings every host to its target, and the topology to the plan.
//!
//! The reconciler does no I/O: events and the time go in, actions and a deadline come out. One instance
//! serves one leadership. It is created when the leader's epoch is applied, and dropped when the leader is
//! replaced. It runs unchanged in the daemon, in simulations, and when a recorded leadership is replayed.
//!
//! Each host has a lane with at most one transaction in progress. Lanes depend on each other in two places
//! only: [`crate::loop_guard`] withholds ports that might close a loop, and the plan uses the evidence of all
//! hosts.
//!
//! [`Reconciler`] passes each event to its parts. Each part owns its state, and gets the other parts that it
//! needs as arguments.

mod answers;
mod base;
mod bonds;
mod cleanup;
mod compare;
mod flush;
mod hosts;
mod ipsec;
mod loops;
mod observers;
mod overload;
mod planning;
mod pools;
mod readdressing;
mod status;

use std::sync::Arc;

use asterism_model::{ClusterId, Fence, HostId, NetworkState, ObservedHost, Outcome};

use self::{
    base::{Context, Leadership, Outbox, Report},
    bonds::Steering,
    cleanup::{Releases, Removal},
    hosts::{
        HostAccess, Lane, Lanes, Stale, await_inheritance, find_duplicate, forget_duplicates, mark,
        test_duplicate,
    },
    ipsec::Ipsec,
    loops::Withholding,
    observers::{Seen, Task},
    planning::Planning,
    pools::Pools,
};
use crate::{Settings, Tick};

pub use base::{Action, ClaimOutcome, Event, ProposalOutcome};
pub use hosts::{Phase, Postponed};
pub use status::LaneStatus;

/// The state machine; see the module's documentation.
pub struct Reconciler {
    context: Context,
    lanes: Lanes,
    withholding: Withholding,
    steering: Steering,
    ipsec: Ipsec,
    pools: Pools,
    releases: Releases,
    planning: Planning,
    outbox: Outbox,
    tasks: Vec<Box<dyn Task>>,
}

impl Reconciler {
    /// Starts a leadership. `epoch` is applied in `state`, and was claimed by this controller.
    pub fn new(
        settings: Settings,
        cluster: ClusterId,
        epoch: u64,
        state: Arc<NetworkState>,
        now: Tick,
    ) -> Self {
        let mut reconciler = Self {
            context: Context::new(settings, Leadership { cluster, epoch }, now),
            lanes: Lanes::default(),
            withholding: Withholding::default(),
            steering: Steering::default(),
            ipsec: Ipsec::default(),
            pools: Pools::default(),
            releases: Releases::default(),
            planning: Planning::default(),
            outbox: Outbox::default(),
            tasks: observers::tasks(),
        };
        reconciler.handle(Event::State(state), now);
        reconciler
    }

    /// Processes an event.
    pub fn handle(&mut self, event: Event, now: Tick) {
        if self.outbox.is_closed() {
            return;
        }
        match event {
            Event::State(state) => self.take_state(state, now),
            Event::Picture { host, picture } => {
                let blocked = find_duplicate(&self.context, &mut self.lanes, host, &picture);
                if let Some(twin) = blocked.filter(|twin| *twin != host) {
                    self.take_picture(twin, Arc::clone(&picture), now);
                }
                self.take_picture(host, picture, now);
                if blocked.is_some() {
                    self.planning.schedule(now);
                }
            }
            Event::SessionLost { host, why } => self.lose_session(host, why, now),
            Event::Claimed { host, fence, outcome } => self.take_claim(host, fence, outcome, now),
            Event::Transacted { host, fence, outcome } => self.take_outcome(host, fence, outcome, now),
            Event::PoolPicture { pool, inventory, picture } => {
                self.pools.take_picture(pool, inventory, picture, now)
            }
            Event::PoolLost { pool, why } => {
                self.pools.lose_session(&self.context, &mut self.outbox, pool, why, now)
            }
            Event::PoolRefusesAccount { pool } => self.pools.take_refusal(pool),
            Event::PoolCalled { pool, ticket, outcome } => {
                self.pools.take_call(&self.context, pool, ticket, outcome, now)
            }
            Event::Proposed { operation, outcome } => self.take_proposal(&operation, outcome, now),
            Event::Wake => {}
            Event::Deposed => self.outbox.close(),
        }
        if self.outbox.is_closed() {
            return;
        }
        self.expire(now);
        for task in &mut self.tasks {
            task.step(&self.context, &mut self.lanes, &mut self.outbox, now);
        }
        if !self.context.is_held() {
            self.step(now);
        }
        self.planning.step(&self.context, &mut self.outbox, &mut self.lanes, now);
    }

    /// The next action, in order.
    pub fn poll_action(&mut self) -> Option<Action> {
        self.outbox.pop()
    }

    /// When to send [`Event::Wake`], and the reason.
    pub fn poll_deadline(&self) -> Option<(Tick, &'static str)> {
        if self.outbox.is_closed() {
            return None;
        }
        let lanes = self.lanes.iter().filter(|(host, lane)| self.expires(**host, lane));
        let lanes = lanes.filter_map(|(_, lane)| lane.phase().deadline());
        let plan = self.planning.deadline().filter(|_| !self.outbox.proposals.awaits_topology());
        let removals =
            Removal { state: &self.context.state, lanes: &self.lanes, pools: &self.pools }.deadlines();
        let changes = removals
            .filter(|(host, ..)| !self.outbox.proposals.has_report(*host, Report::End))
            .map(|(_, at, reason)| (at, reason))
            .chain(self.releases.deadlines())
            .chain(self.steering.deadline())
            .chain(self.ipsec.repairs.deadline())
            .chain(self.ipsec.rotation.deadline());
        lanes
            .chain(plan)
            .chain(changes.filter(|_| !self.context.is_held()))
            .chain(self.outbox.proposals.deadlines())
            .chain(self.pools.iter().flat_map(|(_, lane)| lane.deadlines()))
            .chain(self.lanes.values().filter_map(|lane| lane.recall().deadline()))
            .chain(self.lanes.values().filter_map(|lane| lane.suspects().deadline()))
            .chain(self.tasks.iter().filter_map(|task| task.deadline(&self.lanes)))
            .min()
    }

    /// Changes hosts and pools, and reports what has left them.
    fn step(&mut self, now: Tick) {
        self.ipsec.repairs.step(&mut self.lanes, now);
        self.steering.step(&self.context, &mut self.lanes, now);
        self.step_lanes(now);
        if self.ipsec.rotation.step(&mut self.lanes, &self.ipsec.repairs, now) {
            self.step_lanes(now);
        }
        let Self { context, lanes, pools, releases, outbox, .. } = self;
        pools.step(context, outbox, lanes, now);
        for host in (Removal { state: &context.state, lanes, pools }).due(now) {
            outbox.propose_end(context, host, now);
        }
        releases.step(context, outbox, lanes, pools, now);
    }

    fn take_state(&mut self, state: Arc<NetworkState>, now: Tick) {
        if state.epoch() != self.context.leadership.epoch {
            let reason = format!("epoch {} was claimed by another controller", state.epoch());
            return self.outbox.step_down(reason);
        }
        let before = Arc::clone(&self.context.state);
        self.planning.follow_state(&before, &state, now);
        self.outbox.proposals.see_state(state.revision());
        let affected = self.context.update(state);
        self.match_lanes(now);
        let Self { context, lanes, withholding, steering, pools, outbox, .. } = self;
        withholding.follow_addresses(lanes, &before, &context.state);
        pools.match_state(context, outbox, now);
        pools.follow_trust(context, outbox, &before, now);
        let Some(affected) = affected else { return };
        self.tasks.iter_mut().for_each(|task| task.follow_state(context, &before, now));
        steering.reconsider_turns(now);
        for (host, scope) in affected {
            if lanes.answers(host) {
                steering.reconsider(context, host, &scope, now);
            }
            lanes.invalidate(Stale::Networks(host, scope));
        }
        pools.invalidate();
        let has_new_keys = before.tunnel_secret() != context.state.tunnel_secret();
        for host in lanes.hosts() {
            if has_new_keys {
                lanes.invalidate(Stale::Carriers(host));
            }
            outbox.report_abilities(context, lanes, host, now);
        }
    }

    /// Creates a lane for each host, and removes the others.
    fn match_lanes(&mut self, now: Tick) {
        let state = Arc::clone(&self.context.state);
        for host in self.lanes.hosts().into_iter().filter(|host| !state.hosts().contains_key(host)) {
            self.forget_twins(host, now);
            self.lanes.remove(host);
            self.outbox.proposals.drop_reports(host);
            self.withholding.forget(&mut self.lanes, host);
            self.outbox.push(Action::Disconnect { host });
        }
        for host in state.hosts().values() {
            let access = HostAccess::of(host, &state);
            if let Some(lane) = self.lanes.get_mut(host.id) {
                if !lane.follow_record(host, access) {
                    continue;
                }
                self.forget_twins(host.id, now);
                self.reconnect(host.id, "its address or certificate changed", now);
            } else {
                self.lanes.insert(host.id, Lane::new(access.clone(), now));
                self.outbox.push(Action::Connect { host: host.id, endpoint: access.endpoint });
            }
        }
    }

    fn forget_twins(&mut self, host: HostId, now: Tick) {
        for twin in forget_duplicates(&mut self.lanes, host) {
            self.reconnect(twin, "the host with the same Open vSwitch has changed", now);
        }
    }

    fn reconnect(&mut self, host: HostId, why: &str, now: Tick) {
        self.outbox.push(Action::Disconnect { host });
        self.lose_session(host, why.into(), now);
        let Some(lane) = self.lanes.get_mut(host) else { return };
        self.outbox.push(Action::Connect { host, endpoint: lane.reconnect() });
    }

    fn take_picture(&mut self, host: HostId, picture: Arc<ObservedHost>, now: Tick) {
        let Self { context, lanes, .. } = self;
        let picture = mark(context, lanes, host, picture, now);
        let Some(lane) = lanes.get_mut(host) else { return };
        let (before, has_connected) = (lane.picture().cloned(), !lane.evidence().answers());
        let has_new_evidence = lane.observe(picture, context.leadership, now);
        if let Some(picture) = lane.picture() {
            context.losses.observe(&context.state, context.leadership, host, picture);
        }
        let seen = Seen { host, before: before.as_deref(), has_connected, has_new_evidence, now };
        self.notify(|observer, context, lanes| observer.observe(context, lanes, seen));
        self.follow(host, now);
    }

    fn lose_session(&mut self, host: HostId, why: String, now: Tick) {
        let Some(lane) = self.lanes.get_mut(host) else { return };
        if lane.lose_session(why, now) {
            self.notify(|observer, context, lanes| observer.lose_host(context, lanes, host, now));
            self.lanes.invalidate(Stale::KeptFor(host));
        }
    }

    fn take_claim(&mut self, host: HostId, fence: Fence, outcome: ClaimOutcome, now: Tick) {
        let Some(lane) = self.lanes.get_mut(host) else { return };
        let before = lane.evidence().blocked.clone();
        match lane.take_claim(fence, outcome, &self.context.settings, now) {
            Ok(()) => {
                if lane.evidence().blocked != before {
                    self.planning.schedule(now);
                }
                self.follow(host, now);
            }
            Err(later) => {
                let label = self.context.state.host_label(host);
                self.outbox.step_down(format!("host {label} was claimed for epoch {}", later.epoch));
            }
        }
    }

    fn take_outcome(&mut self, host: HostId, fence: Fence, outcome: Outcome, now: Tick) {
        let Some(lane) = self.lanes.get_mut(host) else { return };
        lane.take_outcome(fence, outcome, self.context.leadership, &self.context.settings, now);
        self.follow(host, now);
    }

    /// Updates everything that depends on a host after an event from it.
    fn follow(&mut self, host: HostId, now: Tick) {
        test_duplicate(&self.context.state, &mut self.lanes, host, now);
        if let Some(lane) = self.lanes.get_mut(host) {
            await_inheritance(&self.context, lane, now);
        }
        self.withholding.learn(&mut self.lanes, host, &self.context.state);
        self.lanes.invalidate(Stale::KeptFor(host));
    }

    /// Ends everything that has waited too long.
    fn expire(&mut self, now: Tick) {
        let due: Vec<HostId> = self
            .lanes
            .iter()
            .filter(|(host, lane)| self.expires(**host, lane))
            .filter(|(_, lane)| lane.phase().deadline().is_some_and(|(at, _)| at <= now))
            .map(|(host, _)| *host)
            .collect();
        for host in due {
            self.expire_lane(host, now);
        }
        let overdue = self.lanes.iter().filter_map(|(host, lane)| {
            Some((*host, lane.recall().overdue(now).or_else(|| lane.suspects().overdue(now))?))
        });
        for (host, picture) in overdue.collect::<Vec<_>>() {
            self.take_picture(host, picture, now);
        }
        self.expire_proposals(now);
        self.pools.expire(&self.context.settings, now);
    }

    /// Whether the end of the lane's phase has an effect. While nothing may be written there are no claims,
    /// only the question whether we still lead.
    fn expires(&self, host: HostId, lane: &Lane) -> bool {
        let is_unclaimed = matches!(lane.phase(), Phase::Unclaimed { .. });
        !(self.context.is_held() && is_unclaimed) || self.context.losses.is_doubtful(host)
    }

    fn expire_lane(&mut self, host: HostId, now: Tick) {
        let Some(lane) = self.lanes.get_mut(host) else { return };
        match *lane.phase() {
            Phase::Unclaimed { .. } if lane.wants_confirmation() || self.context.losses.is_doubtful(host) => {
                // Until the answer arrives, which has its own deadline.
                lane.retry_claim(now + self.context.settings.answer * 2);
                self.outbox.proposals.wait_for_answer(host);
            }
            Phase::Unclaimed { .. } => {
                let Some(root) = lane.picture().map(|picture| picture.root) else { return };
                let deadline = now + self.context.settings.answer;
                let fence = lane.claim(self.context.leadership, self.context.state.revision(), deadline);
                self.outbox.push(Action::Claim { host, root, fence, state: self.context.version });
            }
            Phase::Claiming { .. } | Phase::InFlight { .. } | Phase::Looking { .. } => {
                if let Some((_, what)) = lane.phase().deadline() {
                    lane.report_overdue(what);
                }
                lane.unclaim(now);
            }
            Phase::BackingOff { fence, .. } => lane.resume(fence),
            Phase::Disconnected | Phase::Blocked { .. } | Phase::Ready { .. } => {}
        }
    }
}
