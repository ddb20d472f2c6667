//! The file of named contexts. Each has the endpoints of a cluster, and the paths of certificates for it.

use std::{collections::BTreeMap, env, fs, io::ErrorKind, path::PathBuf};

use anyhow::{Context as _, Result};
use asterism_api::client::MemberStore;
use asterism_file::{Existing, Readers};
use asterism_model::{HostPort, Name, text};
use serde::{Deserialize, Serialize};

use crate::{
    exit::usage,
    output::{self, table::names},
};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SavedContexts {
    pub current: Option<Name>,
    pub contexts: BTreeMap<Name, SavedContext>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SavedContext {
    pub endpoints: Vec<String>,
    pub ca: PathBuf,
    pub cert: PathBuf,
    pub key: PathBuf,
    /// The cluster's members when it was last asked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<String>,
}

impl SavedContext {
    /// Adds new members to the endpoints, and drops former ones. Endpoints that never were a member's address
    /// stay: they may be the only way through a tunnel or NAT.
    pub fn follow(&mut self, members: &[String]) {
        let has = |list: &[String], address: &str| list.iter().any(|it| HostPort::are_same(it, address));
        self.endpoints.retain(|it| has(members, it) || !has(&self.members, it));
        for member in members {
            if !has(&self.endpoints, member) {
                self.endpoints.push(member.clone());
            }
        }
        self.members = members.to_vec();
    }
}

/// A context that a client keeps up to date.
#[derive(Debug, Clone)]
pub struct FollowedContext {
    pub name: Name,
    /// Tells whether the name has been given to another cluster meanwhile.
    pub ca: PathBuf,
}

impl MemberStore for FollowedContext {
    /// The command works without this, so it neither waits for the file nor fails for a read-only one.
    fn store(&self, members: &[String]) {
        let Some(lock) = lock_file() else { return };
        if !matches!(lock.try_lock(), Err(fs::TryLockError::WouldBlock))
            && let Ok(mut saved) = SavedContexts::read()
            && let Some(context) = saved.contexts.get_mut(&self.name)
            && context.ca == self.ca
            && context.members != members
        {
            context.follow(members);
            let _ = saved.write();
        }
    }
}

/// Whoever changes the contexts locks this, if the file system has locks.
pub fn lock_file() -> Option<fs::File> {
    fs::File::open(directory().ok()?).ok()
}

const FILE: &str = "contexts.json";

impl SavedContexts {
    pub fn read() -> Result<Self> {
        let Ok(path) = directory().map(|directory| directory.join(FILE)) else {
            return Ok(Self::default());
        };
        let parsed = match fs::read(&path) {
            Ok(bytes) => text::decode(&bytes)
                .map_err(|error| error.to_string())
                .and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error.to_string()),
        };
        parsed.map_err(|error| usage(format!("{}: {error}; correct or delete this file", path.display())))
    }

    pub fn write(&self) -> Result<()> {
        let directory = directory()?;
        fs::create_dir_all(&directory).with_context(|| format!("creating {}", directory.display()))?;
        output::file(
            &directory.join(FILE),
            &serde_json::to_vec_pretty(self)?,
            Readers::Owner,
            Existing::Replace,
        )
    }

    pub fn get(&self, name: &Name) -> Result<&SavedContext> {
        self.contexts.get(name).ok_or_else(|| {
            let known = Vec::from_iter(self.contexts.keys().map(Name::as_str));
            let hint = match known[..] {
                [] => "`asterctl context save` creates one".to_owned(),
                _ => format!("expected one of: {}", names(&known)),
            };
            usage(format!("there is no context `{name}`; {hint}"))
        })
    }
}

pub fn directory() -> Result<PathBuf> {
    let given = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let base = given.or_else(|| Some(env::home_dir()?.join(".config")));
    Ok(base.ok_or_else(|| usage("no place for contexts; set HOME or XDG_CONFIG_HOME"))?.join("asterism"))
}
