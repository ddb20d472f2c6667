//! The configuration of a replica.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use asterism_model::{HostPort, Name, NodeId};
use openraft::SnapshotPolicy;

use crate::{StartError, Timing, timing::MAX_LEASE};

/// One replica's place in its cluster.
#[derive(Debug, Clone)]
pub struct ReplicaConfig {
    /// 1 or more; never given to another machine, not even after this one is removed.
    pub node: NodeId,
    /// Peers and data directories of another cluster are refused by this name.
    pub cluster: Name,
    /// Made if absent; bound to `cluster` and `node` at the first start.
    pub data_dir: PathBuf,
    /// `host:port` at which the other replicas reach this one.
    pub advertise: String,
    /// The addresses of other replicas, in case all have moved and can't inform each other.
    pub peers: BTreeMap<NodeId, String>,
    pub timing: Timing,
    /// A snapshot is taken, and the log before the last one dropped, each time that many entries were
    /// applied.
    pub snapshot_every: u64,
}

impl ReplicaConfig {
    /// With the default timing, and a snapshot every 5000 entries.
    pub fn new(node: NodeId, cluster: Name, data_dir: PathBuf, advertise: String) -> Self {
        Self {
            node,
            cluster,
            data_dir,
            advertise,
            peers: BTreeMap::new(),
            timing: Timing::default(),
            snapshot_every: 5000,
        }
    }
}

/// The openraft configuration for this replica.
///
/// # Errors
/// A field is invalid; the message names the field and its valid values.
pub fn openraft_config(config: &ReplicaConfig) -> Result<Arc<openraft::Config>, StartError> {
    config.validate()
}

impl ReplicaConfig {
    /// Checks every field and returns the openraft configuration.
    pub(crate) fn validate(&self) -> Result<Arc<openraft::Config>, StartError> {
        if self.node.0 == 0 {
            return Err(invalid("node", "0 is not a node id", "1 or more"));
        }
        if self.advertise.parse::<HostPort>().is_err() {
            return Err(invalid(
                "advertise",
                &format!("`{}` is not an address", self.advertise),
                "host:port",
            ));
        }
        if self.snapshot_every == 0 {
            return Err(invalid("snapshot_every", "0 entries", "1 or more"));
        }
        let Timing { heartbeat, election_min, election_max, .. } = self.timing;
        if heartbeat < Duration::from_millis(1) {
            return Err(invalid("heartbeat", &format!("{heartbeat:?}"), "1 ms or more"));
        }
        if election_min < heartbeat * 2 {
            let expected = format!("twice the heartbeat ({heartbeat:?}) or more");
            return Err(invalid("election_min", &format!("{election_min:?}"), &expected));
        }
        if election_max <= election_min {
            let expected = format!("more than election_min ({election_min:?})");
            return Err(invalid("election_max", &format!("{election_max:?}"), &expected));
        }
        Ok(Arc::new(self.openraft()?))
    }

    fn openraft(&self) -> Result<openraft::Config, StartError> {
        let Timing { heartbeat, election_min, election_max, is_adaptive } = self.timing;
        // `Participant::time_elections` acts before these expire.
        let (election_min, election_max) =
            if is_adaptive { (MAX_LEASE * 9 / 10, MAX_LEASE) } else { (election_min, election_max) };
        let config = openraft::Config {
            cluster_name: self.cluster.to_string(),
            heartbeat_interval: millis(heartbeat),
            election_timeout_min: millis(election_min),
            election_timeout_max: millis(election_max),
            install_snapshot_timeout: millis(SNAPSHOT_DEADLINE),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            // For followers that lag. `LogStore::purge` keeps the log back to the previous snapshot.
            max_in_snapshot_log_to_keep: self.snapshot_every,
            replication_lag_threshold: self.snapshot_every.saturating_mul(2),
            // Pre-vote keeps a returning node from disrupting a working leader.
            enable_pre_vote: Some(true),
            // A state that was just read from disk may be older than what this node has answered: an election
            // first.
            enable_leader_restore: Some(false),
            // A leader without a majority falls silent from time to time, so that the one voter that it still
            // reaches may elect another.
            quorum_loss_probe_interval: (!is_adaptive)
                .then(|| millis(election_max).saturating_mul(5).div_ceil(2)),
            // A follower that lost entries is refused before openraft learns of it, unless its version
            // reports no history. Then the leader sends them again, instead of panicking.
            allow_log_reversion: Some(true),
            backoff: Some(BACKOFF.to_owned()),
            ..openraft::Config::default()
        };
        config.validate().map_err(|error| invalid("timing", &error.to_string(), "longer intervals"))
    }
}

/// The time to send, save and load a whole snapshot; openraft's 200 ms are too short.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(60);

/// Pauses between attempts to reach a peer. The first are short, so that a restarted peer is found quickly.
const BACKOFF: &str = "50ms 100ms 200ms ...1s";

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn invalid(key: &'static str, problem: &str, expected: &str) -> StartError {
    StartError::Config { key, problem: problem.to_owned(), expected: expected.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> ReplicaConfig {
        ReplicaConfig::new(NodeId(1), "c".parse().unwrap(), "/nowhere".into(), "127.0.0.1:7400".to_owned())
    }

    fn refusal(change: impl FnOnce(&mut ReplicaConfig)) -> String {
        let mut config = config();
        change(&mut config);
        config.validate().unwrap_err().to_string()
    }

    #[test]
    fn the_defaults_are_valid() {
        let config = config().validate().unwrap();
        assert_eq!(config.enable_pre_vote, Some(true));
    }

    #[test]
    fn configured_timeouts_are_those_of_openraft() {
        let timing = Timing { is_adaptive: false, ..Timing::default() };
        let config = ReplicaConfig { timing, ..config() }.validate().unwrap();
        assert_eq!((config.election_timeout_min, config.election_timeout_max), (225, 450));
        assert_eq!(config.quorum_loss_probe_interval, Some(1125));
    }

    #[test]
    fn a_bad_field_is_named_with_what_would_be_valid() {
        assert_eq!(refusal(|c| c.node = NodeId(0)), "node: 0 is not a node id; expected 1 or more");
        assert_eq!(
            refusal(|c| c.advertise = "here".into()),
            "advertise: `here` is not an address; expected host:port"
        );
        let election = refusal(|c| c.timing.election_max = c.timing.election_min);
        assert_eq!(election, "election_max: 225ms; expected more than election_min (225ms)");
        assert!(refusal(|c| c.timing.election_min = c.timing.heartbeat).starts_with("election_min: 100ms"));
    }
}
