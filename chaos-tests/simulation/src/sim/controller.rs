//! A simulated controller: its state, its process lifecycle and its messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_model::{
    NetworkState, NodeId, Operation, Timestamp,
    stored::{decode_command, decode_state, digest, encode_command, encode_state},
};
use asterism_planner::Event;

use super::{
    Breakage, Time,
    clocks::Timekeeping,
    consensus::Answer,
    leader_state::LeaderState,
    world::{SimEvent, World},
};

/// One controller.
pub struct Controller {
    pub node: NodeId,
    /// Faults that keep the process killed.
    pub killed: BTreeSet<usize>,
    /// Faults that keep the process paused.
    pub paused: BTreeSet<usize>,
    /// Faults that make it slow to apply.
    pub slowed: BTreeSet<usize>,
    /// By how much its clock is off, by fault.
    pub skews: BTreeMap<usize, i64>,
    pub timekeeping: Timekeeping,
    /// Counts process starts. Messages for an earlier incarnation are dropped.
    pub incarnation: u64,
    /// The term that it believes to lead.
    pub leads: Option<u64>,
    pub knows_term: u64,
    /// When it last reached a majority.
    pub majority_at: Time,
    /// How many entries it has applied.
    pub applied: usize,
    pub state: Arc<NetworkState>,
    snapshot: (usize, Vec<u8>),
    pub leader_state: LeaderState,
    /// Proposals to answer when their entry is applied here.
    pub waiting: BTreeMap<usize, u64>,
    is_apply_due: bool,
    /// What arrived while it was paused.
    deferred: Vec<Message>,
}

/// A message to a controller's process.
#[derive(Debug, Clone)]
pub enum Message {
    Apply,
    /// It was elected.
    StartLeading,
    /// Another controller knows a later term.
    Deposed {
        term: u64,
    },
    /// The leader loop learns that it was deposed.
    StopLeading {
        generation: u64,
    },
    ClaimAnswered(Answer),
    ProposalAnswered {
        generation: u64,
        operation: Operation,
        answer: Answer,
    },
    /// The loop looks at the state.
    ShowState {
        generation: u64,
    },
    /// An event of a host or a pool.
    Notify {
        generation: u64,
        event: Event,
    },
    Wake {
        generation: u64,
    },
}

impl Controller {
    pub fn new(node: NodeId) -> Self {
        let state = Arc::new(NetworkState::default());
        Self {
            node,
            killed: BTreeSet::new(),
            paused: BTreeSet::new(),
            slowed: BTreeSet::new(),
            skews: BTreeMap::new(),
            timekeeping: Timekeeping::default(),
            incarnation: 1,
            leads: None,
            knows_term: 0,
            majority_at: Time::default(),
            applied: 0,
            snapshot: (0, encode_state(&state)),
            state,
            leader_state: LeaderState::Idle,
            waiting: BTreeMap::new(),
            is_apply_due: false,
            deferred: Vec::new(),
        }
    }

    pub fn is_alive(&self) -> bool {
        self.killed.is_empty()
    }

    pub fn is_running(&self) -> bool {
        self.is_alive() && self.paused.is_empty()
    }

    pub fn clock_skew_ms(&self) -> i64 {
        self.skews.values().sum()
    }
}

impl World {
    /// Sends something to a controller's process.
    pub fn send(&mut self, delay: Duration, controller: usize, incarnation: u64, message: Message) {
        self.later(delay, SimEvent::Message { controller, incarnation, message });
    }

    pub fn deliver(&mut self, controller: usize, incarnation: u64, message: Message) {
        let it = &mut self.controllers[controller];
        if it.incarnation != incarnation || !it.is_alive() {
            return;
        }
        if !it.is_running() {
            it.deferred.push(message);
            return;
        }
        match message {
            Message::Apply => self.apply_some(controller),
            Message::StartLeading => self.start_leading(controller),
            Message::Deposed { term } => self.notice_deposition(controller, term),
            Message::StopLeading { generation } => self.stop_leading(controller, generation),
            Message::ClaimAnswered(answer) => self.take_claim(controller, answer),
            Message::ProposalAnswered { generation, operation, answer } => {
                self.take_proposal(controller, generation, operation, answer)
            }
            Message::ShowState { generation } => self.show_state(controller, generation),
            Message::Notify { generation, event } => self.notify(controller, generation, event),
            Message::Wake { generation } => self.wake(controller, generation),
        }
    }

    /// Schedules applying the missing entries that the controller can receive.
    pub fn apply_soon(&mut self, controller: usize) {
        let it = &self.controllers[controller];
        let lags = it.applied < self.consensus.entries.len() && !it.is_apply_due && it.is_alive();
        if !lags || !self.receives_log(controller) {
            return;
        }
        let delay = match (self.consensus.leader == Some(controller), it.slowed.is_empty()) {
            (_, false) => self.rng.consensus.millis(50, 3_000),
            (true, true) => self.rng.consensus.micros(50, 1_000),
            (false, true) => self.rng.consensus.micros(500, 20_000),
        };
        let it = &mut self.controllers[controller];
        it.is_apply_due = true;
        let incarnation = it.incarnation;
        self.send(delay, controller, incarnation, Message::Apply);
    }

    fn receives_log(&self, controller: usize) -> bool {
        self.consensus.leader.is_none_or(|leader| self.is_linked(leader, controller))
    }

    /// Applies a piece of the log.
    fn apply_some(&mut self, controller: usize) {
        self.controllers[controller].is_apply_due = false;
        if !self.receives_log(controller) {
            return;
        }
        let end = self.consensus.entries.len();
        let lag = end - self.controllers[controller].applied;
        if lag > 60 && self.rng.consensus.chance(50) {
            self.install_snapshot(controller);
        }
        let leads = self.consensus.leader == Some(controller);
        let piece = if leads { end } else { self.rng.consensus.index(12) + 1 };
        let upto = end.min(self.controllers[controller].applied + piece);
        while self.controllers[controller].applied < upto {
            self.apply_next(controller);
        }
        let it = &mut self.controllers[controller];
        if it.applied >= it.snapshot.0 + 50 {
            it.snapshot = (it.applied, encode_state(&it.state));
            self.tally.count("snapshots taken");
        }
        self.show_state_soon(controller);
        self.apply_soon(controller);
    }

    fn apply_next(&mut self, controller: usize) {
        let it = &mut self.controllers[controller];
        let place = it.applied;
        let entry = &self.consensus.entries[place];
        let mut command = entry.command.clone();
        let is_second = controller == 1;
        if self.broken == Some(Breakage::LocalApply) && is_second {
            command.at = Timestamp(command.at.0 + 1);
        }
        let is_skipped = self.broken == Some(Breakage::SkippedEntry) && is_second && place == 20;
        if !is_skipped {
            let reply = Arc::make_mut(&mut it.state).apply(&command);
            if reply != entry.reply {
                let why = format!(
                    "c{} answers entry {} with {reply:?}, another one with {:?}",
                    controller + 1,
                    place + 1,
                    entry.reply
                );
                self.judge("digests", Err(why));
                return;
            }
        }
        it.applied += 1;
        let (index, node) = (it.applied, it.node);
        let waits = it.waiting.remove(&index);
        let truth = &self.consensus.states[index];
        let verdict = self.oracles.digests.compare(node, index, &it.state, truth);
        if verdict.is_ok() {
            // Share equal states, so that the next comparison covers only new changes.
            it.state = Arc::clone(truth);
        }
        self.judge("digests", verdict);
        if let Some(id) = waits {
            let reply = self.consensus.entries[place].reply.clone();
            self.answer_proposal(id, reply);
        }
    }

    /// A controller that lags far behind gets the leader's snapshot.
    fn install_snapshot(&mut self, controller: usize) {
        let Some(leader) = self.consensus.leader else { return };
        let (index, bytes) = self.controllers[leader].snapshot.clone();
        if index <= self.controllers[controller].applied {
            return;
        }
        self.tally.count("snapshots installed");
        self.restore(controller, index, bytes);
    }

    /// Takes a state over from its stored form.
    fn restore(&mut self, controller: usize, index: usize, bytes: Vec<u8>) {
        let decoded = decode_state(&bytes).map_err(|error| format!("a snapshot can't be read: {error}"));
        let verdict = decoded.map(|state| {
            let it = &mut self.controllers[controller];
            it.state = Arc::new(state);
            it.applied = index;
            it.snapshot = (index, bytes);
        });
        self.judge("digests", verdict);
        let (ours, truth) =
            (digest(&self.controllers[controller].state), digest(&self.consensus.states[index]));
        let is_equal = if ours == truth {
            Ok(())
        } else {
            Err(format!("the snapshot at {index} differs from the state at that index"))
        };
        self.judge("digests", is_equal);
    }

    /// Kills the process. Its messages stay in flight.
    pub fn kill_controller(&mut self, controller: usize) {
        self.drop_unanswered(controller);
        self.end_leadership(controller);
        let it = &mut self.controllers[controller];
        it.incarnation += 1;
        it.timekeeping = Timekeeping::default();
        it.leads = None;
        it.leader_state = LeaderState::Idle;
        it.waiting.clear();
        it.deferred.clear();
        it.is_apply_due = false;
    }

    /// Starts the process from its snapshot and log. It then catches up from the leader.
    pub fn start_controller(&mut self, controller: usize) {
        let had = self.controllers[controller].applied;
        let (index, bytes) = self.controllers[controller].snapshot.clone();
        self.restore(controller, index, bytes);
        // Entries known as committed apply at once. The leader must confirm the last few again.
        let known = had.saturating_sub(self.rng.consensus.index(4)).max(index);
        while self.controllers[controller].applied < known && !self.is_over() {
            let place = self.controllers[controller].applied;
            let stored = encode_command(&self.consensus.entries[place].command);
            let is_read =
                decode_command(&stored).is_ok_and(|read| read == self.consensus.entries[place].command);
            let verdict =
                if is_read { Ok(()) } else { Err(format!("entry {place} decodes to a different entry")) };
            self.judge("digests", verdict);
            self.apply_next(controller);
        }
        self.apply_soon(controller);
    }

    /// Resumes the process. Deferred session events arrive in order and before new ones; other messages may
    /// arrive before or after them.
    pub fn resume_controller(&mut self, controller: usize) {
        let incarnation = self.controllers[controller].incarnation;
        let mut messages = Vec::new();
        for message in std::mem::take(&mut self.controllers[controller].deferred) {
            if matches!(message, Message::Notify { .. }) {
                messages.push(message);
            } else {
                let comes_first = self.rng.consensus.chance(50);
                let delay = if comes_first { Duration::ZERO } else { self.rng.consensus.micros(50, 10_000) };
                self.send(delay, controller, incarnation, message);
            }
        }
        for message in messages {
            self.send(Duration::ZERO, controller, incarnation, message);
        }
    }

    /// The controller learns of a later term.
    fn notice_deposition(&mut self, controller: usize, term: u64) {
        let it = &mut self.controllers[controller];
        it.knows_term = it.knows_term.max(term + 1);
        if it.leads != Some(term) {
            return;
        }
        it.leads = None;
        let incarnation = it.incarnation;
        self.trace.note(self.now, format_args!("c{} no longer leads term {term}", controller + 1));
        self.drop_unanswered(controller);
        let LeaderState::Leading(leading) = &self.controllers[controller].leader_state else { return };
        let generation = leading.generation;
        let delay = if self.slow_news.is_empty() {
            self.rng.consensus.micros(50, 3_000)
        } else {
            self.rng.consensus.millis(200, 8_000)
        };
        self.send(delay, controller, incarnation, Message::StopLeading { generation });
    }
}
