//! Checks the way to a pool's XAPI. Sends no request, so it can't lock the pool's account.

use std::{panic::resume_unwind, time::Duration};

use tokio::{task::JoinSet, time::sleep};

use crate::{
    TrustError, XapiConfig,
    connection::{ConnectError, Dialer},
};

/// How long only the first address is tried.
const HEAD_START: Duration = Duration::from_secs(1);

/// Why no address of a pool was reached.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error("the pool has no address")]
    NoAddress,
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
}

/// Succeeds if any address of the pool accepts a connection, with a trusted certificate.
pub async fn check(config: &XapiConfig) -> Result<(), CheckError> {
    let mut attempts = JoinSet::new();
    for address in config.addresses.iter().chain(config.members.difference(&config.addresses)) {
        let (address, trust, deadline) = (address.clone(), config.trust.clone(), config.deadlines.connect);
        let delay = if attempts.is_empty() { Duration::ZERO } else { HEAD_START };
        attempts.spawn(async move {
            sleep(delay).await;
            Ok(Dialer::new(address, &trust, deadline)?.dial().await?)
        });
    }
    let mut first_error = None;
    while let Some(attempt) = attempts.join_next().await {
        match attempt {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => first_error = first_error.or(Some(error)),
            Err(failed) if failed.is_panic() => resume_unwind(failed.into_panic()),
            // The runtime is shutting down.
            Err(_) => {}
        }
    }
    Err(first_error.unwrap_or(CheckError::NoAddress))
}
