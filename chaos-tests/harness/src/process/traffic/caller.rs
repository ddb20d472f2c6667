//! The common part of all operators: a client, a name, and a record of each call.

use std::{sync::Arc, time::Duration};

use asterism_api::{
    Class, Client,
    client::Unary,
    convert::{effect_of, request_id_to_proto},
    v1,
};
use asterism_lab::Ending;
use asterism_model::{Effect, Operation};

use super::super::{
    client_pool::ClientPool,
    record::{Call, CallOutcome, Record, to_ms},
};
use crate::{history::Moment, sim::Rng};

/// Parses a name that the harness has chosen.
pub(super) fn valid<T: std::str::FromStr<Err: std::fmt::Debug>>(name: &str) -> T {
    name.parse().expect("the harness chooses valid names")
}

/// Timeout of one request.
const TIMEOUT: Duration = Duration::from_secs(4);
/// Attempts per write, all with the same request id.
const TRIES: u32 = 4;

pub(super) struct Caller {
    client: Client,
    client_pool: ClientPool,
    pub record: Arc<Record>,
    name: String,
    ending: Ending,
}

/// The outcome of a write.
#[derive(Debug, Clone, Copy)]
pub(super) enum Written {
    Done {
        index: u64,
        effect: Effect,
    },
    /// Refused or unavailable: the write will never take effect.
    Not,
    Unknown,
}

impl Caller {
    pub fn new(client_pool: &ClientPool, record: &Arc<Record>, name: String, ending: Ending) -> Self {
        let client = client_pool.client(client_pool.nodes(), TIMEOUT);
        Self { client, client_pool: client_pool.clone(), record: Arc::clone(record), name, ending }
    }

    pub fn is_ending(&self) -> bool {
        self.ending.is_requested()
    }

    /// Sleeps for `time`, or until the run ends.
    pub async fn pause(&self, time: Duration) {
        const LOOK: Duration = Duration::from_millis(100);
        let mut left = time;
        while !left.is_zero() && !self.is_ending() {
            let step = left.min(LOOK);
            tokio::time::sleep(step).await;
            left -= step;
        }
    }

    /// Performs one write with retries. The end of the run does not interrupt it.
    pub async fn write(&mut self, what: String, operation: Operation, rng: &mut Rng) -> (Written, Moment) {
        let begun = self.record.now();
        let (written, outcome) = self.try_to_write(&operation, rng).await;
        self.note(what, begun, outcome);
        (written, begun)
    }

    async fn try_to_write(&mut self, operation: &Operation, rng: &mut Rng) -> (Written, CallOutcome) {
        // Without a session nothing of the write itself was sent.
        let Ok(id) = self.client.next_request_id().await else {
            return (Written::Not, CallOutcome::Unavailable);
        };
        let mut may_have_happened = false;
        for _ in 0..TRIES {
            let request = v1::WriteRequest { request_id: Some(request_id_to_proto(id)), ..operation.into() };
            let failure = match self.client.call_as(id, request).await {
                Ok(receipt) => {
                    let effect = effect_of(&receipt);
                    return (Written::Done { index: receipt.index, effect }, CallOutcome::Done);
                }
                Err(failure) => failure,
            };
            match failure.class {
                // The state machine refused, and remembers its answer to this request id.
                Class::Refused | Class::NotFound => return (Written::Not, CallOutcome::Refused),
                Class::Unavailable if !may_have_happened => return (Written::Not, CallOutcome::Unavailable),
                Class::Unavailable | Class::OutcomeUnknown => may_have_happened = true,
                Class::NotPermitted | Class::Internal => {
                    let problem = format!("{}: {failure}", self.name);
                    self.record.judge("answers", Err(problem));
                    return (Written::Unknown, CallOutcome::Unknown);
                }
            }
            tokio::time::sleep(rng.millis(10, 500)).await;
        }
        (Written::Unknown, CallOutcome::Unknown)
    }

    /// Reads; `None` if no controller answered.
    pub async fn read<R: Unary>(&mut self, what: &str, request: R) -> Option<(R::Answer, Moment, Moment)> {
        let begun = self.record.now();
        let answer = self.client.call(request).await;
        let ended = self.record.now();
        self.note(
            what.into(),
            begun,
            if answer.is_ok() { CallOutcome::Done } else { CallOutcome::Unavailable },
        );
        Some((answer.ok()?, begun, ended))
    }

    /// Reads from one specific controller.
    pub async fn read_of<R: Unary>(&self, node: u8, request: R) -> Option<(R::Answer, Moment, Moment)> {
        let begun = self.record.now();
        let answer = self.client_pool.client(&[node], TIMEOUT).call(request).await.ok()?;
        Some((answer, begun, self.record.now()))
    }

    fn note(&self, what: String, begun: Moment, outcome: CallOutcome) {
        let mut seen = self.record.seen();
        let ended_ms = self.record.now_ms();
        seen.calls.push(Call { who: self.name.clone(), what, begun_ms: to_ms(begun), ended_ms, outcome });
    }
}
