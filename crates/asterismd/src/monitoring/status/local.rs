//! The status that this controller reports about itself.

use asterism_api::v1;
use asterism_model::{FeatureLevel, NetworkState};
use asterism_raft::{Replica, Role};
use tokio::sync::watch;

use super::{Digests, RECENT_LEADERS, isolation::Isolation};
use crate::{
    access::SeenCallers,
    base::clock::Clock,
    controller::vitals::{Process, Vitals},
    keys::{
        credentials::{CredentialState, Credentials},
        secrets::Keyring,
    },
    leader::LeaderWatch,
    monitoring::live::{self, losses},
};

/// The sources of this controller's status.
pub struct LocalStatus {
    pub replica: Replica,
    pub clock: Clock,
    pub view: LeaderWatch,
    pub credentials: watch::Receiver<CredentialState>,
    pub vitals: Vitals,
    pub callers: SeenCallers,
    pub digests: Digests,
    pub isolation: watch::Receiver<Isolation>,
    pub reach: watch::Receiver<v1::Reach>,
}

/// How many hosts an alarm names.
const NAMED_HOSTS: usize = 3;

/// `None` if no host uses TLS, or while the CA can't be replaced yet.
fn host_access(state: &NetworkState, credentials: &Credentials) -> Option<v1::HostAccess> {
    state.hosts_with_tls().next().filter(|_| state.level() >= FeatureLevel::HOST_ACCESS)?;
    let trusting = || state.hosts_trusting_former_ca();
    Some(v1::HostAccess {
        shares_ca: credentials.shares_ca_with_hosts(),
        removed: state.removed_with_host_key().map(|node| node.0).collect(),
        trusting: trusting().take(NAMED_HOSTS).map(|host| state.host_label(host.id)).collect(),
        trusting_count: live::count(trusting().count()),
    })
}

impl LocalStatus {
    pub(super) async fn collect(&self) -> v1::ControllerStatus {
        let status = self.replica.status();
        let view = self.replica.read_stale();
        let now = self.clock.seconds();
        let standing = self.credentials.borrow().clone();
        let certificate_ends = u64::try_from(standing.credentials.ends()).unwrap_or(0);
        let (shown, leads) = (self.view.borrow().clone(), status.role == Role::Leader);
        let refused = self.replica.refused_members().into_iter();
        v1::ControllerStatus {
            role: match status.role {
                Role::Leader => v1::Role::Leader,
                Role::Follower => v1::Role::Follower,
                Role::Candidate => v1::Role::Candidate,
                Role::Learner => v1::Role::Learner,
                Role::Stopped => v1::Role::Stopped,
            }
            .into(),
            term: status.term,
            leader: status.leader.map(|leader| leader.node.0),
            last_log_index: status.last_log.unwrap_or(0),
            applied_index: view.index,
            snapshot_index: status.snapshot.unwrap_or(0),
            lag: None,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            revision: view.state.revision(),
            digest: self.digests.of(view.clone()).await.unwrap_or_default(),
            epoch: view.state.epoch(),
            started_at_ms: self.clock.started_at().0,
            feature_level: FeatureLevel::HIGHEST.number(),
            secrets_keys: standing
                .credentials
                .keys
                .iter()
                .flat_map(Keyring::ids)
                .map(str::to_owned)
                .collect(),
            host_access: host_access(&view.state, &standing.credentials).filter(|_| leads),
            key_id: standing.credentials.key_id(),
            certificate_ends_ms: certificate_ends.saturating_mul(1000),
            certificate_days_left: (standing.credentials.ends() - now).div_euclid(asterism_pki::DAY),
            certificate_alarms: standing.alarms(now),
            vitals: Some(self.own_vitals(&standing)),
            lost_changes: losses::on_hosts(&view.state, &shown),
            other_history: shown
                .leading
                .as_ref()
                .and_then(|_| losses::on_controllers(&self.replica, &view.state)),
            loss_unknown: losses::unknown(&view.state, shown.leading.as_ref())
                .filter(|_| leads)
                .unwrap_or_default()
                .to_owned(),
            refusal: self.replica.refusal().unwrap_or_default(),
            duplicates: refused.filter(|(_, refused)| refused.has_rival).map(|(node, _)| node.0).collect(),
            round_trips_ms: self
                .replica
                .timeouts()
                .round_trips()
                .into_iter()
                .map(|(node, trip)| {
                    (node.0, u32::try_from(trip.as_micros().div_ceil(1000)).unwrap_or(u32::MAX))
                })
                .collect(),
            times_deposed: live::count(self.replica.times_deposed(RECENT_LEADERS)),
            digests: self
                .digests
                .known()
                .into_iter()
                .map(|(index, digest)| v1::StateDigest { index, digest })
                .collect(),
        }
    }

    fn own_vitals(&self, standing: &CredentialState) -> v1::Vitals {
        let process = Process::now();
        let now = self.clock.machine();
        let ends = self.vitals.certificates().into_iter();
        v1::Vitals {
            credential_files: Some(v1::CredentialFiles {
                exposed: standing.credentials.exposed().to_vec(),
                not_loaded: standing.not_loaded(),
            }),
            reach: Some(self.reach.borrow().clone()),
            isolation: Some(self.isolation.borrow().to_proto(&self.clock)),
            now_ms: now.0,
            backlog_seconds: self
                .view
                .borrow()
                .leading
                .as_ref()
                .map_or(0, |it| it.backlog(self.clock.tick()).as_secs()),
            disk: self.vitals.disk().map(|disk| v1::Disk {
                size_bytes: disk.size,
                free_bytes: disk.free,
                free_min_bytes: disk.min,
            }),
            hung_disk: match self.replica.disk_hangs() {
                true => self.vitals.data_dir.display().to_string(),
                false => String::new(),
            },
            certificates: ends
                .map(|it| v1::CertificateEnd { key: it.key.to_owned(), ends_ms: it.ends.0 })
                .collect(),
            backups: self.vitals.backups().map(|backups| v1::Backups {
                last_ms: backups.last.map_or(0, |last| last.0),
                overdue: backups.overdue(now).unwrap_or_default(),
            }),
            callers: self
                .callers
                .ending(i64::try_from(now.0 / 1000).unwrap_or(i64::MAX))
                .into_iter()
                .map(|(name, ends)| v1::CallerCertificate {
                    name,
                    ends_ms: u64::try_from(ends).unwrap_or(0).saturating_mul(1000),
                })
                .collect(),
            resident_bytes: process.resident_bytes,
            open_files: u32::try_from(process.open_files).unwrap_or(u32::MAX),
        }
    }
}
