//! One pool's lane: its session, its picture, and the progress of each call.
//!
//! A failed call blocks no other call. It is retried after its own backoff, or as soon as the conditions for
//! XAPI's refusal change. A host runs one call at a time, and gets none during the backoff if it did not
//! answer. A call counts as done when a later picture shows its effect, and is retried otherwise. A pool's
//! session is no evidence about its hosts' networks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{
    CallOutcome, CertificateFingerprint, ObservedAuthority, ObservedPool, PoolCall, PoolInventory,
    XapiAccess, XapiUuid,
};

use super::{Backlog, Blocked, Obstacle, PoolDifference, difference::hosts, settling::Settling};
use crate::base::{
    tick::Tick,
    timing::{self, Settings},
};

/// This many consecutive failures count as persistent: their backoffs add up to about ten seconds.
const PERSISTENT_FAILURES: u32 = 3;
/// The most concurrent calls that are not bound to a host. With fewer, slow calls would sooner hold up the
/// others. With more, the pool's master would have more to do at once.
const MAX_POOL_WIDE_CALLS: usize = 8;

/// The session with a pool's XAPI.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PoolSession {
    Up { since: Tick },
    Down { since: Tick, why: String },
}

/// The reconciler's state for one XAPI pool: its session, its last picture, and its calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolLane {
    pub session: PoolSession,
    /// How the session connects to the pool's XAPI.
    access: XapiAccess,
    pub inventory: Option<Arc<PoolInventory>>,
    /// What the pool's XAPI shows. `None` without a session.
    pub picture: Option<Arc<ObservedPool>>,
    pub(crate) settling: Settling,
    /// Whether the pool has been compared with its target at least once.
    is_compared: bool,
    calls: BTreeMap<PoolCall, CallProgress>,
    /// The number of the last started call. The outcome of a call returns with its ticket.
    last_ticket: u64,
    pub obstacles: Vec<Obstacle>,
    /// The calls that hosts still have to run, without those that have failed.
    pub backlog: Backlog,
    /// An inventory or an extension was proposed or refused; the next one waits until this time.
    pub(crate) reported_until: Option<Tick>,
    /// Since when the pool has shown our CA.
    pub(crate) authority_since: Option<Tick>,
    /// Since when the pool has shown no CA.
    pub(crate) no_authority_since: Option<Tick>,
    /// The CA that this lane has installed in the pool.
    pub(crate) given_authority: Option<CertificateFingerprint>,
    /// Whether the pool has refused the account, and the log does not know yet.
    pub(crate) is_refusal_due: bool,
    /// A trust report was proposed or refused; the next one waits until this time.
    pub(crate) trust_reported_until: Option<Tick>,
    /// Silent hosts for which the pool was already asked to copy its certificates. A host leaves the set when
    /// it answers.
    pub(crate) synced: BTreeSet<XapiUuid>,
    /// When to save the pool's database, after an object was created.
    save_at: Option<Tick>,
    /// When the last call to save the pool's database was started.
    saved: Option<Tick>,
    /// When to compare the pool again without a new picture.
    look_at: Option<Tick>,
}

/// The progress of a necessary call.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct CallProgress {
    state: CallState,
    /// Consecutive refusals and timeouts.
    failures: u32,
    /// How often the pool reported success without showing the effect.
    successes_without_effect: u32,
    last_error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
enum CallState {
    /// The call may be started.
    #[default]
    Ready,
    UnderWay {
        ticket: u64,
        deadline: Tick,
    },
    /// The call succeeded when `picture` was the latest. The next picture may predate the call; later ones
    /// show its effect.
    AwaitingEffect {
        picture: u64,
        until: Tick,
    },
    BackingOff {
        until: Tick,
        /// There was no answer, so other calls would fail too.
        is_unanswered: bool,
    },
}

impl PoolLane {
    pub fn new(access: XapiAccess, now: Tick) -> Self {
        Self {
            session: PoolSession::Down { since: now, why: "not connected yet".into() },
            access,
            inventory: None,
            picture: None,
            settling: Settling::default(),
            is_compared: false,
            calls: BTreeMap::new(),
            last_ticket: 0,
            obstacles: Vec::new(),
            backlog: Backlog::default(),
            reported_until: None,
            authority_since: None,
            no_authority_since: None,
            given_authority: None,
            is_refusal_due: false,
            trust_reported_until: None,
            synced: BTreeSet::new(),
            save_at: None,
            saved: None,
            look_at: None,
        }
    }

    /// Whether the session can be kept for this access. A connected pool reports its hosts' certificates
    /// itself, so a change in them needs no reconnect.
    pub(crate) fn fits(&self, access: &XapiAccess) -> bool {
        let is_up = matches!(self.session, PoolSession::Up { .. });
        self.access.is_same_way(access) && (is_up || self.access.trust == access.trust)
    }

    /// Schedules a comparison after a change of the pool's hosts.
    pub(crate) fn look_by(&mut self, at: Tick) {
        self.look_at = Some(self.look_at.map_or(at, |known| known.min(at)));
    }

    /// The last failures by host, for operators.
    pub fn troubles(&self) -> impl Iterator<Item = (Option<XapiUuid>, &str)> {
        let failed =
            self.calls.iter().filter_map(|(call, it)| Some((call.host(), it.last_error.as_deref()?)));
        failed.collect::<BTreeSet<_>>().into_iter()
    }

    /// The hosts and networks that are currently blocked.
    pub fn blocked(&self) -> BTreeSet<Blocked> {
        let failed =
            self.calls.iter().filter(|(call, it)| call.is_awaited_by_hosts() && it.last_error.is_some());
        let obstacles = self.obstacles.iter().filter(|it| it.is_awaited_by_hosts());
        failed
            .map(|(call, _)| Blocked::by_call(call))
            .chain(obstacles.flat_map(Blocked::by_obstacle))
            .collect()
    }

    /// The persistent problems that keep hosts from their networks, for operators.
    pub fn problems(&self) -> impl Iterator<Item = String> {
        let obstacles = self.obstacles.iter().filter(|it| it.is_awaited_by_hosts()).map(ToString::to_string);
        obstacles.chain(self.failing(PoolCall::is_awaited_by_hosts))
    }

    /// The calls that keep failing but keep no host from a network, such as removals.
    pub fn stuck(&self) -> impl Iterator<Item = String> {
        self.failing(|call| !call.is_awaited_by_hosts())
    }

    fn failing(&self, is_selected: fn(&PoolCall) -> bool) -> impl Iterator<Item = String> {
        let lasting = self
            .calls
            .iter()
            .filter(move |(call, it)| is_selected(call) && it.failures >= PERSISTENT_FAILURES);
        lasting.filter_map(|(call, it)| Some(format!("{call}: {}", it.last_error.as_deref()?)))
    }

    /// Calls that wait for their answer.
    pub fn under_way(&self) -> impl Iterator<Item = String> {
        self.calls.iter().filter(|(_, it)| it.is_under_way()).map(|(call, _)| call.to_string())
    }

    /// Takes a new picture of the pool. The session is up from then on.
    pub(crate) fn show(&mut self, inventory: Arc<PoolInventory>, picture: Arc<ObservedPool>, now: Tick) {
        if !matches!(self.session, PoolSession::Up { .. }) {
            self.session = PoolSession::Up { since: now };
        }
        let is_ours = picture.authority == ObservedAuthority::Installed;
        self.authority_since = is_ours.then(|| self.authority_since.unwrap_or(now));
        self.given_authority.take_if(|_| picture.authority == ObservedAuthority::Other);
        let has_none = picture.authority == ObservedAuthority::Absent;
        self.no_authority_since = has_none.then(|| self.no_authority_since.unwrap_or(now));
        if !self.picture.as_ref().is_some_and(|before| has_same_conditions(before, &picture)) {
            self.calls.values_mut().for_each(CallProgress::end_backoff);
        }
        self.settling.follow(self.picture.as_deref(), &picture, now);
        self.inventory = Some(inventory);
        self.picture = Some(picture);
    }

    /// Records that the session is down.
    pub(crate) fn lose(&mut self, why: String, now: Tick) {
        match &mut self.session {
            PoolSession::Up { .. } => self.session = PoolSession::Down { since: now, why },
            PoolSession::Down { why: known, .. } => *known = why,
        }
        // Make no calls based on a possibly outdated picture.
        self.picture = None;
        self.save_at = None;
        self.backlog = Backlog::default();
    }

    /// Takes the result of a comparison, and starts the calls that can be made now. Returns each with its
    /// ticket.
    pub(crate) fn start(&mut self, mut difference: PoolDifference, now: Tick) -> Vec<(u64, PoolCall)> {
        if let Some(at) = self.settling.next_at(now) {
            self.look_by(at);
        }
        // The first comparison reports all obstacles, so that a new leader ends no alarm.
        if std::mem::replace(&mut self.is_compared, true) {
            let may_pass =
                |it: &Obstacle| it.lacking_host().is_some_and(|host| self.settling.is_changing(host, now));
            let known = BTreeSet::from_iter(&self.obstacles);
            difference.obstacles.retain(|it| !may_pass(it) || known.contains(it));
        }
        self.obstacles = difference.obstacles;
        let is_saving = self.save_at.is_some_and(|at| at <= now);
        let wanted = difference.calls.into_iter().chain(is_saving.then_some(PoolCall::SyncDatabase));
        let wanted: Vec<PoolCall> = wanted.collect();
        let asked: BTreeSet<&PoolCall> = wanted.iter().collect();
        let shown = self.picture.as_ref().map_or(0, |picture| picture.picture);
        for (call, progress) in &mut self.calls {
            progress.follow_picture(shown, asked.contains(call));
        }
        self.calls.retain(|call, progress| asked.contains(call) || progress.state != CallState::Ready);
        let is_hopeful = |call: &&PoolCall| self.calls.get(*call).is_none_or(|it| it.last_error.is_none());
        self.backlog.count(asked.into_iter().filter(is_hopeful));
        let mut started = Vec::new();
        for call in wanted {
            let is_due = self.calls.get(&call).is_none_or(|known| known.state == CallState::Ready);
            let is_early = call.host().is_some_and(|host| self.settling.is_changing(host, now));
            if !is_due || is_early || self.is_busy_for(&call) {
                continue;
            }
            if call == PoolCall::SyncDatabase {
                (self.save_at, self.saved) = (None, Some(now));
            }
            self.last_ticket += 1;
            let ticket = self.last_ticket;
            let progress = self.calls.entry(call.clone()).or_default();
            progress.state = CallState::UnderWay { ticket, deadline: now + timing::XAPI_ANSWER };
            started.push((ticket, call));
        }
        started
    }

    /// Whether the hosts that would run a call are busy or unresponsive.
    fn is_busy_for(&self, call: &PoolCall) -> bool {
        let Some(host) = call.host() else {
            let of_pool = self.calls.iter().filter(|(other, it)| other.host().is_none() && it.is_under_way());
            return of_pool.count() >= MAX_POOL_WIDE_CALLS;
        };
        // Removals may be slow, and must not delay creations.
        let mut same = self
            .calls
            .iter()
            .filter(|(other, _)| other.host() == Some(host) && other.is_removal() == call.is_removal());
        same.any(|(_, it)| {
            it.is_under_way() || matches!(it.state, CallState::BackingOff { is_unanswered: true, .. })
        })
    }

    /// Takes the answer to the call with this ticket.
    pub(crate) fn take_outcome(&mut self, ticket: u64, outcome: CallOutcome, settings: &Settings, now: Tick) {
        let picture = self.picture.as_ref().map_or(0, |picture| picture.picture);
        let is_of = |(_, it): &(&PoolCall, &mut CallProgress)| matches!(it.state, CallState::UnderWay { ticket: of, .. } if of == ticket);
        let Some((call, progress)) = self.calls.iter_mut().find(is_of) else { return };
        let (mut why, is_unanswered) = match outcome {
            CallOutcome::Done => {
                if let CallState::UnderWay { deadline, .. } = progress.state {
                    self.backlog.record_duration(call, (now + timing::XAPI_ANSWER).since(deadline));
                }
                progress.state = CallState::AwaitingEffect { picture, until: now + timing::XAPI_EFFECT };
                (progress.failures, progress.last_error) = (0, None);
                if call.is_worth_saving() {
                    let is_urgent =
                        matches!(call, PoolCall::InstallAuthority { .. } | PoolCall::ReplaceAuthority);
                    if is_urgent {
                        self.given_authority = self.picture.as_ref().and_then(|it| it.own_authority);
                    }
                    self.save_by(now, is_urgent);
                }
                return;
            }
            CallOutcome::Refused(why) => (why, false),
            CallOutcome::Unknown(why) => (why, true),
        };
        if *call == PoolCall::SyncCertificates {
            let silent = Vec::from_iter(std::mem::take(&mut self.synced));
            // The master answers only after all hosts, and counts a dead one as live for ten minutes.
            if is_unanswered && !silent.is_empty() {
                why = format!("copying the CA did not end; {} may be down", hosts(&silent));
            }
        }
        progress.fail(why, is_unanswered, settings, now);
    }

    /// Schedules a save of the pool's database. One that is not urgent keeps its distance from the last save.
    fn save_by(&mut self, now: Tick, is_urgent: bool) {
        let spared = self.saved.filter(|_| !is_urgent).map_or(now, |saved| saved + timing::POOL_SAVE_AGAIN);
        let at = (now + timing::POOL_SAVE).max(spared);
        let at = self.save_at.map_or(at, |known| known.min(at));
        self.save_at = Some(at);
        self.look_by(at);
    }

    /// Times out overdue calls. Returns whether there were any.
    pub(crate) fn expire(&mut self, settings: &Settings, now: Tick) -> bool {
        let is_due = |at: &mut Tick| *at <= now;
        let mut any = self.reported_until.take_if(is_due).is_some();
        any |= self.trust_reported_until.take_if(is_due).is_some();
        any |= self.look_at.take_if(is_due).is_some();
        for (call, progress) in &mut self.calls {
            match progress.state {
                CallState::UnderWay { deadline, .. } if deadline <= now => {
                    progress.fail(format!("the answer to `{call}` is overdue"), true, settings, now);
                }
                CallState::AwaitingEffect { until, .. } if until <= now => {
                    progress.record_missing_effect(call, settings, now);
                }
                CallState::BackingOff { until, .. } if until <= now => progress.state = CallState::Ready,
                CallState::Ready
                | CallState::UnderWay { .. }
                | CallState::AwaitingEffect { .. }
                | CallState::BackingOff { .. } => continue,
            }
            any = true;
        }
        any
    }

    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (Tick, &'static str)> {
        let calls = self.calls.values().filter_map(|progress| match progress.state {
            CallState::Ready => None,
            CallState::UnderWay { deadline, .. } => Some((deadline, "answer to a XAPI call")),
            CallState::AwaitingEffect { until, .. } => Some((until, "pool update after a XAPI call")),
            CallState::BackingOff { until, .. } => Some((until, "pause after a pool's refusal")),
        });
        let report = self.reported_until.map(|until| (until, "answer to a pool's inventory"));
        let trust = self.trust_reported_until.map(|until| (until, "answer to a report of a pool's trust"));
        calls.chain(report).chain(trust).chain(self.look_at.map(|at| (at, "next pool check")))
    }
}

/// Whether the pool-wide conditions for XAPI's refusals are unchanged.
fn has_same_conditions(before: &ObservedPool, now: &ObservedPool) -> bool {
    let hosts = |pool: &ObservedPool| {
        let hosts = pool.hosts.iter().map(|(uuid, host)| (*uuid, host.is_live, host.is_enabled));
        hosts.collect::<Vec<_>>()
    };
    hosts(before) == hosts(now) && before.protection == now.protection
}

impl CallProgress {
    fn is_under_way(&self) -> bool {
        matches!(self.state, CallState::UnderWay { .. })
    }

    fn fail(&mut self, why: String, is_unanswered: bool, settings: &Settings, now: Tick) {
        let until = now + settings.pool_pause(self.failures);
        self.state = CallState::BackingOff { until, is_unanswered };
        self.failures = self.failures.saturating_add(1);
        self.last_error = Some(why);
    }

    /// Updates the call's state after a comparison. `shown` is the number of the picture, and `is_asked` says
    /// whether the call is still needed.
    fn follow_picture(&mut self, shown: u64, is_asked: bool) {
        match self.state {
            CallState::AwaitingEffect { picture, .. } if shown > picture && !is_asked => {
                self.state = CallState::Ready
            }
            CallState::AwaitingEffect { picture, .. }
                if shown > picture + 1 && self.successes_without_effect == 0 =>
            {
                (self.state, self.successes_without_effect) = (CallState::Ready, 1);
            }
            // A failure ends when its call is no longer needed.
            CallState::BackingOff { .. } if !is_asked => self.last_error = None,
            CallState::Ready
            | CallState::UnderWay { .. }
            | CallState::AwaitingEffect { .. }
            | CallState::BackingOff { .. } => {}
        }
    }

    /// The pool reported success, but no picture shows the effect. Once may be a race; twice is a failure.
    fn record_missing_effect(&mut self, call: &PoolCall, settings: &Settings, now: Tick) {
        if self.successes_without_effect > 0 {
            self.failures = self.successes_without_effect - 1;
            let why = format!("the pool reported success, but its records do not show the change: {call}");
            self.fail(why, false, settings, now);
        } else {
            self.state = CallState::Ready;
        }
        self.successes_without_effect = self.successes_without_effect.saturating_add(1);
    }

    fn end_backoff(&mut self) {
        if matches!(self.state, CallState::BackingOff { .. }) {
            self.state = CallState::Ready;
        }
    }
}
