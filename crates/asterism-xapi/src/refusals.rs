//! Tracks refused logins and delays retries, so that no directory service locks the account.

use std::{collections::BTreeMap, sync::Arc};

use asterism_model::XapiAddress;
use tokio::time::Instant;

use crate::{config::XapiConfig, error::XapiError};

/// The refusals since the last successful login.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    /// The earliest time to retry each address.
    until: BTreeMap<XapiAddress, Instant>,
    count: u32,
    last: Option<Arc<XapiError>>,
    /// Whether this search has retried an address. Only one is retried, since several may lead to the same
    /// host.
    has_tried_again: bool,
}

impl Refusals {
    /// For an account that reached the limit before this session: the next refusal starts the long pause.
    pub(crate) fn of_earlier(config: &XapiConfig) -> Self {
        Self { count: config.limits.refusals, ..Self::default() }
    }

    /// Starts a new search.
    pub(crate) fn begin(&mut self) {
        self.has_tried_again = false;
    }

    /// Whether the address may be tried now. If so, the attempt counts as made.
    pub(crate) fn may_try(&mut self, address: &XapiAddress) -> bool {
        let Some(until) = self.until.get(address) else { return true };
        let may = *until <= Instant::now() && !self.has_tried_again;
        self.has_tried_again |= may;
        may
    }

    pub(crate) fn note(&mut self, address: &XapiAddress, error: &XapiError, config: &XapiConfig) {
        self.count = self.count.saturating_add(1);
        self.last = Some(Arc::new(error.clone()));
        let now = Instant::now();
        self.until.insert(address.clone(), now + config.deadlines.refused);
        if self.is_given_up(config) {
            self.until.values_mut().for_each(|until| *until = now + config.deadlines.refused_again);
        }
    }

    fn is_given_up(&self, config: &XapiConfig) -> bool {
        self.count >= config.limits.refusals
    }

    /// Converts a refusal to [`XapiError::GivenUp`] once the limit is reached.
    pub(crate) fn judge(&self, error: XapiError, config: &XapiConfig) -> XapiError {
        if !self.is_given_up(config) || !error.is_refusal() {
            return error;
        }
        XapiError::GivenUp { user: config.user.clone(), refusals: self.count, refusal: self.last.clone() }
    }
}
