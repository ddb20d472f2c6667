//! Whether the backups of a controller are kept as configured, and whether their directory takes files at
//! all.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use asterism_model::Timestamp;

use super::{BackupPlan, list};

/// A write that takes longer than this hangs: the largest state takes a fraction of a second.
const HANGS_AFTER_MS: u64 = 60_000;

/// The status of the backups. The backup task writes it; health checks and metrics read it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BackupState {
    /// When the state was last in a file; `None` if it never was.
    pub last: Option<Timestamp>,
    /// The time since which a backup is overdue.
    due: Option<Timestamp>,
    /// Why the last attempt failed.
    problem: Option<String>,
}

impl BackupState {
    /// The status at startup: the newest file in the directory is the last backup.
    pub fn found(plan: &BackupPlan) -> Self {
        let last = list(plan).into_iter().flatten().max();
        Self { last, due: None, problem: None }
    }

    pub(super) fn begin(&mut self, now: Timestamp) {
        self.due.get_or_insert(now);
    }

    pub(super) fn succeed(&mut self, now: Timestamp) {
        *self = Self { last: Some(now), due: None, problem: None };
    }

    pub(super) fn fail(&mut self, problem: String) {
        self.problem = Some(problem);
    }

    /// Why the last backup is older than it should be; `None` while it is not.
    pub fn overdue(&self, now: Timestamp) -> Option<String> {
        let due = self.due?;
        match &self.problem {
            Some(problem) => Some(problem.clone()),
            None if now.0.saturating_sub(due.0) > HANGS_AFTER_MS => {
                Some("writing the file takes too long".to_owned())
            }
            None => None,
        }
    }
}

/// Checks that the backup directory is writable, and removes anything that the check created.
///
/// # Errors
/// Names the key, the directory and the cause. A full disk is an alarm, not an error, since space
/// may be freed later.
pub fn check_writable(plan: &BackupPlan) -> anyhow::Result<()> {
    if plan.every.is_none() {
        return Ok(());
    }
    let missing: Vec<PathBuf> =
        plan.dir.ancestors().take_while(|dir| !dir.exists()).map(Path::to_owned).collect();
    let probe = plan.dir.join(format!(".writable-{}", std::process::id()));
    let written = fs::create_dir_all(&plan.dir).and_then(|()| fs::write(&probe, b""));
    // Only what was made here, and only if it is empty.
    let _ = fs::remove_file(&probe);
    for dir in missing {
        let _ = fs::remove_dir(dir);
    }
    match written {
        Err(error) if !is_full(&error) => Err(error).with_context(|| {
            format!(
                "snapshots.dir: {} can't be written; expected a directory that this user may write to, or every = \"never\"",
                plan.dir.display()
            )
        }),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn plan(dir: PathBuf, every: Option<Duration>) -> BackupPlan {
        BackupPlan { dir, every, keep: 3, max_age: Duration::from_secs(3600) }
    }

    #[test]
    fn a_backup_that_fails_is_overdue_until_one_succeeds() {
        let mut standing = BackupState::default();
        assert_eq!(standing.overdue(Timestamp(1 << 40)), None, "nothing was due yet");
        standing.begin(Timestamp(1000));
        assert_eq!(standing.overdue(Timestamp(1000)), None);
        standing.fail("read-only".into());
        standing.begin(Timestamp(9000));
        assert_eq!(standing.overdue(Timestamp(9000)).as_deref(), Some("read-only"));
        standing.succeed(Timestamp(9500));
        assert_eq!((standing.last, standing.overdue(Timestamp(1 << 40))), (Some(Timestamp(9500)), None));
    }

    #[test]
    fn a_write_that_hangs_is_overdue() {
        let mut standing = BackupState::default();
        standing.begin(Timestamp(1000));
        let late = standing.overdue(Timestamp(1001 + HANGS_AFTER_MS)).unwrap();
        assert!(late.contains("takes too long"), "{late}");
    }

    #[test]
    fn a_directory_that_takes_no_files_is_refused_and_a_good_one_is_left_as_it_was() {
        let dir = tempfile::tempdir().unwrap();
        let every = Some(Duration::from_secs(1));
        check_writable(&plan(dir.path().join("a/b"), every)).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);

        let file = dir.path().join("file");
        fs::write(&file, "mine").unwrap();
        for bad in [file.clone(), file.join("below"), "/proc/none".into()] {
            let refused = format!("{:#}", check_writable(&plan(bad.clone(), every)).unwrap_err());
            let start = format!("snapshots.dir: {} can't be written", bad.display());
            assert!(refused.starts_with(&start), "{refused}");
            check_writable(&plan(bad, None)).unwrap();
        }
        assert_eq!(fs::read_to_string(file).unwrap(), "mine");
    }
}
