//! Periodic backups of this controller's state, in the format of `asterctl backup save`.
//!
//! Every controller keeps its own, so that any disk that survives has them. A state that is in the newest
//! file already is not written again. `retention` decides which files are deleted. [`BackupState`] says
//! whether they are kept as they should be.

mod retention;
mod state;

use std::{fs, io, path::PathBuf, time::Duration};

use anyhow::Context as _;
use asterism_client::time::{millisecond_text, time_ms};
use asterism_file::{Existing, Readers};
use asterism_model::{
    NodeId, Timestamp,
    backup::{Backup, TakenAt},
};
use asterism_raft::{Replica, View};
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};
use tracing::{info, warn};

use crate::{base::clock::Clock, config::BackupPlan};
pub use state::{BackupState, check_writable};

/// How long the first backup waits for the clocks to be compared.
const CLOCKS_DEADLINE: Duration = Duration::from_secs(5);

/// Whose state is kept.
pub struct Source {
    pub node: NodeId,
    pub replica: Replica,
    pub clock: Clock,
}

impl Source {
    /// `None` before the cluster is initialised.
    pub fn backup(&self, view: &View) -> Option<Backup> {
        let status = self.replica.status();
        let members = status.members.into_iter().map(|member| (member.peer.node, member.peer.address));
        let taken = TakenAt {
            node: self.node,
            members: members.collect(),
            index: view.index,
            term: status.term,
            time: self.clock.wall(),
            program: env!("CARGO_PKG_VERSION").to_owned(),
        };
        Backup::of(&view.state, taken)
    }
}

/// Writes backups until `stopped`, and records each result in `standing`.
pub async fn run(
    plan: BackupPlan,
    source: Source,
    standing: watch::Sender<BackupState>,
    mut stopped: watch::Receiver<bool>,
) {
    let Some(every) = plan.every else { return };
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last: Option<Kept> = None;
    let mut is_start = true;
    loop {
        let due = async {
            ticks.tick().await;
            source.clock.compared(CLOCKS_DEADLINE.min(every)).await;
        };
        tokio::select! {
            () = due => {}
            _ = stopped.wait_for(|stopped| *stopped) => return,
        }
        let is_start = std::mem::take(&mut is_start);
        let Some(backup) = source.backup(&source.replica.read_stale()) else { continue };
        let now = source.clock.wall();
        standing.send_modify(|standing| standing.begin(now));
        let (plan, earlier, compared) =
            (plan.clone(), last.clone(), source.clock.is_compared().then_some(now));
        let kept = tokio::task::spawn_blocking(move || {
            let earlier = earlier.filter(|kept| kept.digest == backup.head.digest && kept.file.exists());
            match earlier.or_else(|| is_start.then(|| of_last_run(&plan, &backup))?) {
                Some(kept) => Ok(kept),
                None => keep(&plan, &backup, compared).map(|file| Kept { digest: backup.head.digest, file }),
            }
        });
        let kept = tokio::select! {
            kept = kept => kept.context("writing was interrupted").flatten(),
            // A hanging disk must not block the shutdown.
            _ = stopped.wait_for(|stopped| *stopped) => return,
        };
        match kept {
            Ok(kept) => {
                if last.as_ref() != Some(&kept) {
                    info!(file = %kept.file.display(), "periodic backup saved");
                }
                last = Some(kept);
                standing.send_modify(|standing| standing.succeed(now));
            }
            Err(error) => {
                let error = format!("{error:#}");
                warn!(error, "periodic backup failed");
                standing.send_modify(|standing| standing.fail(error));
            }
        }
    }
}

/// The last state that was written, and where it is.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Kept {
    digest: String,
    file: PathBuf,
}

/// The newest file, if only leaders and sessions have changed since. Repeated starts would otherwise displace
/// all earlier backups.
fn of_last_run(plan: &BackupPlan, backup: &Backup) -> Option<Kept> {
    let file = plan.dir.join(name(list(plan).ok()?.into_iter().max()?));
    let newest = Backup::decode(&fs::read(&file).ok()?).ok()?;
    let changes = |it: &Backup| it.state.version().map(|it| (it.cluster, it.revision, it.change));
    (changes(&newest) == changes(backup)).then_some(Kept { digest: newest.head.digest, file })
}

/// Writes a file, and removes surplus ones. `now` is `None` while the clock is not compared.
fn keep(plan: &BackupPlan, backup: &Backup, now: Option<Timestamp>) -> anyhow::Result<PathBuf> {
    let (shown, taken) = (plan.dir.display(), backup.head.taken_at);
    fs::create_dir_all(&plan.dir).with_context(|| format!("snapshots.dir: creating {shown}"))?;
    let file = plan.dir.join(name(taken));
    asterism_file::write(&file, &backup.encode(), Readers::Owner, Existing::Replace)
        .with_context(|| format!("writing {}", file.display()))?;
    let prune = || {
        let surplus = retention::surplus(plan, list(plan)?, taken, now);
        surplus.into_iter().try_for_each(|taken| fs::remove_file(plan.dir.join(name(taken))))
    };
    prune().with_context(|| format!("removing old backups of {shown}"))?;
    Ok(file)
}

/// The times of the files that this module wrote.
fn list(plan: &BackupPlan) -> io::Result<Vec<Timestamp>> {
    let names = fs::read_dir(&plan.dir)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let names: Vec<String> = names.collect::<io::Result<_>>()?;
    Ok(names.iter().filter_map(|it| taken_at(it).filter(|taken| name(*taken) == *it)).collect())
}

/// `20261123T005949.123Z.snapshot`
fn name(taken: Timestamp) -> String {
    format!("{}.snapshot", stamp(taken))
}

/// A readable time for file names that sorts chronologically: `20261123T005949.123Z`.
pub fn stamp(time: Timestamp) -> String {
    millisecond_text(time.0).replace(['-', ':'], "")
}

/// The time of a backup file that this module wrote.
fn taken_at(name: &str) -> Option<Timestamp> {
    time_ms(name.strip_suffix(".snapshot")?).ok().map(Timestamp)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use asterism_model::{ClusterId, Command, NetworkState, Operation};

    use super::*;

    const HOUR: u64 = 3_600_000;
    const START: u64 = 1_790_000_000_123;

    fn backup(hour: u64) -> Backup {
        let mut state = NetworkState::default();
        let operation = Operation::InitCluster { cluster: ClusterId(7), name: "c".parse().unwrap() };
        state.apply(&Command { caller: None, request: None, at: Timestamp(1), operation });
        let taken = TakenAt {
            node: NodeId(1),
            members: [].into(),
            index: 1,
            term: 1,
            time: Timestamp(START + hour * HOUR),
            program: "1".to_owned(),
        };
        Backup::of(&state, taken).unwrap()
    }

    fn plan(dir: &Path, keep: usize, hours: u64) -> BackupPlan {
        let max_age = Duration::from_millis(hours * HOUR);
        BackupPlan { dir: dir.join("backups"), every: None, keep, max_age }
    }

    #[test]
    fn surplus_files_are_deleted_and_files_of_others_are_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let plan = plan(dir.path(), 3, 1);
        fs::create_dir_all(&plan.dir).unwrap();
        fs::write(plan.dir.join("notes.txt"), "mine").unwrap();
        (0..6).for_each(|hour| drop(keep(&plan, &backup(hour), None).unwrap()));
        let mut hours = Vec::from_iter(list(&plan).unwrap().iter().map(|taken| (taken.0 - START) / HOUR));
        hours.sort_unstable();
        assert_eq!(hours, [3, 4, 5]);
        assert!(plan.dir.join("notes.txt").exists());
    }

    #[test]
    fn a_start_writes_no_file_if_only_the_leader_has_changed() {
        let dir = tempfile::tempdir().unwrap();
        let plan = plan(dir.path(), 3, 1);
        keep(&plan, &backup(0), None).unwrap();
        for (operation, is_kept) in [
            (Operation::ClaimEpoch { node: NodeId(2) }, true),
            (Operation::AddPool { name: "p".parse().unwrap() }, false),
        ] {
            let mut later = backup(1);
            later.state.apply(&Command { caller: None, request: None, at: Timestamp(2), operation });
            assert_eq!(of_last_run(&plan, &later).is_some(), is_kept);
        }
    }

    #[test]
    fn a_file_is_what_inspect_and_restore_read() {
        let dir = tempfile::tempdir().unwrap();
        let file = keep(&plan(dir.path(), 3, 1), &backup(0), None).unwrap();
        assert_eq!(Backup::decode(&fs::read(file).unwrap()).unwrap(), backup(0));
    }
}
