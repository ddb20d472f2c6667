//! The client of a command.

use anyhow::{Result, anyhow};
use asterism_api::Client;

use crate::{
    connection::ConnectionArgs,
    exit::Problem,
    health::{Check, Report},
    output,
};

/// The client of one command.
pub struct Context {
    pub client: Client,
    pub connection: ConnectionArgs,
}

impl Context {
    pub fn connect(connection: &ConnectionArgs) -> Result<Self> {
        let client = connection.client()?.on_delay(output::notice);
        Ok(Self { client, connection: connection.clone() })
    }

    /// The results of these checks, also for the caller's certificate.
    ///
    /// # Errors
    /// No controller answers.
    pub async fn diagnose(&mut self, checks: &[Check]) -> Result<Report> {
        Ok(Report::ask(&mut self.client, checks, self.connection.own_certificate()).await?)
    }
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
