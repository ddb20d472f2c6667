//! Recovers from the permanent loss of a majority: one copy of a node's data becomes a single-node cluster.
//!
//! Any copy with a cluster will do: an older one, a refused one, a learner's. The result is written to an
//! empty directory, so nothing that held the copy back is inherited, and the copy itself is kept.
//!
//! The others may not be dead. Former members are refused from then on (`Membership::retired`), by this node
//! and, under the raised epoch, by every host.

mod contents;

use std::{
    cmp::Reverse,
    io,
    path::{Path, PathBuf},
};

use asterism_model::{NetworkState, NodeId, Refusal, Timestamp, chain};

use crate::{
    Peer, ReplicaConfig, StartError,
    data_dir::{DataDir, copies_in, set_aside},
    failure::Failure,
};
pub use contents::Contents;

/// The copies of a node's data.
pub struct Survivor {
    config: ReplicaConfig,
    /// Open, so that no replica starts on it meanwhile.
    current: Option<DataDir>,
    /// The copy to recover from.
    pub chosen: (PathBuf, Contents),
    /// The others, or why they can't be read.
    pub others: Vec<(PathBuf, Result<Contents, String>)>,
}

/// Why no cluster is recovered. Nothing was changed, or the same can be asked again.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("reading {}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error(
        "the recovered data can't be written to the data directory; fix the cause and run the command again"
    )]
    Write(#[source] io::Error),
    #[error("{} has nothing to recover: controller {node} was never a member of a cluster with it", .dir.display())]
    Pristine { node: NodeId, dir: PathBuf },
    #[error("controller {node} is the only voter: nothing is lost; start it")]
    Whole { node: NodeId },
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl Survivor {
    /// Reads the data directory and the copies that were set aside in it, and chooses `from`, or else the one
    /// with the most changes. Blocks; changes no data.
    ///
    /// # Errors
    /// The directory is in use or another node's, or there is no copy to recover from.
    pub fn open(config: ReplicaConfig, from: Option<&Path>) -> Result<Self, RecoverError> {
        config.validate()?;
        let (node, main) = (config.node, config.data_dir.clone());
        let mut dirs = copies_in(&main).map_err(|error| RecoverError::Read(main.clone(), error))?;
        let is_from = |dir: &Path| from.is_some_and(|from| is_same(from, dir));
        if !dirs.iter().any(|dir| is_from(dir)) {
            dirs.extend(from.filter(|from| from.join("log").exists()).map(Path::to_owned));
        }
        let (mut current, mut found) = (None, Vec::new());
        for dir in dirs {
            let contents = match DataDir::open(&dir, &config.cluster, node, Failure::default()) {
                Err(error @ (StartError::InUse { .. } | StartError::Foreign { .. })) if dir == main => {
                    return Err(error.into());
                }
                Err(error) => Err(error.into()),
                Ok(data) => {
                    let contents = Contents::read(&data.log, &data.snapshots);
                    if dir == main {
                        current = Some(data)
                    } else {
                        data.log.close()
                    }
                    contents.map_err(|error| RecoverError::Read(dir.clone(), error))
                }
            };
            found.extend(contents.transpose().map(|contents| (dir, contents)));
        }
        found.sort_by_key(|(dir, contents)| {
            Reverse((is_from(dir), contents.as_ref().ok().map(Contents::rank)))
        });
        if !found.first().is_some_and(|(dir, _)| from.is_none() || is_from(dir)) {
            return Err(RecoverError::Pristine { node, dir: from.map_or(main, Path::to_owned) });
        }
        let (dir, contents) = found.remove(0);
        let contents = contents?;
        if dir == main && contents.is_whole(node) {
            return Err(RecoverError::Whole { node });
        }
        let others = found.into_iter().map(|(dir, contents)| (dir, contents.map_err(|error| chain(&error))));
        Ok(Self { config, current, chosen: (dir, contents), others: others.collect() })
    }

    /// Sets the current data aside, and writes the cluster in its place. Blocks until this is durable, and
    /// can be repeated after an interruption.
    ///
    /// # Errors
    /// The disk failed, or the last epoch is used up.
    pub async fn recover(self, now: Timestamp) -> Result<NetworkState, RecoverError> {
        let ReplicaConfig { node, cluster, data_dir, advertise, .. } = self.config;
        let recovered = self.chosen.1.recover(&Peer { node, address: advertise }, now)?;
        if let Some(current) = self.current {
            current.log.close();
        }
        set_aside(&data_dir).map_err(RecoverError::Write)?;
        let data = DataDir::open(&data_dir, &cluster, node, Failure::default())?;
        recovered.write(&data.log, &data.snapshots).await.map_err(RecoverError::Write)?;
        data.log.close();
        Ok(recovered.state)
    }
}

fn is_same(one: &Path, other: &Path) -> bool {
    one.canonicalize().is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

impl std::fmt::Debug for Survivor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Survivor({})", self.chosen.0.display())
    }
}
