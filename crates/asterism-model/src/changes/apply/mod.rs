//! Applies committed commands to the state.
//!
//! `apply` is total and deterministic. It reads no clock, randomness, environment or hash order. It never
//! panics, since that would stop every controller at the same entry permanently. A refused command changes
//! only the time, its session and the audit trail. The planner chooses centers; `apply` only checks the
//! choice.
//!
//! A command passes through these layers, from the outside in:
//!
//! 1. `apply` advances the clock, and answers a retry from its session.
//! 2. `execute_and_audit` adds the audit entries of an operator's command.
//! 3. `carry_out` updates the trunks and the [unseen changes](crate::unseen) after the operation.
//! 4. `dispatch` adds the old and new values to the operation's event. Each step of a batch starts here.
//! 5. `call_handler` checks the feature level, and calls the operation's function in one of this folder's
//!    files.

mod access;
mod adoption;
mod alarms;
mod audit;
mod batch;
mod clock;
mod firewall;
mod fit;
mod gateway;
mod host;
mod host_access;
mod host_update;
mod identity;
mod inventory;
mod migration;
mod moves;
mod network;
mod pool;
mod rename;
mod shape;
mod subnet;
pub mod timeline;
mod topology;
mod trunk;
mod undo;
mod unseen;

use std::sync::Arc;

pub(crate) use self::{
    host::TRANSPORT_MTU,
    network::{MAX_DESCRIPTION, MIN_MTU},
};
use crate::{
    base::{
        id::{ClusterId, NodeId, SessionId},
        name::Name,
    },
    changes::config::ResourceBefore,
    state::{
        ClusterIdentity, NetworkState, Timestamp,
        cluster::{
            level::FeatureLevel,
            membership::MemberChange,
            secret::{ReencryptedSecret, SealedSecret},
            session::{MAX_IDLE_MS, MAX_SESSIONS, Session},
            settings::SettingsChange,
        },
        networks::trunk::SharedEvent,
        records::event::{Event, EventKind, MAX_EVENTS},
        requests::{
            command::{Command, Effect, Operation, Reply, RequestId},
            refusal::Refusal,
        },
    },
};

pub use self::{host::MAX_HOSTS, network::MAX_NETWORKS, pool::MAX_POOLS};

/// The result of one operation.
type ApplyResult = Result<Effect, Refusal>;

/// The order in which sessions make room for a new one. The least recently used goes first, since it is the
/// least likely to see a retry. Among equals, the one that was opened first goes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EvictionOrder {
    last_used: Timestamp,
    id: SessionId,
}

impl NetworkState {
    /// Applies one committed command and returns its result.
    pub fn apply(&mut self, command: &Command) -> Reply {
        self.clock = self.clock.max(command.at);
        self.expire_sessions();
        self.expire_tokens(command.at);
        let Some(request) = command.request else {
            return self.execute_and_audit(command);
        };
        match self.admit(request) {
            Err(refusal) => {
                let reply = Reply::Refused(refusal);
                self.audit_change(command, &reply, Vec::new());
                reply
            }
            // The audit trail already has this request.
            Ok(Some(earlier)) => earlier,
            Ok(None) => {
                let reply = self.execute_and_audit(command);
                // Absent if the operation opened a session and this one was the oldest.
                if let Some(session) = self.sessions.get_mut(&request.session) {
                    *session =
                        Session { last_used: self.clock, last: Some((request.sequence, reply.clone())) };
                }
                reply
            }
        }
    }

    /// The state that an operation would lead to.
    ///
    /// # Errors
    /// The state refuses the operation.
    pub fn after(&self, operation: &Operation) -> Result<Self, Refusal> {
        let mut next = self.clone();
        next.carry_out(operation).map(|_| next)
    }

    /// Checks a request against its session. Returns the earlier reply if the request is a retry.
    fn admit(&self, request: RequestId) -> Result<Option<Reply>, Refusal> {
        let unknown = Refusal::UnknownSession { session: request.session };
        Ok(self.sessions.get(&request.session).ok_or(unknown)?.admit(request)?.cloned())
    }

    /// Executes a command, and adds its audit entries.
    fn execute_and_audit(&mut self, command: &Command) -> Reply {
        let before = self.resources_before(command);
        let reply = self.execute(&command.operation);
        self.audit_change(command, &reply, before);
        reply
    }

    fn execute(&mut self, operation: &Operation) -> Reply {
        match self.carry_out(operation) {
            Ok(effect) => Reply::Applied { revision: self.revision, effect },
            Err(refusal) => Reply::Refused(refusal),
        }
    }

    /// Makes the change, and then updates what follows from it: the trunks, and the changes that hosts have
    /// yet to show.
    fn carry_out(&mut self, operation: &Operation) -> ApplyResult {
        let last_known = self.last_network;
        let before = unseen::StateBefore::of(self, operation);
        let effect = self.dispatch(operation)?;
        self.regroup_trunks(last_known);
        if let Some(before) = before {
            self.update_unseen(before);
        }
        Ok(effect)
    }

    /// Makes the change, and adds the old and new values to its event.
    fn dispatch(&mut self, operation: &Operation) -> ApplyResult {
        let (before, last) = (ResourceBefore::of(self, operation), self.last_event);
        let effect = self.call_handler(operation)?;
        let Some(difference) = before.map(|before| before.difference(self)) else { return Ok(effect) };
        let mut recorded = self.events.iter_mut().rev().take_while(|event| event.sequence > last);
        if let Some(event) = recorded.find(|event| lacks_values(&event.kind)) {
            Arc::make_mut(event).difference = difference;
        }
        Ok(effect)
    }

    fn call_handler(&mut self, operation: &Operation) -> ApplyResult {
        let is_init = matches!(operation, Operation::InitCluster { .. });
        if self.cluster.is_none() && !is_init {
            return Err(Refusal::NotInitialised);
        }
        self.check_gates(operation)?;
        match operation {
            Operation::InitCluster { cluster, name } => self.init_cluster(*cluster, name),
            Operation::OpenSession => self.open_session(),
            // Only the audit trail changes, in `audit_change`.
            Operation::RecordDenied { .. } => Ok(Effect::Done),
            Operation::ClaimEpoch { node } => self.claim_epoch(*node),
            Operation::AddPool { name } => self.add_pool(name),
            Operation::AddXapiPool { name, uuid, access } => self.add_xapi_pool(name, *uuid, access),
            Operation::ChangeXapiAccess { pool, access } => self.change_xapi_access(pool, access),
            Operation::RemovePool { pool, force } => self.remove_pool(pool, *force),
            Operation::RecordInventory { pool, epoch, inventory } => {
                self.record_inventory(*pool, *epoch, inventory)
            }
            Operation::RecordPoolReport { pool, epoch, report } => {
                self.record_pool_report(*pool, *epoch, *report)
            }
            Operation::AddHost { pool, host } => self.add_host(pool, host),
            Operation::UpdateHost { host, change } => self.change_host(host, change),
            Operation::UndrainHost { host } => self.undrain_host(host),
            Operation::DrainHost { host } => self.drain_host(host),
            Operation::RemoveHost { host, force } => self.remove_host(host, *force),
            Operation::ForgetHost { host, epoch } => self.forget_host(*host, *epoch),
            Operation::RecordProtectedPorts { host, epoch, are_missing } => {
                self.record_protected_ports(*host, *epoch, *are_missing)
            }
            Operation::SetBfdMultiplier { link, epoch, multiplier } => {
                self.set_bfd_multiplier(*link, *epoch, *multiplier)
            }
            Operation::RecordSickness { host, epoch, record } => {
                self.record_sickness(*host, *epoch, record.as_ref())
            }
            Operation::LimitBfd { host, epoch, min_ms } => self.limit_bfd(*host, *epoch, *min_ms),
            Operation::RecordUplinks { host, epoch, uplinks } => self.record_uplinks(*host, *epoch, *uplinks),
            Operation::RecordGuard { host, epoch, guard, certificate } => {
                self.record_guard(*host, *epoch, *guard, certificate.as_ref())
            }
            Operation::TurnTunnelKeys { secret, is_first } => Ok(self.rotate_tunnel_keys(secret, *is_first)),
            Operation::ReportDivergence { node, epoch, index } => {
                self.report_divergence(*node, *epoch, *index)
            }
            Operation::CorrectClock { epoch, to } => self.correct_clock(*epoch, *to),
            Operation::ChangeSettings(change) => self.change_settings(*change),
            Operation::SetBfdSecret { secret } => {
                self.bfd_secret.get_or_insert(*secret);
                Ok(Effect::Done)
            }
            Operation::RaiseLevel { level } => self.raise_level(*level),
            Operation::ResealSecrets { key_id, secrets } => self.reseal_secrets(key_id, secrets),
            Operation::CreateNetwork(spec) => self.create_network(spec),
            Operation::UpdateNetwork { network, change } => self.update_network(network, change),
            Operation::DeleteNetwork { network } => self.delete_network(network),
            Operation::RestoreNetwork { network, from } => self.restore_network(network, from.as_deref()),
            Operation::RenameNetwork { network, to } => self.rename_network(network, to),
            Operation::RenameHost { host, to } => self.rename_host(host, to),
            Operation::RenamePool { pool, to } => self.rename_pool(pool, to),
            Operation::ChangeFirewall(change) => self.change_firewall(change),
            Operation::RecordMembers(report) => self.record_members(report),
            Operation::RecordLostRules { epoch, network, host } => {
                self.record_lost_rules(*epoch, *network, *host)
            }
            Operation::Batch(batch) => self.apply_batch(batch),
            Operation::AdoptNetworks { networks } => self.adopt_networks(networks),
            Operation::ReleaseAddresses { network, addresses } => self.release_addresses(network, addresses),
            Operation::ReleaseNetwork { network } => self.release_network(network),
            Operation::BindGateway { network, epoch, gateway } => {
                self.bind_gateway(*network, *epoch, gateway)
            }
            Operation::ForgetNetwork { network, epoch } => self.forget_network(*network, *epoch),
            Operation::ExtendNetwork { network, pool, transport, epoch } => {
                self.extend_network(*network, *pool, transport, *epoch)
            }
            Operation::MoveCenter { network, host } => self.move_center(network, host),
            Operation::MovePoolCenter { network, pool } => self.move_pool_center(network, pool),
            Operation::RecordCertificate(certificate) => Ok(self.record_certificate(certificate)),
            Operation::RevokeCertificate { name, key_id } => self.revoke_certificate(name, key_id),
            Operation::ReplaceHostCa(replacement) => Ok(self.replace_host_ca(replacement)),
            Operation::RecordHostAccess(report) => self.record_host_access(report),
            Operation::IssueToken { id, token } => self.issue_token(id, token),
            Operation::UseToken { id, attempt, now } => Ok(self.use_token(id, attempt, *now)),
            Operation::RecordHistory { epoch, report } => {
                self.require_epoch(*epoch)?;
                self.record_history(report);
                Ok(Effect::Done)
            }
            Operation::RecordAlarms(report) => self.record_alarms(report),
            Operation::SilenceAlarm(change) => self.silence_alarm(change),
            Operation::ChangeWebhook(change) => self.change_webhook(change),
            Operation::RecordDelivery(delivery) => self.record_delivery(delivery),
            Operation::RecordSeen(seen) => self.record_seen(seen),
            Operation::ChangeMembers(change) => self.change_members(change),
            Operation::RestoreState { state, members } => self.restore(state, members),
            Operation::RecoverCluster { survivor, lost } => self.recover(*survivor, lost),
            Operation::AdoptTopology { epoch, based_on, changes } => {
                self.adopt_topology(*epoch, *based_on, changes)
            }
        }
    }

    fn init_cluster(&mut self, cluster: ClusterId, name: &Name) -> ApplyResult {
        match &self.cluster {
            // A retry of the same initialisation has done its work.
            Some(identity) if identity.id == cluster && identity.name == *name => Ok(Effect::Done),
            Some(identity) => Err(Refusal::AlreadyInitialised { name: identity.name.clone() }),
            None => {
                self.cluster = Some(ClusterIdentity { id: cluster, name: name.clone() });
                self.record_event(EventKind::ClusterInitialised { name: name.clone() });
                Ok(Effect::Done)
            }
        }
    }

    fn open_session(&mut self) -> ApplyResult {
        let last = self.last_session.checked_add(1).ok_or_else(|| exhausted("session"))?;
        while self.sessions.len() >= MAX_SESSIONS {
            let candidates =
                self.sessions.iter().map(|(&id, session)| EvictionOrder { last_used: session.last_used, id });
            let Some(oldest) = candidates.min() else { break };
            self.sessions.remove(&oldest.id);
        }
        self.last_session = last;
        let id = SessionId(last);
        self.sessions.insert(id, Session { last_used: self.clock, last: None });
        Ok(Effect::Session(id))
    }

    fn expire_sessions(&mut self) {
        let Timestamp(now) = self.clock;
        self.sessions.retain(|_, session| now.saturating_sub(session.last_used.0) <= MAX_IDLE_MS);
    }

    fn claim_epoch(&mut self, node: NodeId) -> ApplyResult {
        let epoch = self.epoch.checked_add(1).ok_or_else(|| exhausted("epoch"))?;
        self.epoch = epoch;
        self.epoch_holder = Some(node);
        self.record_event(EventKind::EpochClaimed { node, epoch });
        Ok(Effect::Epoch(epoch))
    }

    /// Records an event about a controller whose state differs. Nothing else changes.
    fn report_divergence(&mut self, node: NodeId, epoch: u64, index: u64) -> ApplyResult {
        self.require_epoch(epoch)?;
        self.record_event(EventKind::ControllerDiverged { node, index });
        Ok(Effect::Done)
    }

    fn change_members(&mut self, change: &MemberChange) -> ApplyResult {
        let node = change.node();
        if let Some(change) = self.membership.change(change)? {
            self.record_event(EventKind::MemberChanged { node, change });
        }
        Ok(Effect::Done)
    }

    fn rotate_tunnel_keys(&mut self, secret: &SealedSecret, is_first: bool) -> Effect {
        let is_kept = is_first && self.tunnel_secret.is_some();
        if !is_kept && self.tunnel_secret.as_ref() != Some(secret) {
            self.tunnel_secret = Some(secret.clone());
            self.raise_revision();
            self.record_event(EventKind::TunnelKeysTurned);
        }
        Effect::Done
    }

    fn change_settings(&mut self, change: SettingsChange) -> ApplyResult {
        let settings = self.settings.with(change)?;
        if settings != self.settings {
            self.settings = settings;
            self.raise_revision();
            self.record_event(EventKind::SettingsChanged { settings });
        }
        Ok(Effect::Done)
    }

    fn raise_level(&mut self, level: FeatureLevel) -> ApplyResult {
        if level > self.level {
            let alarms = self.alarms_by_ids().into_owned();
            let before = std::mem::replace(&mut self.level, level);
            if self.stores_alarm_ids() {
                *self.alarms = alarms;
            }
            self.migrate(before);
            self.mark_pools_in_use();
            self.record_event(EventKind::LevelRaised { level });
        }
        Ok(Effect::Done)
    }

    /// Replaces secrets with their newly encrypted forms. The revision stays, since the plain texts are the
    /// same.
    fn reseal_secrets(&mut self, key_id: &str, resealed: &[ReencryptedSecret]) -> ApplyResult {
        for secret in self.secrets_mut() {
            if let Some(ReencryptedSecret { after, .. }) = resealed.iter().find(|one| one.before == *secret) {
                *secret = after.clone();
            }
        }
        if self.secrets_key.as_deref() != Some(key_id) {
            self.secrets_key = Some(key_id.to_owned());
            self.record_event(EventKind::SecretsKeyChanged { key_id: key_id.to_owned() });
        }
        Ok(Effect::Done)
    }

    /// Refuses what a deposed leader proposes.
    fn require_epoch(&self, epoch: u64) -> Result<(), Refusal> {
        if epoch == self.epoch { Ok(()) } else { Err(Refusal::StaleEpoch { epoch, current: self.epoch }) }
    }

    /// Raises the revision for a change of intent, inventory or topology, and returns the new revision.
    fn raise_revision(&mut self) -> u64 {
        self.revision = self.revision.saturating_add(1);
        self.revision
    }

    fn record_event(&mut self, kind: EventKind) {
        self.record_event_with_trunk(kind, None);
    }

    /// Records an event. `shared` is set if the event concerns a trunk.
    fn record_event_with_trunk(&mut self, kind: EventKind, shared: Option<SharedEvent>) {
        self.last_event = self.last_event.saturating_add(1);
        let (sequence, at, difference) = (self.last_event, self.clock, String::new());
        self.events.push_back(Arc::new(Event { sequence, at, shared, difference, kind }));
        while self.events.len() > MAX_EVENTS {
            self.events.pop_front();
        }
    }
}

/// Whether an event of this kind needs a difference, because it does not contain the old and new values
/// itself.
fn lacks_values(kind: &EventKind) -> bool {
    matches!(
        kind,
        EventKind::NetworkCreated { .. }
            | EventKind::NetworkUpdated { .. }
            | EventKind::NetworkRestored { .. }
            | EventKind::PoolAccessChanged { .. }
            | EventKind::SettingsChanged { .. }
    )
}

fn exhausted(what: &str) -> Refusal {
    Refusal::Exhausted { what: what.into() }
}
