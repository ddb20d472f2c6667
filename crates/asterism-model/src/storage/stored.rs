//! The stored form of commands and states, used in the log, in snapshots and between controllers.
//!
//! The format is versioned JSON, and includes the names of fields and variants. An added field has a default
//! and is omitted while it has that value, so that a state without it keeps its digest. A test keeps the
//! bytes of version 1. An incompatible format gets a new version and a conversion; meanings never change. The
//! cluster's [`crate::FeatureLevel`] keeps unknown data from older controllers. A controller that still meets
//! such data reports it and stops.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::error::Category;
use sha2::{Digest as _, Sha256};

use crate::{
    base::hex,
    state::{NetworkState, requests::command::Command},
};

/// The version that is written.
pub const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    version: u32,
    value: T,
}

/// Only the version, to tell a newer format from damage.
#[derive(Deserialize)]
struct StoredVersion {
    version: u32,
}

/// Why this version can't read stored bytes.
#[derive(Debug, thiserror::Error)]
pub enum StoredError {
    #[error(
        "stored {what} has version {version}, and this program reads up to {VERSION}: run a newer version"
    )]
    Newer { what: &'static str, version: u32 },
    /// Intact data from another version. `source` names the unknown part, unless it is a field that serde
    /// would ignore.
    #[error("stored {what} {}: run the version that wrote it, or a newer one", Self::UNKNOWN)]
    Unknown {
        what: &'static str,
        #[source]
        source: Option<serde_json::Error>,
    },
    #[error("stored {what} can't be read: it is damaged, or not from Asterism")]
    Malformed {
        what: &'static str,
        #[source]
        source: serde_json::Error,
    },
}

impl StoredError {
    /// Occurs only in the text of [`StoredError::Unknown`]. It identifies that error after another serialiser
    /// has turned it into text.
    pub const UNKNOWN: &str = "holds what this program does not know";

    /// Whether the data is from a newer version rather than damaged.
    pub fn is_newer(&self) -> bool {
        match self {
            Self::Newer { .. } | Self::Unknown { .. } => true,
            Self::Malformed { .. } => false,
        }
    }
}

/// What [`encode_command`] writes, as a part of a larger message.
pub fn stored_command(command: &Command) -> impl Serialize {
    Stored { version: VERSION, value: command }
}

pub fn encode_command(command: &Command) -> Vec<u8> {
    encode(command)
}

/// # Errors
/// The bytes are of a newer version, or no command.
pub fn decode_command(bytes: &[u8]) -> Result<Command, StoredError> {
    decode("command", bytes)
}

pub fn encode_state(state: &NetworkState) -> Vec<u8> {
    encode(state)
}

/// # Errors
/// The bytes are of a newer version, or no state.
pub fn decode_state(bytes: &[u8]) -> Result<NetworkState, StoredError> {
    decode("state", bytes)
}

/// How many bytes a part of a command takes in its stored form.
pub fn stored_size(part: &impl Serialize) -> usize {
    serde_json::to_vec(part).map_or(0, |bytes| bytes.len())
}

/// SHA-256 of the stored form, in hexadecimal: equal on all controllers at equal index.
pub fn digest(state: &NetworkState) -> String {
    hex::encode(&Sha256::digest(encode_state(state)))
}

fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    serde_json::to_vec(&Stored { version: VERSION, value })
        .expect("our types have string or integer keys and no fallible serialiser")
}

fn decode<T: Serialize + DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, StoredError> {
    let malformed = |source| StoredError::Malformed { what, source };
    let StoredVersion { version } = serde_json::from_slice(bytes).map_err(malformed)?;
    if version > VERSION {
        return Err(StoredError::Newer { what, version });
    }
    let stored: Stored<T> = serde_json::from_slice(bytes).map_err(|source| match source.classify() {
        Category::Data => StoredError::Unknown { what, source: Some(source) },
        Category::Io | Category::Syntax | Category::Eof => malformed(source),
    })?;
    // serde ignores unknown fields. A controller would then apply another command than the leader wrote, so
    // the decoded value must contain all stored data.
    if encode(&stored.value) != bytes {
        return Err(StoredError::Unknown { what, source: None });
    }
    Ok(stored.value)
}
