//! Checks and commits operators' changes of the replicated state.

mod draft;
mod duplicate_hosts;
mod firewall;
mod gateway;
mod moves;
mod tunnel_secret;

use std::sync::{Arc, OnceLock};

use asterism_api::{ApiError, FieldError, Reason, convert, labels, v1};
use asterism_model::{Caller, NetworkSpec, NetworkState, Operation, PrivateNetwork, RequestId, bridge_name};
use tokio::{
    sync::{Mutex, watch},
    time::Instant,
};
use tracing::info;

pub use self::draft::Draft;
use super::{propose::Proposer, read::Reader, receipts::Receipts};
use crate::{
    base::{busy::run_blocking, consensus::Consensus},
    controller::traces::Traces,
    keys::credentials::CredentialState,
    leader::LeaderWatch,
    monitoring::live,
    pools::PoolAccess,
};

/// Commits changes on the leader.
#[derive(Clone)]
pub struct Writer {
    pub(super) consensus: Consensus,
    pub(super) proposer: Proposer,
    pub(super) reader: Reader,
    pub(super) view: LeaderWatch,
    pub(super) credentials: watch::Receiver<CredentialState>,
    pub(super) pools: PoolAccess,
    pub(super) receipts: Receipts,
    pub(super) traces: Traces,
    pub(super) gateway_lock: Arc<Mutex<()>>,
}

impl Writer {
    pub async fn write(&self, caller: Caller, request: v1::WriteRequest) -> Result<v1::Receipt, ApiError> {
        let request_id = request.request_id.map(convert::request_id_from_proto);
        // A retry gets its first answer, even if a label has changed or its pool is down by now.
        let prepared = async {
            let operation = self.resolve(&caller, request).await?;
            self.admit(&self.draft(self.consensus.state(), &operation)?).await?;
            Ok::<_, ApiError>(operation)
        };
        let operation = match prepared.await {
            Ok(operation) => operation,
            Err(error) => {
                let view = self.consensus.replica.read_stale();
                let reply = request_id.and_then(|id| view.state.answered(id)).ok_or(error)?;
                return Ok(convert::receipt(view.index, reply.clone())?);
            }
        };
        if let Some(secret) = self.first_tunnel_secret(&operation)? {
            self.commit(caller.clone(), secret, None).await?;
        }
        self.commit(caller, operation, request_id).await
    }

    /// The operation of a request, with what the replicated state does not know.
    pub async fn resolve(&self, caller: &Caller, request: v1::WriteRequest) -> Result<Operation, ApiError> {
        let mut operation = run_blocking(|| convert::operation_from_request(&request, caller.role))?;
        if !request.xapi_attachments.is_empty() {
            let view = self.consensus.read().await?;
            for (name, attachment) in request.xapi_attachments {
                let query = v1::ListPoolsRequest { pool: Some(name), ..Default::default() };
                for pool in run_blocking(|| self.reader.pools(&view, &query))?.pools {
                    labels::attach(&mut operation, &pool, &attachment)?;
                }
            }
        }
        if let Operation::RestoreNetwork { network, from } = &mut operation {
            let state = self.consensus.read().await?.state;
            *from = run_blocking(|| self.reader.deleted_with_vms(&state, network))?.map(Box::new);
        }
        self.resolve_gateway_of(&mut operation)?;
        Ok(operation)
    }

    /// Checks what the replicated state does not know, and returns warnings.
    pub async fn admit(&self, draft: &Draft<'_>) -> Result<Vec<String>, ApiError> {
        self.check_move(draft.operation)?;
        let warnings = [self.check_gateways(draft)?, self.check_firewalls(draft)?].concat();
        self.require_free_key(draft.operation)?;
        require_free_bridges(draft)?;
        self.require_distinct_hosts(draft).await?;
        Ok(warnings)
    }

    pub fn draft<'a>(
        &self,
        state: Arc<NetworkState>,
        operation: &'a Operation,
    ) -> Result<Draft<'a>, ApiError> {
        Ok(Draft { state, operation, first: self.first_tunnel_secret(operation)?, next: OnceLock::new() })
    }

    /// If two tunnels have the same key and the same ends, the switch gives the frames of both to one of
    /// them. Other software may have used the key first.
    pub fn require_free_key(&self, operation: &Operation) -> Result<(), ApiError> {
        let state = self.consensus.state();
        let spec = if let Operation::RestoreNetwork { network, from } = operation {
            from.as_deref().or(state.deleted_named(network).next()).map(|deleted| &deleted.spec)
        } else if let Operation::CreateNetwork(spec) = operation {
            Some(spec)
        } else {
            None
        };
        let Some(NetworkSpec { vni: Some(vni), .. }) = spec else { return Ok(()) };
        let shown = self.view.borrow().clone();
        for lane in shown.leading.iter().flat_map(|leading| &leading.lanes) {
            let foreign = lane.picture.iter().flat_map(|picture| &picture.foreign_tunnels);
            if let Some(tunnel) = foreign.into_iter().find(|tunnel| tunnel.key == Some(*vni)) {
                let host = state.host_label(lane.host);
                let problem = format_args!(
                    "{vni} is the key of tunnel {} on {host}, which is not Asterism's; choose another, or omit it",
                    tunnel.name
                );
                return Err(FieldError::new("vni", problem).into());
            }
        }
        Ok(())
    }

    /// Proposes an operator's change, and records the result in the log, the metrics and the traces. This
    /// controller leads, or did a moment ago.
    pub async fn commit(
        &self,
        caller: Caller,
        operation: Operation,
        request_id: Option<RequestId>,
    ) -> Result<v1::Receipt, ApiError> {
        self.require_no_lost_changes()?;
        let _lock = self.admit_gateways(&operation).await?;
        let (described, by) = (format!("{operation:?}"), caller.to_string());
        let mut trace = self.traces.change(&described, &caller);
        let since = Instant::now();
        let proposing = trace.step("propose");
        let proposed = self.proposer.propose(caller, operation, request_id).await;
        drop(proposing);
        let proposed = proposed.inspect_err(|error| {
            trace.fail(error);
            self.receipts.failed();
        })?;
        match convert::receipt(proposed.index, proposed.reply) {
            Ok(receipt) => {
                let v1::Receipt { index, revision, .. } = receipt;
                info!(index, revision, by, operation = described, "applied");
                trace.committed(index, revision);
                self.receipts.committed(revision, since, trace);
                Ok(receipt)
            }
            Err(refusal) => {
                info!(index = proposed.index, %refusal, by, operation = described, "refused");
                trace.fail(&refusal);
                self.receipts.refused();
                Err(refusal.into())
            }
        }
    }

    /// The checks of [`Self::commit`], for a dry run.
    pub async fn check(&self, operation: &Operation) -> Result<(), ApiError> {
        self.require_no_lost_changes()?;
        let Err(refusal) = self.consensus.state().check_open(operation) else { return Ok(()) };
        Err(self.proposer.closed(refusal).await)
    }

    /// Refuses changes while there is a loss. They might be given up together with this state, and might get
    /// ids that lost networks have on hosts.
    fn require_no_lost_changes(&self) -> Result<(), ApiError> {
        let Some(lost) = live::losses::on_hosts(&self.consensus.state(), &self.view.borrow()) else {
            return Ok(());
        };
        let cause = match lost.backup_at_ms {
            Some(_) => "hosts may have changes that the restored backup lacks",
            None => "this cluster has lost changes that it had acknowledged, and hosts still have them",
        };
        let problem = format!(
            "{cause} ({}): nothing can be \
            changed until an operator has decided how to continue; `asterctl doctor` shows the options",
            some_of(&lost.hosts)
        );
        Err(ApiError::Members { reason: Reason::ChangesLost, problem })
    }
}

/// `p1/a`, `p1/a and 5 more`
fn some_of(hosts: &[String]) -> String {
    match hosts {
        [] => String::new(),
        [one] => one.clone(),
        [one, others @ ..] => format!("{one} and {} more", others.len()),
    }
}

/// Refuses to bring a network to a pool in which its bridge is taken. It would not work there.
fn require_free_bridges(draft: &Draft<'_>) -> Result<(), ApiError> {
    let state = &draft.state;
    let inventories = state.pools().values().filter_map(|it| Some((it, it.xapi()?.inventory.as_ref()?)));
    for (pool, id) in inventories.flat_map(|(pool, it)| it.taken.iter().map(move |id| (pool, id))) {
        let Ok(next) = draft.next() else { break };
        let spans_pool = |network: &&PrivateNetwork| network.pools.contains_key(&pool.id);
        if let Some(network) = next.networks().get(id).filter(spans_pool)
            && state.networks().get(id).filter(spans_pool).is_none()
            && next.is_bridge_taken(network, pool.id)
        {
            let bridge = bridge_name(*id);
            let problem = format_args!(
                "{} needs bridge {bridge}, which another network of pool {} has; move that network's VMs, and \
                 delete it. `xe network-list bridge={bridge}` shows it",
                network.name, pool.name
            );
            return Err(FieldError::new("pools", problem).into());
        }
    }
    Ok(())
}
