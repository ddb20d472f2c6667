//! A model of the leader loop of `asterismd`: claims an epoch, passes events to the real reconciler and
//! executes its actions. The loop may learn late that it was deposed.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{Command, Effect, HostId, NetworkState, Operation, PoolId, Reply, Stamp};
use asterism_planner::{
    Action, Event, ProposalOutcome, Reconciler, Tick, diff, target,
    timing::{HealthTimeouts, Settings},
    verify::View,
};

use super::{
    Breakage, Time,
    consensus::{Answer, Proposer},
    controller::Message,
    session::Work,
    world::World,
};

/// Pause before another try to lead, as in the product.
const RETRY: Duration = Duration::from_millis(200);

/// Some fixed seeds, and a third of the fresh ones. The seeds of older regression tests keep their course.
pub fn has_batches(seed: u64) -> bool {
    (2500..3000).contains(&seed) || seed > 1_798_800_000_000_000 && seed.is_multiple_of(3)
}

/// The leader's loop of a controller.
pub enum LeaderState {
    Idle,
    Claiming,
    Leading(Box<Leading>),
    /// Waiting before the next attempt.
    Resting,
}

/// One leadership.
pub struct Leading {
    /// Counts leaderships over all controllers.
    pub generation: u64,
    pub epoch: u64,
    pub reconciler: Reconciler,
    /// Sessions by host.
    pub sessions: BTreeMap<HostId, u64>,
    /// Sessions by pool.
    pub pools: BTreeMap<PoolId, u64>,
    is_state_due: bool,
    is_in_batch: bool,
    wake_at: Option<Time>,
}

impl World {
    /// Starts the leader loop after an election.
    pub fn start_leading(&mut self, controller: usize) {
        let it = &mut self.controllers[controller];
        match it.leader_state {
            LeaderState::Idle | LeaderState::Resting if it.leads.is_some() => {}
            LeaderState::Idle | LeaderState::Resting | LeaderState::Claiming | LeaderState::Leading(_) => {
                return;
            }
        }
        it.leader_state = LeaderState::Claiming;
        let (node, incarnation) = (it.node, it.incarnation);
        if self.broken == Some(Breakage::OldEpoch) && self.consensus.state().epoch() > 0 {
            let epoch = self.consensus.state().epoch();
            return self.lead(controller, epoch);
        }
        let command = self.command_of(controller, Operation::ClaimEpoch { node });
        self.propose(controller, command, Proposer::Claim { controller, incarnation });
    }

    pub(crate) fn command_of(&self, controller: usize, operation: Operation) -> Command {
        Command { request: None, caller: None, at: self.wall_clock(controller), operation }
    }

    pub fn take_claim(&mut self, controller: usize, answer: Answer) {
        match answer {
            Answer::Committed(Reply::Applied { effect: Effect::Epoch(epoch), .. }) => {
                self.lead(controller, epoch)
            }
            Answer::Committed(_) | Answer::NotLeader(_) | Answer::Unknown(_) => self.rest(controller),
        }
    }

    fn rest(&mut self, controller: usize) {
        let it = &mut self.controllers[controller];
        it.leader_state = LeaderState::Resting;
        let incarnation = it.incarnation;
        self.send(RETRY, controller, incarnation, Message::StartLeading);
    }

    fn lead(&mut self, controller: usize, epoch: u64) {
        let state = self.controllers[controller].state.clone();
        let Some(cluster) = state.cluster().map(|cluster| cluster.id) else { return self.rest(controller) };
        self.last_generation += 1;
        let generation = self.last_generation;
        self.trace.note(self.now, format_args!("c{} leads epoch {epoch}", controller + 1));
        self.tally.count("leaderships");
        let verdict = self.oracles.epochs.leads(controller, epoch);
        self.judge("epochs", verdict);
        let reconciler = Reconciler::new(Settings::default(), cluster, epoch, state, self.tick());
        self.oracles.orders.begins(generation, cluster, epoch);
        self.controllers[controller].leader_state = LeaderState::Leading(Box::new(Leading {
            generation,
            epoch,
            reconciler,
            sessions: BTreeMap::new(),
            pools: BTreeMap::new(),
            is_state_due: false,
            is_in_batch: false,
            wake_at: None,
        }));
        self.carry_out(controller);
    }

    pub fn leading(&mut self, controller: usize, generation: u64) -> Option<&mut Leading> {
        match &mut self.controllers[controller].leader_state {
            LeaderState::Leading(leading) if leading.generation == generation => Some(leading),
            LeaderState::Idle | LeaderState::Claiming | LeaderState::Leading(_) | LeaderState::Resting => {
                None
            }
        }
    }

    /// The leadership of the latest epoch, with its controller.
    pub fn current_leader(&self) -> Option<(usize, &Leading)> {
        let controller = self.consensus.leader?;
        let LeaderState::Leading(leading) = &self.controllers[controller].leader_state else { return None };
        (leading.epoch == self.consensus.state().epoch()).then_some((controller, leading))
    }

    /// Passes what the current leader knows to `read`. `None` without a leader.
    pub fn with_view<T>(&self, read: impl FnOnce(&NetworkState, View<'_>) -> T) -> Option<T> {
        let (controller, Leading { reconciler, .. }) = self.current_leader()?;
        let view = View {
            evidence: &reconciler.evidence(),
            timeouts: &HealthTimeouts::default(),
            now: self.tick(),
            lanes: &reconciler.lanes(),
            findings: reconciler.findings(),
        };
        Some(read(&self.controllers[controller].state, view))
    }

    pub fn tick(&self) -> Tick {
        self.now.tick()
    }

    /// Passes an event to the reconciler and executes the resulting actions.
    pub fn notify(&mut self, controller: usize, generation: u64, event: Event) {
        let now = self.tick();
        self.oracles.orders.on_event(generation, &event);
        let is_collected = self.has_batches && !matches!(event, Event::Wake);
        let Some(leading) = self.leading(controller, generation) else { return };
        let begins_batch = !std::mem::replace(&mut leading.is_in_batch, is_collected) && is_collected;
        if begins_batch {
            leading.reconciler.handle(Event::Batch { lag: Duration::ZERO }, now);
        }
        leading.reconciler.handle(event, now);
        self.tally.count("events handled");
        if begins_batch {
            let (delay, incarnation) =
                (self.rng.consensus.micros(10, 10_000), self.controllers[controller].incarnation);
            self.send(delay, controller, incarnation, Message::Notify { generation, event: Event::Wake });
        } else if !is_collected {
            self.carry_out(controller);
        }
    }

    /// Schedules a state update for the controller's leader loop, if it leads.
    pub fn show_state_soon(&mut self, controller: usize) {
        let it = &mut self.controllers[controller];
        let incarnation = it.incarnation;
        let LeaderState::Leading(leading) = &mut it.leader_state else { return };
        if std::mem::replace(&mut leading.is_state_due, true) {
            return;
        }
        let generation = leading.generation;
        let delay = self.rng.consensus.micros(10, 500);
        self.send(delay, controller, incarnation, Message::ShowState { generation });
    }

    pub fn show_state(&mut self, controller: usize, generation: u64) {
        let state = self.controllers[controller].state.clone();
        let Some(leading) = self.leading(controller, generation) else { return };
        leading.is_state_due = false;
        self.notify(controller, generation, Event::State(state));
    }

    pub fn wake(&mut self, controller: usize, generation: u64) {
        let now = self.now;
        let Some(leading) = self.leading(controller, generation) else { return };
        if leading.wake_at.is_some_and(|at| at <= now) {
            leading.wake_at = None;
            self.notify(controller, generation, Event::Wake);
        }
    }

    pub fn take_proposal(
        &mut self,
        controller: usize,
        generation: u64,
        operation: Operation,
        answer: Answer,
    ) {
        let outcome = match answer {
            Answer::Committed(Reply::Applied { .. }) => ProposalOutcome::Applied,
            Answer::Committed(Reply::Refused(refusal)) => ProposalOutcome::Refused(refusal),
            Answer::NotLeader(_) => ProposalOutcome::Unknown("not the leader".into()),
            Answer::Unknown(why) => ProposalOutcome::Unknown(why.into()),
        };
        self.notify(controller, generation, Event::Proposed { operation, outcome });
    }

    /// Executes the reconciler's actions.
    fn carry_out(&mut self, controller: usize) {
        loop {
            let LeaderState::Leading(leading) = &mut self.controllers[controller].leader_state else {
                return;
            };
            let (generation, epoch) = (leading.generation, leading.epoch);
            let Some(action) = leading.reconciler.poll_action() else { break };
            let action = self.apply_breakage(controller, epoch, action);
            let verdict = self.oracles.orders.acts(generation, &action, self.now);
            self.judge("orders", verdict);
            match action {
                Action::Connect { host, endpoint } => {
                    self.open_session(controller, generation, host, &endpoint)
                }
                Action::Disconnect { host } => self.disconnect(controller, generation, host),
                Action::Claim { host, root, fence, state } => {
                    self.order(controller, host, Work::Claim { root, stamp: Stamp { fence, state } });
                }
                Action::Transact { host, stored, fence, state, diff, picture: _ } => {
                    let stamp = Stamp { fence, state };
                    self.order(controller, host, Work::Transact { stored, stamp, diff: diff.into() });
                }
                Action::ConnectPool { pool } => self.open_pool_session(controller, generation, pool),
                Action::DisconnectPool { pool } => self.close_pool_session(controller, pool),
                Action::CallPool { pool, ticket, call } => self.call_pool(controller, pool, ticket, call),
                Action::TestPaths(round) => self.test_paths(controller, generation, &round),
                Action::Propose(operation) => {
                    let incarnation = self.controllers[controller].incarnation;
                    let command = self.command_of(controller, operation.clone());
                    let proposer = Proposer::Reconciler { controller, incarnation, generation, operation };
                    self.propose(controller, command, proposer);
                }
                Action::StepDown { reason } => {
                    self.trace.note(self.now, format_args!("c{} steps down: {reason}", controller + 1));
                    self.tally.count("steps down");
                    self.end_leadership(controller);
                    return self.rest(controller);
                }
            }
        }
        self.set_timer(controller);
    }

    fn set_timer(&mut self, controller: usize) {
        let now = self.now;
        let it = &mut self.controllers[controller];
        let incarnation = it.incarnation;
        let LeaderState::Leading(leading) = &mut it.leader_state else { return };
        let Some((at, _)) = leading.reconciler.poll_deadline() else { return };
        // A loop needs some time for a round.
        let at = Time::of(at).max(now + Duration::from_micros(100));
        if leading.wake_at.is_some_and(|known| known <= at) || self.broken == Some(Breakage::LostWakeUps) {
            return;
        }
        leading.wake_at = Some(at);
        let generation = leading.generation;
        self.send(at.since(now), controller, incarnation, Message::Wake { generation });
    }

    /// Notifies the leader loop that it was deposed.
    pub fn stop_leading(&mut self, controller: usize, generation: u64) {
        let now = self.tick();
        let Some(leading) = self.leading(controller, generation) else { return };
        // The daemon drops a batch that it is still collecting, so that batch has no actions.
        while leading.is_in_batch && leading.reconciler.poll_action().is_some() {}
        leading.reconciler.handle(Event::Deposed, now);
        let is_silent =
            leading.reconciler.poll_action().is_none() && leading.reconciler.poll_deadline().is_none();
        let verdict = if is_silent { Ok(()) } else { Err("a deposed reconciler keeps running".into()) };
        self.judge("orders", verdict);
        self.end_leadership(controller);
        self.rest(controller);
    }

    /// Closes the leadership's sessions. Requests already sent stay in flight.
    pub fn end_leadership(&mut self, controller: usize) {
        let leader_state =
            std::mem::replace(&mut self.controllers[controller].leader_state, LeaderState::Idle);
        if let LeaderState::Leading(leading) = leader_state {
            for session in leading.sessions.into_values() {
                self.close_session(session);
            }
            for session in leading.pools.into_values() {
                self.pool_sessions.remove(&session);
            }
        }
    }

    /// Applies deliberate bugs of the leader loop.
    fn apply_breakage(&mut self, controller: usize, epoch: u64, action: Action) -> Action {
        match (self.broken, action) {
            (
                Some(Breakage::ForgedFence),
                Action::Transact { host, stored, mut fence, state, diff, picture },
            ) => {
                fence.epoch += 1;
                Action::Transact { host, stored, fence, state, diff, picture }
            }
            (Some(Breakage::ForgedFence), Action::Claim { host, root, mut fence, state }) => {
                fence.epoch += 1;
                Action::Claim { host, root, fence, state }
            }
            (
                Some(Breakage::RingsIgnored),
                Action::Transact { host, stored, fence, state, diff: given, picture },
            ) => {
                let led = &self.controllers[controller].state;
                let all = if led.epoch() == epoch { diff(&target(led, host), &picture).diff } else { *given };
                Action::Transact { host, stored, fence, state, diff: Box::new(all), picture }
            }
            (_, action) => action,
        }
    }
}
