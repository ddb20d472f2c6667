//! The client of a command, and the steps that all writes share.

use std::time::Duration;

use anyhow::{Result, anyhow};
use asterism_api::{Class, Client, Failure, Reason, client::Unary, convert::request_id_to_proto, v1};
use asterism_model::{Operation, RequestId};
use tokio::time::Instant;

use crate::{
    args::{RequestIdArg, Stage, WriteArgs},
    connection::ConnectionArgs,
    exit::{Problem, usage},
    health::{Facts, OwnCertificate},
    output,
    view::receipt::ReceiptView,
    wait::{
        self,
        moves::{Goal, Outcome},
    },
};

/// The client of one command.
pub struct Context {
    pub client: Client,
    certificate: Option<OwnCertificate>,
}

impl Context {
    pub fn connect(connection: &ConnectionArgs) -> Result<Self> {
        let client = connection.client()?.on_delay(output::notice);
        Ok(Self { client, certificate: connection.own_certificate() })
    }

    /// The status of the cluster, and the caller's certificate.
    ///
    /// # Errors
    /// No replica answers.
    pub async fn facts(&mut self) -> Result<Facts> {
        let facts = Facts::gather(&mut self.client).await?;
        Ok(Facts { own: self.certificate.clone(), ..facts })
    }

    /// Commits a change once, waits for the requested stage, and prints the receipt. `done` describes the
    /// change.
    pub async fn write(&mut self, args: &WriteArgs, operation: &Operation, done: String) -> Result<()> {
        self.write_and_reach(args, operation, None, done).await
    }

    /// Like [`Self::write`], but waits for `goal` before it waits for the hosts.
    pub async fn write_and_reach(
        &mut self,
        args: &WriteArgs,
        operation: &Operation,
        goal: Option<Goal>,
        done: String,
    ) -> Result<()> {
        let receipt = self.commit(args, operation).await?;
        self.reach(args, &receipt, goal, done).await
    }

    /// Waits until a committed change reaches the goals and the requested stage, and prints the receipt.
    pub async fn reach(
        &mut self,
        args: &WriteArgs,
        receipt: &v1::Receipt,
        goals: impl IntoIterator<Item = Goal>,
        mut done: String,
    ) -> Result<()> {
        let mut stage = args.wait;
        for outcome in self.wait(args, receipt, goals).await? {
            match outcome {
                Outcome::Complete => {}
                Outcome::Partial(what) => done = format!("{done}; {what}"),
                Outcome::NothingToDo(why) => (stage, done) = (Stage::Committed, format!("{done}; {why}")),
            }
        }
        let view = ReceiptView::new(receipt, stage.as_str(), done);
        output::data(&output::item(args.output.output, Some(receipt.index), &view)?)
    }

    /// Waits for the goals and then for the requested stage, all within one `--wait-timeout`.
    pub async fn wait(
        &mut self,
        args: &WriteArgs,
        receipt: &v1::Receipt,
        goals: impl IntoIterator<Item = Goal>,
    ) -> Result<Vec<Outcome>> {
        if args.wait == Stage::Committed {
            return Ok(Vec::new());
        }
        let waiting = async {
            let start = Instant::now();
            let mut outcomes = Vec::new();
            for goal in goals {
                // Whole seconds, since a message may show the time limit.
                let left = args.wait_timeout.saturating_sub(Duration::from_secs(start.elapsed().as_secs()));
                outcomes.push(wait::until_goal(&mut self.client, &goal, left).await?);
            }
            wait::until(&mut self.client, receipt.revision, start + args.wait_timeout, args).await?;
            Ok(outcomes)
        };
        let goes_on = || {
            format!(
                "the change is committed as revision {}, and the controllers continue to apply it; `asterctl \
                verify` shows the progress",
                receipt.revision
            )
        };
        interruptible(waiting, goes_on).await
    }

    async fn commit(&mut self, args: &WriteArgs, operation: &Operation) -> Result<v1::Receipt> {
        let request_id = self.request_id(args).await?;
        let written = self.client.write_as(request_id, operation);
        settled(request_id, written).await
    }

    /// Commits the creation or the update of a network.
    pub async fn commit_network(
        &mut self,
        args: &WriteArgs,
        operation: v1::write_request::Operation,
    ) -> Result<v1::Receipt> {
        let request_id = self.request_id(args).await?;
        let written = self.client.write_message(request_id, operation);
        settled(request_id, written).await.map_err(|error| match error.downcast_ref::<Failure>() {
            Some(failure) if failure.is(Reason::PoolIsStatic) => {
                usage(format!("{failure}; expected --pool POOL:TRANSPORT, without `network=`"))
            }
            Some(_) | None => error,
        })
    }

    /// Commits a change that has its own gRPC method.
    pub async fn commit_as<R: Unary>(
        &mut self,
        args: &WriteArgs,
        request: impl FnOnce(v1::RequestId) -> R,
    ) -> Result<R::Answer> {
        let request_id = self.request_id(args).await?;
        let request = request(request_id_to_proto(request_id));
        let answer = self.client.call_as(request_id, request);
        settled(request_id, answer).await
    }

    async fn request_id(&mut self, args: &WriteArgs) -> Result<RequestId> {
        match args.request_id {
            Some(RequestIdArg(given)) => Ok(given),
            None => Ok(self.client.next_request_id().await?),
        }
    }
}

/// Adds advice to the result of a change whose outcome is unknown.
async fn settled<T>(request_id: RequestId, change: impl Future<Output = Result<T, Failure>>) -> Result<T> {
    let how = format!("run it again with --request-id {} to learn the outcome", RequestIdArg(request_id));
    let change = async {
        change.await.map_err(|failure| match failure.class {
            // After the session has expired, a retry with the same id can't reveal the outcome.
            Class::OutcomeUnknown if !failure.is(Reason::UnknownSession) => failure.with_hint(&how).into(),
            Class::OutcomeUnknown
            | Class::Refused
            | Class::NotFound
            | Class::Unavailable
            | Class::NotPermitted
            | Class::Internal => failure.into(),
        })
    };
    interruptible(change, || format!("the change may have been made; {how}")).await
}

/// Waits for `work` until Ctrl-C; `what_stays` describes what continues in the background.
pub async fn interruptible<T>(
    work: impl Future<Output = Result<T>>,
    what_stays: impl FnOnce() -> String,
) -> Result<T> {
    tokio::select! {
        done = work => done,
        Ok(()) = tokio::signal::ctrl_c() => {
            Err(Problem::Interrupted(format!("interrupted: {}", what_stays())).into())
        }
    }
}

/// The single item in the answer to a request for one object.
///
/// # Errors
/// The answer does not have exactly one item, which violates the API.
pub fn only<T>(mut things: Vec<T>) -> Result<T> {
    match (things.pop(), things.is_empty()) {
        (Some(thing), true) => Ok(thing),
        _ => Err(anyhow!("expected exactly one item in the answer")),
    }
}
