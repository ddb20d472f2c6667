//! Waits until a change has reached the `--wait` stage, and shows the progress on stderr.

mod progress_line;

use std::{pin::pin, time::Duration};

use anyhow::Result;
use asterism_api::{Class, Client, v1};
pub use asterism_client::wait::moves;
use asterism_client::wait::{key_rotation, line, unreachable_hosts};
use tokio::time::{Instant, timeout_at};

use crate::{args::WriteArgs, exit::Problem, output};
use progress_line::ProgressLine;

/// Waits until the goal is reached.
///
/// # Errors
/// Always [`Problem::NotReached`], since the change is already committed and continues if it can.
pub async fn until_goal(
    client: &mut Client,
    goal: &moves::Goal,
    timeout: Duration,
) -> Result<moves::Outcome> {
    let mut line = ProgressLine::default();
    let outcome = moves::until(client, goal, timeout, |step| line.show(step)).await;
    line.end();
    outcome.map_err(|why| Problem::NotReached(why).into())
}

/// Like [`until_goal`], for a key rotation. Returns a description of the longest interruption.
pub async fn until_rotated(client: &mut Client, timeout: Duration) -> Result<String> {
    let mut line = ProgressLine::default();
    let outcome = key_rotation::until_rotated(client, timeout, |step| line.show(step)).await;
    line.end();
    outcome.map_err(|why| Problem::NotReached(why).into())
}

/// Waits until the hosts have reached the revision, and warns about unreachable hosts.
///
/// # Errors
/// Always [`Problem::NotReached`], since the change is already committed.
pub async fn until(client: &mut Client, revision: u64, deadline: Instant, args: &WriteArgs) -> Result<()> {
    let request = v1::AwaitRequest {
        revision,
        stage: args.wait.to_proto().into(),
        include_unreachable: args.wait_unreachable,
    };
    let mut report = Report::default();
    let outcome = timeout_at(deadline, follow(client, request, &mut report)).await;
    report.line.end();
    let why = match outcome {
        Ok(Ok(())) => {
            for warning in report.last.iter().flat_map(unreachable_hosts) {
                output::notice(&format!("warning: {warning}"));
            }
            return Ok(());
        }
        Ok(Err(failure)) if failure.class == Class::OutcomeUnknown => report.last_line(),
        Ok(Err(failure)) => failure.to_string(),
        Err(_) => report.last_line(),
    };
    let stage = args.wait.as_str();
    let text =
        format!("committed as revision {revision}, but not {stage} within {:?}: {why}", args.wait_timeout);
    Err(Problem::NotReached(text).into())
}

async fn follow(
    client: &mut Client,
    request: v1::AwaitRequest,
    report: &mut Report,
) -> Result<(), asterism_api::Failure> {
    let mut stream = client.follow(request).await?;
    loop {
        let mut next = pin!(stream.next());
        // Keep the future after a timeout: it may be reconnecting to another replica.
        let progress = match timeout_at(report.line.quiet_until(), &mut next).await {
            Ok(progress) => progress?,
            Err(_) => {
                report.line.print();
                next.await?
            }
        };
        let Some(progress) = progress else { return Ok(()) };
        let is_reached = progress.is_reached;
        report.take(progress);
        if is_reached {
            return Ok(());
        }
    }
}

/// The latest progress and its display.
#[derive(Default)]
struct Report {
    last: Option<v1::Progress>,
    line: ProgressLine,
}

impl Report {
    fn take(&mut self, progress: v1::Progress) {
        self.line.show(line(&progress));
        self.last = Some(progress);
    }

    fn last_line(&self) -> String {
        self.last.as_ref().map_or_else(|| "no replica reported the progress".to_owned(), line)
    }
}
