//! A model of Raft's guarantees: one log, delivered late and in pieces; one leader per term, with deposed
//! leaders that do not know it yet; proposals with unknown outcomes.
//!
//! The protocol itself is not modelled. A leader without a majority commits nothing. Its successor may commit
//! a prefix of its pending proposals. Answers may be lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_model::{Command, Host, NetworkState, Operation, Reply};

use super::{
    Breakage, Time,
    controller::Message,
    operator::OperatorEvent,
    world::{SimEvent, World},
};

/// How long a proposer waits for its answer, as in the product.
const PROPOSAL_DEADLINE: Duration = Duration::from_secs(5);
/// A leader that has not reached a majority for this long refuses proposals. The product's lease is shorter,
/// unless its controllers are far apart.
const LEASE: Duration = Duration::from_secs(2);

/// The log and who leads.
pub struct Consensus {
    pub entries: Vec<Entry>,
    /// The state after each entry, starting with the empty state.
    pub states: Vec<Arc<NetworkState>>,
    pub term: u64,
    /// The leader of the current term, dead or alive.
    pub leader: Option<usize>,
    pending: BTreeMap<u64, Pending>,
    unanswered: BTreeMap<u64, Proposer>,
    last_proposal: u64,
    leaderless: Option<Leaderless>,
}

/// An entry of the log.
pub struct Entry {
    pub command: Command,
    /// The result of applying the entry.
    pub reply: Reply,
}

/// Proposed, and neither committed nor lost.
struct Pending {
    controller: usize,
    term: u64,
    command: Command,
}

/// A period without a leader that can commit. It ends with the election timeout.
struct Leaderless {
    until: Time,
}

/// The sender of a proposal.
#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "few proposals are open at a time")]
pub enum Proposer {
    /// The claim of an epoch.
    Claim {
        controller: usize,
        incarnation: u64,
    },
    Reconciler {
        controller: usize,
        incarnation: u64,
        generation: u64,
        operation: Operation,
    },
    Operator {
        operator: usize,
        attempt: u64,
    },
    /// The clock correction, which reads the state again after any answer.
    Timekeeping,
    /// The recorder of alarms, which does the same.
    Alarms,
}

/// The answer to a proposal.
#[derive(Debug, Clone)]
pub enum Answer {
    Committed(Reply),
    /// Nothing was proposed. Holds the leader that this controller knows.
    NotLeader(Option<usize>),
    Unknown(&'static str),
}

impl Default for Consensus {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            states: vec![Arc::new(NetworkState::default())],
            term: 0,
            leader: None,
            pending: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            last_proposal: 0,
            leaderless: None,
        }
    }
}

impl Consensus {
    pub fn state(&self) -> &Arc<NetworkState> {
        self.states.last().expect("the empty state is always there")
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// The hosts that a leader has proposed to forget. It can't withdraw that.
    pub fn hosts_to_forget(&self) -> impl Iterator<Item = &Host> {
        self.pending.values().filter_map(|it| {
            let Operation::ForgetHost { host, .. } = &it.command.operation else { return None };
            self.state().hosts().get(host)
        })
    }
}

impl World {
    /// Proposes to a controller that takes part; the answer comes later, if at all.
    pub fn propose(&mut self, controller: usize, command: Command, proposer: Proposer) {
        let Some(term) = self.controllers[controller].leads else {
            let leader = self.consensus.leader.filter(|leader| self.is_linked(controller, *leader));
            return self.answer(proposer, Answer::NotLeader(leader));
        };
        if !self.has_majority(controller) && self.now.since(self.controllers[controller].majority_at) > LEASE
        {
            return self.answer(proposer, Answer::NotLeader(None));
        }
        self.consensus.last_proposal += 1;
        let id = self.consensus.last_proposal;
        self.consensus.unanswered.insert(id, proposer);
        self.consensus.pending.insert(id, Pending { controller, term, command });
        let delay = self.rng.consensus.micros(500, 8_000);
        self.later(delay, SimEvent::Replicated(id));
        self.later(PROPOSAL_DEADLINE, SimEvent::Overdue(id));
    }

    /// A majority may have a proposal by now.
    pub fn replicated(&mut self, id: u64) {
        let Some(pending) = self.consensus.pending.get(&id) else { return };
        let (controller, term) = (pending.controller, pending.term);
        if !self.can_commit(controller, term) {
            if self.consensus.term > term && self.controllers[controller].leads != Some(term) {
                // A later leader's log replaces this entry.
                self.consensus.pending.remove(&id);
                return;
            }
            return self.later(Duration::from_millis(100), SimEvent::Replicated(id));
        }
        // Earlier proposals commit first.
        let upto: Vec<u64> = self
            .consensus
            .pending
            .range(..=id)
            .filter(|(_, pending)| pending.controller == controller && pending.term == term)
            .map(|(id, _)| *id)
            .collect();
        for id in upto {
            if let Some(pending) = self.consensus.pending.remove(&id) {
                self.commit(pending.command, Some((controller, id)));
            }
        }
    }

    /// Times out a proposal, which may still commit.
    pub fn overdue(&mut self, id: u64) {
        if let Some(proposer) = self.consensus.unanswered.remove(&id) {
            self.answer(proposer, Answer::Unknown("no answer within 5 s"));
        }
    }

    /// Appends to the log; the controller that leads has it first, and answers when it has applied it.
    pub fn commit(&mut self, command: Command, from: Option<(usize, u64)>) {
        if self.loses(&command) {
            let Some((_, id)) = from else { return };
            let state = self.consensus.state().clone();
            let reply = NetworkState::clone(&state).apply(&command);
            return self.answer_proposal(id, reply);
        }
        let asked = command.clone();
        let command = self.bare(command);
        let mut state = NetworkState::clone(self.consensus.state());
        let reply = state.apply(&command);
        let index = self.consensus.entries.len() + 1;
        self.trace.note(self.now, format_args!("commit {index} {}", brief(&command, &reply)));
        self.tally.count("entries");
        let verdict = self.oracles.exactly_once.committed(&asked, &reply, self.consensus.state(), &state);
        self.judge("exactly-once", verdict);
        let verdict = self.oracles.epochs.committed(&command, &reply);
        self.judge("epochs", verdict);
        let is_changed = state.revision() != self.consensus.state().revision();
        let violations = if is_changed { state.violations() } else { Vec::new() };
        self.judge("state", if violations.is_empty() { Ok(()) } else { Err(violations.join("; ")) });
        if self.oracles.are_pools_watched {
            self.judge("sites", crate::oracle::sites::undisturbed(self.consensus.state(), &state));
        }
        self.consensus.entries.push(Entry { command, reply });
        self.consensus.states.push(Arc::new(state));
        self.follow_addresses();
        if let Some((controller, id)) = from {
            self.controllers[controller].waiting.insert(index, id);
        }
        for controller in 0..self.controllers.len() {
            self.apply_soon(controller);
        }
        if self.breaks_retries() && from.is_some() && asked.request.is_some() {
            self.commit(asked, None);
        }
    }

    /// A controller has applied an entry that it was asked for.
    pub fn answer_proposal(&mut self, id: u64, reply: Reply) {
        if let Some(proposer) = self.consensus.unanswered.remove(&id) {
            self.answer(proposer, Answer::Committed(reply));
        }
    }

    fn answer(&mut self, proposer: Proposer, answer: Answer) {
        let delay = self.rng.consensus.micros(50, 1_500);
        match proposer {
            Proposer::Claim { controller, incarnation } => {
                self.send(delay, controller, incarnation, Message::ClaimAnswered(answer));
            }
            Proposer::Reconciler { controller, incarnation, generation, operation } => {
                let message = Message::ProposalAnswered { generation, operation, answer };
                self.send(delay, controller, incarnation, message);
            }
            Proposer::Operator { operator, attempt } => {
                let news = OperatorEvent::Answered { attempt, answer };
                self.later(delay, SimEvent::Operator(operator, news));
            }
            Proposer::Timekeeping | Proposer::Alarms => {}
        }
    }

    /// Ends the waits for a controller that has stopped or lost leadership.
    pub fn drop_unanswered(&mut self, controller: usize) {
        let its: Vec<u64> = self
            .consensus
            .pending
            .iter()
            .filter(|(_, pending)| pending.controller == controller)
            .map(|(id, _)| *id)
            .collect();
        for id in its {
            if let Some(proposer) = self.consensus.unanswered.remove(&id) {
                self.answer(proposer, Answer::Unknown("the controller is no longer the leader"));
            }
        }
    }

    fn can_commit(&self, controller: usize, term: u64) -> bool {
        self.consensus.leader == Some(controller)
            && self.consensus.term == term
            && self.has_majority(controller)
    }

    pub fn has_majority(&self, controller: usize) -> bool {
        let linked = (0..self.controllers.len()).filter(|other| self.is_linked(controller, *other)).count();
        linked * 2 > self.controllers.len()
    }

    /// Whether both run and reach one another; a controller reaches itself.
    pub fn is_linked(&self, one: usize, other: usize) -> bool {
        let cut = self.cuts.get(&(one.min(other), one.max(other)));
        self.controllers[one].is_running()
            && self.controllers[other].is_running()
            && cut.is_none_or(BTreeSet::is_empty)
    }

    /// A heartbeat: updates lagging controllers, notifies deposed leaders and elects a leader if needed.
    pub fn raft_tick(&mut self) {
        let delay = self.rng.consensus.millis(50, 100);
        self.later(delay, SimEvent::RaftTick);
        for controller in 0..self.controllers.len() {
            self.apply_soon(controller);
            self.depose_if_known(controller);
            if self.has_majority(controller) {
                self.controllers[controller].majority_at = self.now;
            }
            if self.controllers[controller].is_running() {
                self.compare_clocks(controller);
                self.correct_clock(controller);
            }
        }
        let leads = |leader: usize| self.controllers[leader].leads == Some(self.consensus.term);
        if self.consensus.leader.is_some_and(|leader| leads(leader) && self.has_majority(leader)) {
            self.consensus.leaderless = None;
            return;
        }
        let timeout = self.rng.consensus.millis(250, 900);
        let until = self.consensus.leaderless.get_or_insert(Leaderless { until: self.now + timeout }).until;
        if self.now >= until {
            self.elect(None);
        }
    }

    fn depose_if_known(&mut self, controller: usize) {
        let Some(term) = self.controllers[controller].leads.filter(|term| *term < self.consensus.term) else {
            return;
        };
        let knows =
            |other: usize| self.controllers[other].knows_term > term && self.is_linked(controller, other);
        if (0..self.controllers.len()).any(knows) {
            let incarnation = self.controllers[controller].incarnation;
            let delay = self.rng.consensus.micros(200, 30_000);
            self.send(delay, controller, incarnation, Message::Deposed { term });
        }
    }

    /// Elects a controller that reaches a majority, avoiding `except` if possible.
    pub fn elect(&mut self, except: Option<usize>) {
        let all = 0..self.controllers.len();
        let mut candidates: Vec<usize> = all.filter(|controller| self.has_majority(*controller)).collect();
        if candidates.len() > 1 {
            candidates.retain(|candidate| Some(*candidate) != except);
        }
        let Some(elected) = self.rng.consensus.pick(&candidates) else { return };
        self.consensus.leaderless = None;
        self.consensus.term += 1;
        self.consensus.leader = Some(elected);
        let term = self.consensus.term;
        self.trace.note(self.now, format_args!("elect c{} in term {term}", elected + 1));
        self.tally.count("elections");
        self.carry_over();
        self.install_leader(elected, term);
        if self.broken == Some(Breakage::TwoLeaders) {
            let second = candidates.into_iter().find(|candidate| *candidate != elected);
            if let Some(second) = second {
                self.install_leader(second, term);
            }
        }
        for other in 0..self.controllers.len() {
            if self.is_linked(elected, other) {
                self.controllers[other].knows_term = term;
            }
        }
    }

    fn install_leader(&mut self, elected: usize, term: u64) {
        let verdict = self.oracles.epochs.elected(elected, term);
        self.judge("epochs", verdict);
        let controller = &mut self.controllers[elected];
        controller.leads = Some(term);
        controller.knows_term = term;
        let incarnation = controller.incarnation;
        let delay = self.rng.consensus.micros(500, 20_000);
        self.send(delay, elected, incarnation, Message::StartLeading);
    }

    /// Commits a prefix of the previous leader's pending proposals and drops the rest. Proposers are not
    /// notified.
    fn carry_over(&mut self) {
        let before = self.consensus.term - 1;
        let mut has_lost = false;
        for pending in std::mem::take(&mut self.consensus.pending).into_values() {
            has_lost |= pending.term != before || !self.rng.consensus.chance(45);
            if has_lost {
                self.tally.count("proposals lost");
            } else {
                self.tally.count("proposals committed by a later leader");
                self.commit(pending.command, None);
            }
        }
    }

    /// A breakage: an operator's write is acknowledged and not kept.
    fn loses(&mut self, command: &Command) -> bool {
        self.broken == Some(Breakage::LostWrite)
            && command.request.is_some()
            && matches!(command.operation, Operation::CreateNetwork(_))
            && self.rng.consensus.chance(30)
    }

    /// Breakages: strips the request id from all requests, or from retries.
    fn bare(&self, command: Command) -> Command {
        let comes_again = command.request.is_some_and(|id| self.oracles.exactly_once.knows(id));
        let is_bare = self.broken == Some(Breakage::BareRetry) || self.breaks_retries() && comes_again;
        if is_bare { Command { request: None, ..command } } else { command }
    }

    fn breaks_retries(&self) -> bool {
        self.broken == Some(Breakage::AppliedTwice)
    }
}

/// A command and its reply, in a line.
fn brief(command: &Command, reply: &Reply) -> String {
    let request = command.request.map(|it| format!("{}#{} ", it.session, it.sequence)).unwrap_or_default();
    let reply = match reply {
        Reply::Applied { revision, effect } => format!("r{revision} {effect:?}"),
        Reply::Refused(refusal) => format!("refused: {refusal}"),
    };
    format!("{request}{:?} -> {reply}", command.operation)
}
