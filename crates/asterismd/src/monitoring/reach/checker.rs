//! Tries new connections from this controller, with the files that it would use as leader.

use std::{error::Error, time::Duration};

use asterism_api::{ApiError, FieldError, v1};
use asterism_deadline::timeout;
use asterism_model::{NetworkState, NodeId, chain};
use asterism_ovsdb::SessionConfig;
use asterism_planner::reach::{SAMPLE, Target};
use asterism_raft::Replica;
use futures::future::join_all;
use tokio::{runtime::Handle, sync::watch};

use super::{from_proto, to_proto};
use crate::{
    base::clock::Clock,
    keys::{credentials::CredentialState, tunnel_keys::open_secret},
    leader::session_config,
    pools::PoolAccess,
};

/// The time for one check: five round trips of 300 ms, and a lost packet. A handover waits this long.
pub(super) const DEADLINE: Duration = Duration::from_secs(3);

/// Answers `CheckReach`.
#[derive(Clone)]
pub struct Checker {
    pub node: NodeId,
    pub replica: Replica,
    pub clock: Clock,
    pub sessions: SessionConfig,
    pub credentials: watch::Receiver<CredentialState>,
    /// Handshakes must not delay heartbeats, and must not time out behind the leader's loop.
    pub thread: Handle,
}

impl Checker {
    pub async fn answer(&self, request: v1::CheckReachRequest) -> Result<v1::CheckReachResponse, ApiError> {
        if request.targets.len() > SAMPLE {
            let problem = format!("there are too many; expected at most {SAMPLE}");
            return Err(FieldError::new("targets", problem).into());
        }
        let checks = request.targets.into_iter().filter_map(from_proto).map(|target| {
            let this = self.clone();
            self.thread.spawn(async move {
                let error = this.check(target).await?.err();
                Some(v1::ReachResult { target: Some(to_proto(target)), error })
            })
        });
        let results: Result<Vec<_>, _> = join_all(checks).await.into_iter().collect();
        let results = results.map_err(|failed| ApiError::Internal(failed.to_string()))?;
        Ok(v1::CheckReachResponse {
            results: results.into_iter().flatten().collect(),
            may_lead: self.clock.error().is_none()
                && self.replica.refusal().is_none()
                && !self.replica.disk_hangs(),
        })
    }

    pub(super) fn check_secret(&self, state: &NetworkState) -> Result<(), String> {
        open_secret(state, self.credentials.borrow().credentials.keys.as_ref()).map(drop)
    }

    /// `None` if this controller's state lacks the target.
    async fn check(&self, target: Target) -> Option<Result<(), String>> {
        let state = self.replica.read_stale().state;
        let own = self.credentials.borrow().credentials.clone();
        Some(match target {
            Target::Host(host) => {
                let endpoint = &state.hosts().get(&host)?.ovsdb;
                let config = SessionConfig { tls: own.static_hosts.clone(), ..self.sessions.clone() };
                match session_config(&config, own.identity.as_ref(), host, &state) {
                    Ok(config) => in_time(asterism_ovsdb::check(endpoint.clone(), &config)).await,
                    Err(why) => Err(why),
                }
            }
            Target::Xapi(pool) => {
                let pool = state.pools().get(&pool)?;
                match PoolAccess::new(self.node, own.keys.clone(), None).config(&state, pool, pool.xapi()?) {
                    Ok(config) => in_time(asterism_xapi::check(&config)).await,
                    Err(error) => Err(chain(&error)),
                }
            }
            Target::TunnelSecret => state.tunnel_secret().map(|_| self.check_secret(&state))?,
        })
    }
}

async fn in_time<E: Error + 'static>(check: impl Future<Output = Result<(), E>>) -> Result<(), String> {
    let result = timeout(DEADLINE, check).await.map_err(|_| format!("no answer within {DEADLINE:?}"))?;
    result.map_err(|error| chain(&error))
}
