//! Knows hosts by their keys, and finds out which of them still trust a replaced CA (ADR 65).

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::{
    FeatureLevel, Host, HostId, NetworkState, Operation,
    host_access::{HostAccessReport, HostKey, OtherKey},
};
use asterism_ovsdb::{Identity, KeyCheck, SessionConfig};
use asterism_raft::Replica;
use futures::{StreamExt as _, stream};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::debug;

use super::{LeaderWatch, PROPOSAL_DEADLINE, session_config};
use crate::{
    base::clock::Clock,
    keys::credentials::{CredentialState, Credentials, open_replacement},
};

/// How often new keys are recorded.
const KEYS_EVERY: Duration = Duration::from_millis(250);
/// The pause between two rounds of probes. Each takes a handshake with every host that trusts a former CA.
const PROBES_EVERY: Duration = Duration::from_secs(5);
const PROBES_AT_A_TIME: usize = 4;
const PROBE_DEADLINE: Duration = Duration::from_secs(5);
/// Keeps a report far below the largest entry of the log.
const KEYS_PER_REPORT: usize = 500;

/// Compares the key of each new session with the state, and keeps those that the state lacks.
pub struct HostKeys {
    replica: Replica,
    unrecorded: Mutex<BTreeMap<HostId, HostKey>>,
    /// The hosts with a new session. Each may have returned with an older disk, and so with a former CA.
    returned: Mutex<BTreeSet<HostId>>,
}

impl HostKeys {
    pub fn new(replica: Replica) -> Self {
        Self { replica, unrecorded: Mutex::default(), returned: Mutex::default() }
    }

    fn unrecorded(&self) -> MutexGuard<'_, BTreeMap<HostId, HostKey>> {
        self.unrecorded.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn returned(&self) -> MutexGuard<'_, BTreeSet<HostId>> {
        self.returned.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KeyCheck for HostKeys {
    fn admit(&self, host: HostId, key: HostKey) -> Result<(), OtherKey> {
        let state = self.replica.read_stale().state;
        state.require_key_of(host, key)?;
        if state.host_access().keys.get(&host) != Some(&key) {
            self.unrecorded().insert(host, key);
        }
        if state.host_access().refusing.contains(&host) {
            self.returned().insert(host);
        }
        Ok(())
    }
}

impl std::fmt::Debug for HostKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HostKeys")
    }
}

/// The task of one leadership that records keys and refusals.
pub struct Recorder {
    pub keys: Arc<HostKeys>,
    pub epoch: u64,
    pub clock: Clock,
    pub view: LeaderWatch,
    pub sessions: SessionConfig,
    pub credentials: watch::Receiver<CredentialState>,
}

impl Recorder {
    pub async fn run(self) {
        tokio::join!(self.record_keys(), self.record_refusals());
    }

    async fn record_keys(&self) {
        loop {
            sleep(KEYS_EVERY).await;
            let keys: BTreeMap<_, _> =
                self.keys.unrecorded().iter().take(KEYS_PER_REPORT).map(|(id, key)| (*id, *key)).collect();
            if !keys.is_empty()
                && self.state().level() >= FeatureLevel::HOST_ACCESS
                && self.report(HostAccessReport { keys: keys.clone(), ..HostAccessReport::default() }).await
            {
                self.keys.unrecorded().retain(|host, key| keys.get(host) != Some(key));
            }
        }
    }

    async fn record_refusals(&self) {
        loop {
            sleep(PROBES_EVERY).await;
            let mut returned = take(&mut *self.keys.returned());
            let state = self.state();
            let refuses = self.probe_all(&state, &returned).await.unwrap_or_default();
            let Some(replacement) = &state.host_access().replacement else { continue };
            let mut changed = refuses.clone();
            changed.retain(|host, refuses| *refuses != state.host_access().refusing.contains(host));
            let with = |answer: bool| changed.keys().copied().filter(|it| changed[it] == answer).collect();
            let refusing = Some((replacement.authority, with(true)));
            let report = HostAccessReport { refusing, relapsed: with(false), ..HostAccessReport::default() };
            if changed.is_empty() || self.report(report).await {
                returned.retain(|host| !refuses.contains_key(host));
            }
            self.keys.returned().extend(returned.intersection(&state.host_access().refusing));
        }
    }

    /// Whether each host refuses the former CAs, of those that may trust one or have `returned`. A host
    /// without a clear answer is missing.
    async fn probe_all(
        &self,
        state: &NetworkState,
        returned: &BTreeSet<HostId>,
    ) -> Option<BTreeMap<HostId, bool>> {
        let shown = self.view.borrow().clone();
        let evidence = &shown.leading.as_ref()?.evidence;
        let returned = state.hosts_with_tls().filter(|it| returned.contains(&it.id));
        let hosts = state.hosts_trusting_former_ca().chain(returned);
        let hosts = Vec::from_iter(hosts.filter(|it| evidence.answers(it.id)));
        hosts.first()?;
        let own = self.credentials.borrow().credentials.clone();
        // The status of this controller says why the secret can't be opened.
        let probe = open_replacement(state, own.keys.as_ref()).ok()??.probe();
        let probe = Identity { certificate_pem: probe.certificate_pem.into(), key_pem: probe.key_pem.into() };
        let probes = Vec::from_iter(hosts.iter().map(|host| self.refuses(state, &own, &probe, host)));
        let answers: Vec<_> = stream::iter(probes).buffer_unordered(PROBES_AT_A_TIME).collect().await;
        Some(answers.into_iter().flatten().collect())
    }

    /// The host's id, and whether it refuses the probe. TLS 1.3 may report that as a broken connection, so a
    /// refusal counts only before and after a connection that the host accepts.
    async fn refuses(
        &self,
        state: &NetworkState,
        own: &Credentials,
        probe: &Identity,
        host: &Host,
    ) -> Option<(HostId, bool)> {
        let config = SessionConfig { tls: own.static_hosts.clone(), ..self.sessions.clone() };
        let usual = session_config(&config, own.identity.as_ref(), host.id, state).ok()?;
        let mut probing = usual.clone();
        probing.tls.as_mut()?.identity = Some(probe.clone());
        for (config, must_pass) in [(&probing, false), (&usual, true), (&probing, false)] {
            let checked =
                timeout(PROBE_DEADLINE, asterism_ovsdb::check(host.ovsdb.clone(), config)).await.ok()?;
            if checked.is_ok() != must_pass {
                return checked.is_ok().then_some((host.id, false));
            }
        }
        Some((host.id, true))
    }

    /// Whether the report is in the log.
    async fn report(&self, report: HostAccessReport) -> bool {
        let operation = Operation::RecordHostAccess(HostAccessReport { epoch: self.epoch, ..report });
        let proposed = self.keys.replica.propose(operation, None, self.clock.wall(), PROPOSAL_DEADLINE).await;
        proposed.inspect_err(|error| debug!(%error, "the hosts' keys are not recorded yet")).is_ok()
    }

    fn state(&self) -> Arc<NetworkState> {
        self.keys.replica.read_stale().state
    }
}
