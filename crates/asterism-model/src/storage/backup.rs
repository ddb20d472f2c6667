//! The backup file that `asterctl backup save` writes and `restore` reads.
//!
//! ```text
//! asterism-snapshot 1
//! <head: JSON on one line>
//! <state: its stored form, on one line>
//! sha256 <of all before this line, in hexadecimal>
//! ```
//!
//! The file is text, so `sed -n 2p FILE | jq` describes it without `asterctl`. Secrets are encrypted, as in
//! the log. A controller does not start from such a file; the file is restored through the log
//! ([`crate::Operation::RestoreState`]).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    base::{hex, id::NodeId},
    state::{ClusterIdentity, NetworkState, Timestamp},
    storage::stored::{StoredError, decode_state, digest, encode_state},
};

const MAGIC: &str = "asterism-snapshot ";
const VERSION: u32 = 1;
const CHECKSUM_PREFIX: &str = "sha256 ";

/// The metadata of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHead {
    pub cluster: ClusterIdentity,
    /// The node that saved the state.
    pub node: NodeId,
    pub members: BTreeMap<NodeId, String>,
    /// The index of the last log entry in the state.
    pub index: u64,
    /// The Raft term of the node that saved the state.
    pub term: u64,
    pub epoch: u64,
    pub revision: u64,
    /// The state's [`crate::stored::digest`].
    pub digest: String,
    /// The time on the clock of the node that saved the state.
    pub taken_at: Timestamp,
    /// Version of the program.
    pub program: String,
    pub pools: usize,
    pub hosts: usize,
    pub networks: usize,
}

/// A state and its metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    pub head: BackupHead,
    pub state: NetworkState,
}

/// Where and when a backup was taken: the fields of [`BackupHead`] that don't follow from the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenAt {
    pub node: NodeId,
    pub members: BTreeMap<NodeId, String>,
    pub index: u64,
    pub term: u64,
    pub time: Timestamp,
    pub program: String,
}

/// Why a file is not a valid backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("it is not an Asterism backup: it does not begin with `{MAGIC}`")]
    Magic,
    #[error("it has format {version}, and this program reads up to {VERSION}: use a newer version")]
    Newer { version: u32 },
    #[error("it is truncated")]
    Short,
    #[error("its checksum does not match: it was damaged or changed")]
    Checksum,
    #[error("its header can't be read")]
    Head(#[source] serde_json::Error),
    #[error(transparent)]
    State(#[from] StoredError),
    #[error("its header does not match the state that follows")]
    Digest,
}

impl Backup {
    /// A backup of a state; `None` if the cluster is not initialised.
    pub fn of(state: &NetworkState, taken: TakenAt) -> Option<Self> {
        let head = BackupHead {
            cluster: state.cluster()?.clone(),
            node: taken.node,
            members: taken.members,
            index: taken.index,
            term: taken.term,
            epoch: state.epoch(),
            revision: state.revision(),
            digest: digest(state),
            taken_at: taken.time,
            program: taken.program,
            pools: state.pools().len(),
            hosts: state.hosts().len(),
            networks: state.networks().len(),
        };
        Some(Self { head, state: state.clone() })
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = format!("{MAGIC}{VERSION}\n").into_bytes();
        bytes.extend(
            serde_json::to_vec(&self.head).expect("a head has integer keys and no fallible serialiser"),
        );
        bytes.push(b'\n');
        bytes.extend(encode_state(&self.state));
        bytes.push(b'\n');
        let checksum = checksum(&bytes);
        bytes.extend(format!("{CHECKSUM_PREFIX}{checksum}\n").into_bytes());
        bytes
    }

    /// Reads a backup file, and checks its checksum and its digest.
    ///
    /// # Errors
    /// The file is damaged, from a newer version, or not a backup.
    pub fn decode(bytes: &[u8]) -> Result<Self, BackupError> {
        let rest = bytes.strip_prefix(MAGIC.as_bytes()).ok_or(BackupError::Magic)?;
        let (version, rest) = split_line(rest)?;
        let version = std::str::from_utf8(version).ok().and_then(|text| text.parse().ok());
        let version: u32 = version.ok_or(BackupError::Magic)?;
        if version > VERSION {
            return Err(BackupError::Newer { version });
        }
        let (head, rest) = split_line(rest)?;
        let (state, rest) = split_line(rest)?;
        let (found, rest) = split_line(rest)?;
        let content = bytes.len() - rest.len() - found.len() - 1;
        let expected = format!("{CHECKSUM_PREFIX}{}", checksum(&bytes[..content]));
        if !rest.is_empty() || found != expected.as_bytes() {
            return Err(BackupError::Checksum);
        }
        let head: BackupHead = serde_json::from_slice(head).map_err(BackupError::Head)?;
        let state = decode_state(state)?;
        if head.digest != digest(&state) || state.cluster() != Some(&head.cluster) {
            return Err(BackupError::Digest);
        }
        Ok(Self { head, state })
    }
}

/// Splits the bytes into the first line and the rest.
fn split_line(bytes: &[u8]) -> Result<(&[u8], &[u8]), BackupError> {
    let end = bytes.iter().position(|byte| *byte == b'\n').ok_or(BackupError::Short)?;
    Ok((&bytes[..end], &bytes[end + 1..]))
}

fn checksum(bytes: &[u8]) -> String {
    hex::encode(&Sha256::digest(bytes))
}
