//! Finds the pool's master among all known addresses.
//!
//! The last master, or else the operator's first address, gets a head start. All other addresses are then
//! tried in parallel, and slaves redirect to their master. The first master of the expected pool wins. Former
//! masters, ejected hosts and unrelated servers may answer too, so [`Session::open`] checks each one.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::resume_unwind,
    sync::Arc,
};

use asterism_model::XapiAddress;
use tokio::{task::JoinSet, time::timeout};

use crate::{config::XapiConfig, error::XapiError, refusals::Refusals, session::Session};

/// An address and the result of logging in there.
type Attempt = (XapiAddress, Result<Session, XapiError>);

/// Tries `last_master` or the first configured address, which is usually enough since a slave names its
/// master. Then also tries the other configured addresses and `members`. Skips addresses that recently
/// refused the account.
pub(crate) async fn find_master(
    config: &XapiConfig,
    last_master: Option<&XapiAddress>,
    members: &BTreeSet<XapiAddress>,
    refusals: &mut Refusals,
) -> Result<Session, XapiError> {
    refusals.begin();
    let mut search = Search {
        config: Arc::new(config.clone()),
        running: JoinSet::new(),
        tried: BTreeMap::new(),
        errors: vec![],
    };
    if let Some(first) = last_master.or(config.addresses.first()) {
        search.try_address(first.clone(), 0, refusals);
        let head_start = search.run(refusals);
        if let Ok(Some(session)) = timeout(config.deadlines.head_start, head_start).await {
            return Ok(session);
        }
    }
    for address in [&config.addresses, &config.members, members].into_iter().flatten() {
        search.try_address(address.clone(), 0, refusals);
    }
    search.run(refusals).await.ok_or_else(|| search.failed())
}

struct Search {
    config: Arc<XapiConfig>,
    running: JoinSet<Attempt>,
    /// The addresses tried, each with the number of redirects that led to it.
    tried: BTreeMap<XapiAddress, usize>,
    errors: Vec<XapiError>,
}

impl Search {
    fn try_address(&mut self, address: XapiAddress, hints: usize, refusals: &mut Refusals) {
        if self.tried.contains_key(&address) {
            return;
        }
        self.tried.insert(address.clone(), hints);
        if !refusals.may_try(&address) {
            let user = self.config.user.clone();
            self.errors.push(XapiError::LoginDelayed { address, user });
            return;
        }
        let config = Arc::clone(&self.config);
        self.running.spawn(async move {
            let session = Session::open(&config, &address).await;
            (address, session)
        });
    }

    /// Collects attempts until one succeeds. Cancel-safe. An attempt's panic continues in the caller.
    async fn run(&mut self, refusals: &mut Refusals) -> Option<Session> {
        while let Some(attempt) = self.running.join_next().await {
            match attempt {
                Ok((_, Ok(session))) => return Some(session),
                Ok((address, Err(error))) => self.handle_error(&address, error, refusals),
                Err(failed) if failed.is_panic() => resume_unwind(failed.into_panic()),
                // The runtime is shutting down.
                Err(_) => {}
            }
        }
        None
    }

    fn handle_error(&mut self, address: &XapiAddress, error: XapiError, refusals: &mut Refusals) {
        let hints = self.tried.get(address).copied().unwrap_or_default();
        if let XapiError::Slave { master, .. } = &error
            && hints < self.config.limits.hints
        {
            self.try_address(master.clone(), hints + 1, refusals);
        }
        if let XapiError::Authentication { .. } | XapiError::Authorization { .. } = &error {
            refusals.note(address, &error, &self.config);
        }
        self.errors.push(error);
    }

    fn failed(mut self) -> XapiError {
        match self.errors.len() {
            0 => XapiError::NoAddress,
            1 => self.errors.remove(0),
            _ => XapiError::NoMaster { attempts: self.errors },
        }
    }
}
