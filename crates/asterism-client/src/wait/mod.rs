//! Waits until a committed change has reached a stage. Commands, files and HTTP all wait here.

pub mod goals;
mod key_rotation;
mod limit;
mod pool_cleanup;
mod status;

use std::{fmt::Write as _, pin::pin, time::Duration};

use asterism_api::{Class, Client, Failure, v1};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

pub use self::status::Listings;
use crate::{health::first_contact, input::Stage, output::table::counted};

/// The maximum number of hosts or goals named in a progress line.
const NAMED: usize = 4;
/// How often the current step is shown again.
const INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy)]
pub struct Wait {
    pub stage: Stage,
    /// `None` for the default, which grows while XCP-ng pools make progress.
    pub timeout: Option<Duration>,
    pub include_unreachable: bool,
}

/// How a wait has ended.
#[derive(Debug)]
pub struct Reached {
    /// Lower than the requested stage if a network has no host that answers.
    pub stage: Stage,
    /// What is left to do, and was not waited for.
    pub remarks: Vec<String>,
    /// One sentence for each host that does not answer.
    pub unreachable: Vec<String>,
    /// The longest interruption of a key rotation.
    pub interruption: Option<String>,
}

impl Wait {
    /// Calls `show` with the current step.
    ///
    /// # Errors
    /// Why the stage was not reached. The change is committed, and continues if it can.
    pub async fn until(
        self,
        client: &mut Client,
        revision: u64,
        goals: Vec<v1::Goal>,
        mut show: impl FnMut(&str),
    ) -> Result<Reached, String> {
        let rotates_keys = self.stage == Stage::Verified && goals.contains(&goals::of_key_rotation());
        let (stage, include_unreachable) = (self.stage.to_proto().into(), self.include_unreachable);
        let request = v1::AwaitRequest { revision, stage, include_unreachable, goals };
        let (mut step, mut interruption) = ("no controller reported the progress".to_owned(), None);
        let mut show = |now: String| {
            show(&now);
            step = now;
        };
        let pool_calls = watch::Sender::new(0);
        let waiting = async {
            if self.stage == Stage::Committed {
                return Ok(v1::Progress::default());
            }
            if rotates_keys {
                interruption = Some(key_rotation::until_rotated(client, &mut show).await?);
            }
            loop {
                match follow(client, &request, &pool_calls, &mut show).await {
                    // An election may be running.
                    Err(failure) if matches!(failure.class, Class::Unavailable | Class::OutcomeUnknown) => {
                        show(failure.message)
                    }
                    ended => return ended,
                }
                sleep(INTERVAL).await;
            }
        };
        let missed = format!("not {}", self.stage.into_str());
        let ended = tokio::select! {
            biased;
            ended = waiting => Ok(ended),
            limit = limit::expiry(self.timeout, pool_calls.subscribe()) => Err(limit),
        };
        let ended = ended.map_err(|limit| format!("{missed} within {limit:?}: {step}"))?;
        let mut progress = ended.map_err(|failure| format!("{missed}: {failure}"))?;
        let v1::GoalProgress { failed, deferred, empty, .. } = progress.goals.take().unwrap_or_default();
        if !failed.is_empty() {
            return Err(format!("{missed}: {}", first_of(&failed)));
        }
        Ok(Reached {
            stage: if empty.is_empty() { self.stage } else { Stage::Committed },
            remarks: [deferred, empty].concat(),
            unreachable: unreachable_hosts(&progress).collect(),
            interruption,
        })
    }
}

/// Returns the last progress: the stage is reached, or a goal has failed.
async fn follow(
    client: &mut Client,
    request: &v1::AwaitRequest,
    pool_calls: &watch::Sender<u32>,
    show: &mut impl FnMut(String),
) -> Result<v1::Progress, Failure> {
    let mut stream = client.follow(request.clone()).await?;
    let mut last = None;
    loop {
        // The future outlives each timeout, since it may be reconnecting to another controller.
        let mut next = pin!(stream.next());
        let progress = loop {
            last.iter().map(line).for_each(&mut *show);
            if let Ok(progress) = timeout(INTERVAL, &mut next).await {
                break progress?
                    .ok_or_else(|| Failure::local(Class::Unavailable, "the progress has ended early"))?;
            }
        };
        let is_futile = progress.goals.as_ref().is_some_and(|it| !it.failed.is_empty());
        if progress.is_reached || is_futile {
            return Ok(progress);
        }
        pool_calls.send_replace(progress.pool_calls);
        last = Some(progress);
    }
}

fn first_of(sentences: &[String]) -> String {
    match sentences.split_at_checked(NAMED) {
        Some((first, rest @ [_, ..])) => format!("{}; and {} more", first.join("; "), rest.len()),
        Some(_) | None => sentences.join("; "),
    }
}

/// One warning for each host that does not answer.
fn unreachable_hosts(progress: &v1::Progress) -> impl Iterator<Item = String> {
    progress.waiting_for.iter().filter(|host| host.is_unreachable).map(|host| {
        let detail = in_brackets(&host.detail);
        if host.has_never_answered {
            return format!("host {} has never answered{detail}: {}", host.host, first_contact(&host.host));
        }
        format!("host {} does not answer and is brought up to date when it returns{detail}", host.host)
    })
}

/// The progress in one line.
fn line(progress: &v1::Progress) -> String {
    match progress.pool_calls {
        0 => step(progress),
        calls => {
            let seconds = progress.pool_seconds.max(1);
            format!(
                "{} left in XCP-ng pools, about {seconds} s; {}",
                counted(calls, "tunnel"),
                step(progress)
            )
        }
    }
}

fn step(progress: &v1::Progress) -> String {
    if let Some(goals) = progress.goals.as_ref().filter(|goals| !goals.pending.is_empty()) {
        return first_of(&goals.pending);
    }
    let mut line = format!("{} of {} hosts", progress.hosts_reached, progress.hosts);
    if !progress.planner.is_empty() {
        let _ = write!(line, "; {}", progress.planner);
    }
    let waiting_for: Vec<String> = progress
        .waiting_for
        .iter()
        .take(NAMED)
        .map(|host| format!("{}{}", host.host, in_brackets(&host.detail)))
        .collect();
    if !waiting_for.is_empty() {
        let _ = write!(line, "; waiting for {}", waiting_for.join(", "));
    }
    if progress.waiting_for.len() > NAMED {
        let _ = write!(line, " and {} more", progress.waiting_for.len() - NAMED);
    }
    line
}

fn in_brackets(detail: &str) -> String {
    if detail.is_empty() { String::new() } else { format!(" ({detail})") }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_line_of_progress_names_a_few_hosts() {
        let host = |name: &str, detail: &str| v1::HostProgress {
            host: name.into(),
            detail: detail.into(),
            ..Default::default()
        };
        let names = ["p1/a", "p1/b", "p1/c", "p2/a", "p2/b", "p2/c"];
        let mut waiting_for: Vec<_> = names.iter().map(|name| host(name, "")).collect();
        waiting_for[0].detail = "connecting".into();
        let progress = v1::Progress {
            waiting_for,
            hosts: 9,
            hosts_reached: 3,
            planner: "electing".into(),
            ..Default::default()
        };
        expect!["3 of 9 hosts; electing; waiting for p1/a (connecting), p1/b, p1/c, p2/a and 2 more"]
            .assert_eq(&line(&progress));
    }
}
