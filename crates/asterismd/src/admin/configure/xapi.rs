//! Prepares the XCP-ng pools of a configuration: tests new access data, and resolves network labels.
//!
//! An unchanged pool is not contacted, so a pool that is down does not block other changes.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::{
    ApiError, Reason,
    convert::{self, TrustRequest},
    labels, v1,
};
use asterism_model::{
    Caller, Name, NetworkState, Pool, Refusal, SecretOwner, TransportName, XapiAccess, XapiTrust,
    apply::MAX_POOLS,
    config::{PoolConfig, Request, Resource, TestedAccess},
};
use asterism_planner::gateway::Source;
use asterism_raft::View;
use asterism_xapi::PoolSurvey;
use futures::future::try_join_all;

use super::Configurator;
use crate::{
    admin::{
        pools::{
            password::{StoredLogin, is_stored, trusted_part},
            sealing,
        },
        rotation::cluster_keys,
    },
    keys::secrets::Secret,
    pools::{survey, trust_at_first},
};

/// The transports of pools, with their labels.
type Transports = BTreeMap<Name, Vec<v1::PoolTransport>>;

impl Configurator {
    pub(super) async fn prepare_pools(
        &self,
        caller: &Caller,
        view: &View,
        request: &mut Request,
        passwords: &BTreeMap<String, v1::Secret>,
    ) -> Result<(), ApiError> {
        let pools = &request.wanted.pools;
        // Checked early, to bound the connections that one request opens.
        if pools.len() > MAX_POOLS {
            return Err(Refusal::TooMany { what: "pools".into(), limit: MAX_POOLS }.into());
        }
        let tests = pools.iter().map(|pool| async {
            let tested = self.test_access(caller, &view.state, pool, passwords.get(pool.name.as_str())).await;
            tested.map_err(|error| error.of(&Resource::Pool(pool.name.clone())))
        });
        let mut transports = Transports::new();
        for (pool, tested) in pools.iter().zip(try_join_all(tests).await?) {
            let Some((access, seen)) = tested else { continue };
            request.accesses.insert(pool.name.clone(), access);
            transports.insert(pool.name.clone(), networks_of(&seen));
        }
        for network in &mut request.wanted.networks {
            let resource = Resource::Network(network.name.clone());
            if let Some(gateway) = &mut network.gateway {
                let surveyed = request.accesses.get(&gateway.pool).map(|it| &it.inventory);
                self.writer
                    .resolve_gateway(&network.name, gateway, Source::File, surveyed)
                    .map_err(|error| error.of(&resource))?;
            }
            for (pool, attachment) in network.pools.iter_mut().filter(|(_, it)| it.transport.is_none()) {
                let Some(label) = attachment.xapi_network.take() else { continue };
                let transport = self.resolve_label(view, &mut transports, pool, &label);
                attachment.transport = Some(transport.map_err(|error| error.of(&resource))?);
            }
        }
        Ok(())
    }

    /// Logs in if the pool is new or its access differs. `None` if there is nothing to store.
    async fn test_access(
        &self,
        caller: &Caller,
        state: &NetworkState,
        pool: &PoolConfig,
        password: Option<&v1::Secret>,
    ) -> Result<Option<(TestedAccess, PoolSurvey)>, ApiError> {
        let current = state.pool_named(&pool.name);
        let known = current.and_then(Pool::xapi);
        // The plan refuses to turn a static pool into an XCP-ng pool.
        let is_static = current.is_some() && known.is_none();
        let Some(wanted) = pool.xapi.as_ref().filter(|_| !is_static) else { return Ok(None) };
        let asked = convert::access_from_config(wanted, password)?;
        let is_satisfied = known.is_some_and(|known| wanted.is_satisfied_by(&known.access));
        let keys = cluster_keys(&self.credentials)?;
        let given = asked.password.map(|given| Secret::new(given.text));
        let has_new_password =
            given.as_ref().is_some_and(|given| !known.is_some_and(|known| is_stored(&keys, known, given)));
        if is_satisfied && !has_new_password {
            return Ok(None);
        }
        let trust = match (asked.trust, known) {
            (Some(given @ TrustRequest::Given(_)), _) if !is_satisfied => given,
            (_, Some(known)) => TrustRequest::Given(known.access.trust.clone()),
            (_, None) => TrustRequest::FirstUse,
        };
        let (addresses, user, uuid) = (asked.addresses, wanted.user.clone(), known.map(|known| known.uuid));
        let config = |password: &Secret, trust: &TrustRequest| {
            self.pools.with(addresses.clone(), &user, password, trust_at_first(trust), uuid)
        };
        let (seen, password) = match (given, known) {
            (Some(given), _) => (survey(&config(&given, &trust)).await?, given),
            (None, Some(known)) => {
                let login = StoredLogin {
                    consensus: &self.consensus,
                    caller,
                    pool: &pool.name,
                    known,
                    addresses: &addresses,
                };
                // The other fingerprints may be outdated ones, which the pool's report replaces.
                let part = trusted_part(&trust, &known.access.trust);
                let used = part.as_ref().unwrap_or(&trust);
                let password = login.password(&keys, used).await?;
                let seen = survey(&config(&password, used)).await;
                let needs_all = seen.as_ref().map_or_else(
                    |error| matches!(error, ApiError::Pool { reason: Reason::XapiFingerprint, .. }),
                    |seen| !reports_all(seen),
                );
                if part.is_some() && needs_all {
                    return Err(login.deny().await);
                }
                (seen?, password)
            }
            (None, None) => {
                let problem = "a new pool needs a password".into();
                return Err(ApiError::Pool { reason: Reason::PasswordMissing, field: "access", problem });
            }
        };
        let trust = confirmed_trust(trust, &seen);
        let is_same = |it: &XapiAccess| (&it.addresses, &it.user, &it.trust) == (&addresses, &user, &trust);
        if !has_new_password && known.is_some_and(|known| is_same(&known.access)) {
            return Ok(None);
        }
        let inventory = seen.inventory.clone().ok_or_else(|| ApiError::Pool {
            reason: Reason::XapiFailed,
            field: "access.addresses",
            problem: "the pool's list of hosts is incomplete; try again".into(),
        })?;
        let key = keys.current(state.secrets_key()).map_err(sealing)?;
        let password = key.seal(SecretOwner::XapiPassword(seen.uuid), &password).map_err(sealing)?;
        let access = XapiAccess { addresses, user, password, trust };
        Ok(Some((TestedAccess { access, inventory, has_new_password }, seen)))
    }

    fn resolve_label(
        &self,
        view: &View,
        transports: &mut Transports,
        pool: &Name,
        label: &str,
    ) -> Result<TransportName, ApiError> {
        if !transports.contains_key(pool) {
            let query = v1::ListPoolsRequest { pool: Some(pool.to_string()), consistency: 0 };
            let xapi = self.reader.pools(view, &query)?.pools.pop().and_then(|pool| pool.xapi);
            let xapi = xapi.ok_or_else(|| Refusal::PoolIsStatic { pool: pool.clone() })?;
            transports.insert(pool.clone(), xapi.transports);
        }
        let bridge = labels::choose(pool.as_str(), &transports[pool], label)?;
        Ok(bridge.parse().map_err(|error| convert::FieldError::new("pools", error))?)
    }
}

/// If the pool reports the certificates of all hosts, they replace the given fingerprints, as they do at each
/// change of its inventory. An outdated fingerprint in a file is therefore not a change.
fn confirmed_trust(trust: TrustRequest, seen: &PoolSurvey) -> XapiTrust {
    let mut fingerprints = match trust {
        TrustRequest::Given(authority @ XapiTrust::Authority(_)) => return authority,
        TrustRequest::Given(XapiTrust::Fingerprints(given)) if !reports_all(seen) => given,
        TrustRequest::Given(XapiTrust::Fingerprints(_)) | TrustRequest::FirstUse => BTreeSet::new(),
    };
    fingerprints.extend(seen.hosts.values().filter_map(|host| host.fingerprint).chain(seen.certificate));
    XapiTrust::Fingerprints(fingerprints)
}

fn reports_all(seen: &PoolSurvey) -> bool {
    seen.hosts.values().all(|host| host.fingerprint.is_some())
}

fn networks_of(seen: &PoolSurvey) -> Vec<v1::PoolTransport> {
    let usable = seen.networks.iter().filter(|it| it.hosts.values().any(Option::is_some));
    usable
        .map(|it| v1::PoolTransport {
            name: it.bridge.clone(),
            label: it.label.clone(),
            ..Default::default()
        })
        .collect()
}
