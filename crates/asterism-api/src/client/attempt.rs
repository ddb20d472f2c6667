//! One attempt at one controller, and what follows from its failure.

use std::{collections::BTreeMap, error::Error, time::Duration};

use asterism_model::chain;
use futures::{
    FutureExt as _, StreamExt as _,
    channel::mpsc::{UnboundedReceiver, UnboundedSender},
};
use tokio::time::timeout;
use tonic::{Code, Response, Status};

use super::{
    Answering, AnyAnswer, Channel, Client, Retry, admin,
    handshake::{CertificateProblem, certificate_problem},
};
use crate::{Class, Failure, Reason, v1::AdminClient};

/// A failed attempt.
#[derive(Debug)]
pub(super) struct Attempted {
    pub failure: Failure,
    reach: Reach,
}

/// How far the request got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// No connection: nothing was sent.
    NotSent,
    /// The controller refuses this client's certificate, as all others would. The request was not processed.
    TurnedAway,
    /// The request was sent, and the controller did not answer.
    NotAnswered,
    /// The controller itself reported the failure.
    Answered,
}

/// What to do after a failed attempt.
pub(super) enum Verdict {
    /// Every controller would say the same, or asking again is not safe.
    Final(Failure),
    /// Ask the leader at this address.
    Ask(String),
    /// Ask the new leader, even if it was asked before it led.
    AskAgain(String),
    TryNext,
}

impl Attempted {
    fn not_sent(failure: Failure) -> Self {
        Self { failure, reach: Reach::NotSent }
    }

    fn of_certificates(CertificateProblem { text, is_own }: CertificateProblem) -> Self {
        let reach = if is_own { Reach::TurnedAway } else { Reach::NotSent };
        Self { failure: Failure::local(Class::NotPermitted, text), reach }
    }

    /// A controller reports a refused client certificate only after the first request (RFC 8446 §2). A TLS
    /// error on a connection without any answer therefore means that nothing was processed.
    fn from_status(status: &Status, was_answered: bool) -> Self {
        if let Some(problem) = certificate_problem(status).filter(|_| !was_answered) {
            return Self::of_certificates(problem);
        }
        let failure = Failure::from_status(status);
        // The server refuses a request that is too large, or exceeds its limit of requests, before any
        // service sees it.
        let is_over_limit = matches!(status.code(), Code::OutOfRange | Code::ResourceExhausted);
        let is_from_controller = is_over_limit || !failure.reason.is_empty();
        let reach = if is_from_controller { Reach::Answered } else { Reach::NotAnswered };
        Self { failure, reach }
    }

    /// Whether a write may have taken effect.
    fn may_have_happened(&self) -> bool {
        match self.reach {
            Reach::NotSent | Reach::TurnedAway => false,
            Reach::NotAnswered => true,
            Reach::Answered => self.failure.class == Class::OutcomeUnknown,
        }
    }

    pub fn verdict(&self, retry: Retry) -> Verdict {
        if self.may_have_happened() && retry == Retry::Unsafe {
            return Verdict::Final(Failure { class: Class::OutcomeUnknown, ..self.failure.clone() });
        }
        let is_from_controller = self.reach == Reach::Answered;
        match (self.failure.class, &self.failure.leader) {
            // The pool is unavailable, not the controller. Every controller would ask the same leader.
            (Class::Unavailable, _) if self.failure.is(Reason::LabelsUnknown) => {
                Verdict::Final(self.failure.clone())
            }
            (Class::Unavailable, Some(leader)) => Verdict::Ask(leader.clone()),
            (Class::Unavailable, None) => Verdict::TryNext,
            // The session has expired on all controllers.
            (Class::OutcomeUnknown, _) if self.failure.is(Reason::UnknownSession) => {
                Verdict::Final(self.failure.clone())
            }
            (Class::OutcomeUnknown, Some(leader)) => Verdict::AskAgain(leader.clone()),
            (Class::OutcomeUnknown, None) => Verdict::TryNext,
            // This node may be waiting to join a cluster whose members answer. It has not accepted the
            // change.
            (Class::Refused, _) if is_from_controller && self.failure.is(Reason::NotInitialised) => {
                Verdict::TryNext
            }
            // Another controller may have a valid certificate, but a controller's own answer is final.
            (Class::NotPermitted, _) if !is_from_controller => Verdict::TryNext,
            (Class::NotPermitted | Class::Refused | Class::NotFound | Class::Internal, _) => {
                Verdict::Final(self.failure.clone())
            }
        }
    }
}

/// A request that is still under way after its attempt's time, with its controller's address.
pub(super) type Overdue = (String, Answering<AnyAnswer>);

/// How long an attempt waits until the next controller is asked.
#[derive(Debug, Clone, Copy)]
pub(super) struct Patience {
    pub connection: Duration,
    pub answer: Duration,
}

impl Patience {
    pub fn map(self, change: impl Fn(Duration) -> Duration) -> Self {
        Self { connection: change(self.connection), answer: change(self.answer) }
    }
}

impl Client {
    pub(super) async fn attempt(
        &self,
        address: &str,
        patience: Patience,
        send: impl FnOnce(AdminClient<Channel>) -> Answering<AnyAnswer>,
        overdue: &UnboundedSender<Overdue>,
    ) -> Result<AnyAnswer, Attempted> {
        let admin = self.connect(address, patience.connection.min(patience.answer)).await?;
        let mut request = send(admin);
        if let Ok(answer) = timeout(patience.answer, &mut request).await {
            return self.accept(address, answer);
        }
        // The receiver lives as long as the call.
        drop(overdue.unbounded_send((address.to_owned(), request)));
        let what = format_args!("no answer within {}", rounded(patience.answer));
        Err(Attempted { failure: Failure::local(Class::OutcomeUnknown, what), reach: Reach::NotAnswered })
    }

    /// The first final answer to an overdue request. All controllers ask the same leader. If that one is
    /// slow, the oldest request is answered first.
    pub(super) async fn late_answer(
        &self,
        overdue: UnboundedReceiver<Overdue>,
        retry: Retry,
    ) -> Option<Result<AnyAnswer, Failure>> {
        let answer = |(address, request): Overdue| request.map(|answer| (address, answer));
        let mut answers = overdue.map(answer).buffer_unordered(usize::MAX).boxed();
        loop {
            let (address, answer) = answers.next().await?;
            match self.accept(&address, answer).map_err(|failed| failed.verdict(retry)) {
                Ok(answer) => return Some(Ok(answer)),
                Err(Verdict::Final(failure)) => return Some(Err(failure)),
                Err(Verdict::Ask(_) | Verdict::AskAgain(_) | Verdict::TryNext) => {}
            }
        }
    }

    fn accept(
        &self,
        address: &str,
        answer: Result<Response<AnyAnswer>, Status>,
    ) -> Result<AnyAnswer, Attempted> {
        let was_answered = self.connections().answered.contains(address);
        let answer = answer.map_err(|status| Attempted::from_status(&status, was_answered))?;
        self.connections().answered.insert(address.to_owned());
        self.connections().preferred = Some(address.to_owned());
        self.learn_members(answer.metadata());
        Ok(answer.into_inner())
    }

    /// A channel that was connected once connects itself again.
    async fn connect(&self, address: &str, time_left: Duration) -> Result<AdminClient<Channel>, Attempted> {
        if let Some(channel) = self.local.clone() {
            return Ok(admin(channel));
        }
        let known = self.connections().channels.entry(address.to_owned()).or_default().clone();
        if let Some(channel) = known.get() {
            return Ok(admin(channel.clone()));
        }
        let endpoint = self.config.security.endpoint(address).map_err(Attempted::not_sent)?;
        let connecting = known.get_or_try_init(|| async { endpoint.connect().await.map(super::channel) });
        let channel = match timeout(time_left, connecting).await {
            Ok(Ok(channel)) => channel.clone(),
            Ok(Err(error)) => {
                return Err(match certificate_problem(&error) {
                    Some(problem) => Attempted::of_certificates(problem),
                    // "transport error" itself says nothing.
                    None => Attempted::not_sent(Failure::local(
                        Class::Unavailable,
                        error.source().map_or_else(|| chain(&error), chain),
                    )),
                });
            }
            Err(_) => {
                let what = format_args!("no connection within {}", rounded(time_left));
                return Err(Attempted::not_sent(Failure::local(Class::Unavailable, what)));
            }
        };
        Ok(admin(channel))
    }
}

/// Rounds for display: the rest of a deadline has nanoseconds.
fn rounded(time: Duration) -> String {
    format!("{} ms", time.as_millis())
}

/// The last failure of a call at each address.
#[derive(Debug, Default)]
pub(super) struct History {
    last: BTreeMap<String, Known>,
    may_have_happened: bool,
}

#[derive(Debug)]
struct Known {
    failure: Failure,
    reach: Reach,
}

impl History {
    /// A less informative failure does not replace a known one. A connection that is refused for its
    /// certificate may also just break, if the TLS alert and the request cross. A controller that gave a
    /// reason may not answer a retry with little time left.
    pub fn add(&mut self, address: String, attempted: Attempted) {
        self.may_have_happened |= attempted.may_have_happened();
        let Attempted { failure, reach } = attempted;
        let is_less_informative = |known: &Known| match (known.reach, known.failure.class) {
            (Reach::NotSent | Reach::TurnedAway | Reach::NotAnswered, Class::NotPermitted) => {
                reach != Reach::Answered && failure.class == Class::Unavailable
            }
            (Reach::Answered, _) => reach == Reach::NotAnswered,
            (Reach::NotSent | Reach::TurnedAway | Reach::NotAnswered, _) => false,
        };
        if !self.last.get(&address).is_some_and(is_less_informative) {
            self.last.insert(address, Known { failure, reach });
        }
    }

    pub fn is_empty(&self) -> bool {
        self.last.is_empty()
    }

    /// Whether waiting won't help: this client's certificate is refused, or all controllers presented invalid
    /// certificates.
    pub fn is_permanent(&self) -> bool {
        let is_known_as = |reach| self.last.values().any(|known| known.reach == reach);
        (is_known_as(Reach::TurnedAway) && !is_known_as(Reach::Answered))
            || self.last.values().all(|known| known.failure.class == Class::NotPermitted)
    }

    /// The result of the last attempt at each address.
    pub fn describe(&self) -> String {
        let failures = self.last.iter().map(|(address, known)| format!("{address}: {}", known.failure));
        failures.collect::<Vec<_>>().join("; ")
    }

    /// The failure if all controllers that were asked report that there is no cluster.
    pub fn no_cluster(&self) -> Option<Failure> {
        let is_uninitialised = |known: &Known| known.failure.is(Reason::NotInitialised);
        let is_certain = !self.may_have_happened && self.last.values().all(is_uninitialised);
        self.last.values().next().filter(|_| is_certain).map(|known| known.failure.clone())
    }

    /// The failure of the whole call.
    pub fn conclude(self, retry: Retry, timeout: Duration) -> Failure {
        let class = if self.may_have_happened && retry != Retry::ReadOnly {
            Class::OutcomeUnknown
        } else if !self.last.is_empty() && self.is_permanent() {
            Class::NotPermitted
        } else {
            Class::Unavailable
        };
        let reason = match self.last.values().find(|known| !known.failure.reason.is_empty()) {
            Some(known) => known.failure.reason.clone(),
            None => String::new(),
        };
        let what = match class {
            Class::OutcomeUnknown => {
                format!("no answer within {timeout:?}, and the request may have taken effect")
            }
            Class::NotPermitted => {
                "the certificates of this client and of the controllers do not match".to_owned()
            }
            Class::Unavailable | Class::Refused | Class::NotFound | Class::Internal => {
                format!("no controller completed the request within {timeout:?}")
            }
        };
        Failure { reason, ..Failure::local(class, format_args!("{what} ({})", self.describe())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(class: Class, reach: Reach) -> Attempted {
        Attempted { failure: Failure::local(class, "x"), reach }
    }

    #[test]
    fn a_connection_that_breaks_does_not_make_a_refused_certificate_forgotten() {
        let mut history = History::default();
        history.add("a".into(), failed(Class::NotPermitted, Reach::NotSent));
        history.add("a".into(), failed(Class::Unavailable, Reach::NotAnswered));
        assert!(history.is_permanent());
        history.add("a".into(), failed(Class::Unavailable, Reach::Answered));
        assert!(!history.is_permanent(), "a controller that answers has taken the certificate");
    }

    #[test]
    fn a_refused_certificate_fails_without_waiting_for_other_controllers() {
        let mut history = History::default();
        history.add("a".into(), failed(Class::Unavailable, Reach::NotSent));
        history.add("b".into(), failed(Class::NotPermitted, Reach::NotSent));
        assert!(!history.is_permanent(), "the controller's own may be wrong, and the other's right");
        history.add("b".into(), failed(Class::NotPermitted, Reach::TurnedAway));
        assert!(history.is_permanent());
        assert_eq!(history.conclude(Retry::Idempotent, Duration::ZERO).class, Class::NotPermitted);
    }

    #[test]
    fn a_silent_controller_keeps_its_last_report() {
        let conclusion = |history: History| history.conclude(Retry::ReadOnly, Duration::from_secs(1)).message;
        let attempt =
            |text: &str, reach| Attempted { failure: Failure::local(Class::Unavailable, text), reach };
        let history = |last| {
            let mut history = History::default();
            history.add("a".into(), attempt("no quorum", Reach::Answered));
            history.add("a".into(), last);
            history
        };
        assert!(conclusion(history(attempt("no answer", Reach::NotAnswered))).contains("no quorum"));
        assert!(
            conclusion(history(attempt("refused", Reach::NotSent))).contains("refused"),
            "it has gone since"
        );
        assert!(conclusion(history(attempt("starting", Reach::Answered))).contains("starting"));
    }
}
