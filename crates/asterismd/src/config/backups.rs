//! `[snapshots]`: the periodic backups.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::bail;
use serde::Deserialize;

use super::{DurationText, directory, duration};

/// When files are written, and how long they are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupPlan {
    pub dir: PathBuf,
    /// `None`: never.
    pub every: Option<Duration>,
    /// How many files are kept at most.
    pub keep: usize,
    /// Older ones go before that, down to a minimum.
    pub max_age: Duration,
}

/// `[snapshots]` of the configuration.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub struct RawBackupPlan {
    dir: Option<PathBuf>,
    every: Option<DurationText>,
    keep: Option<usize>,
    max_age: Option<DurationText>,
}

const EVERY: Duration = Duration::from_secs(3600);
/// Two days of hourly backups.
const KEEP: usize = 48;
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

impl RawBackupPlan {
    /// # Errors
    /// Names the key, and what would be valid.
    pub fn check(self, base: &Path, data_dir: &Path) -> anyhow::Result<BackupPlan> {
        let keep = self.keep.unwrap_or(KEEP);
        if keep == 0 {
            bail!("snapshots.keep: 0 would keep none; expected 1 or more, or every = \"never\"");
        }
        let every = match self.every.as_deref() {
            Some("never") => None,
            text => Some(duration("snapshots.every", text, EVERY)?),
        };
        Ok(BackupPlan {
            dir: match self.dir {
                Some(dir) => directory("snapshots.dir", &dir, base)?,
                None => data_dir.join("backups"),
            },
            every,
            keep,
            max_age: duration("snapshots.max_age", self.max_age.as_deref(), MAX_AGE)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_plan_names_its_key() {
        let check =
            |raw: RawBackupPlan| raw.check(Path::new("/etc"), Path::new("/var")).unwrap_err().to_string();
        let keep = RawBackupPlan { keep: Some(0), ..RawBackupPlan::default() };
        assert!(check(keep).starts_with("snapshots.keep: 0 would keep none"));
        let every = RawBackupPlan { every: Some("soon".into()), ..RawBackupPlan::default() };
        assert!(check(every).starts_with("snapshots.every: `soon` is not a duration"));
    }
}
