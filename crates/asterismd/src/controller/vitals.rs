//! The health of this controller's machine: disk space, process, certificate expiry and backups.
//!
//! The values are read on request. Only the disk space is read on a thread of its own, since that may hang.

use std::{
    fs, io,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use asterism_model::Timestamp;
use nix::sys::statvfs::statvfs;
use tokio::sync::watch;

use crate::{config::Config, controller::backups::BackupState, keys::credentials::CredentialState};

/// Clock ticks a second in `/proc/PID/stat` (proc_pid_stat(5)); Linux shows user space 100 on every machine
/// that we run on.
const TICKS_PER_SECOND: f64 = 100.0;

/// How often the disk space is read. The leader looks for alarms every two seconds.
const DISK_INTERVAL: Duration = Duration::from_secs(1);

/// The sources of a controller's health data.
#[derive(Clone)]
pub struct Vitals {
    pub data_dir: PathBuf,
    disk: watch::Receiver<Option<Disk>>,
    /// The credentials in use.
    credentials: Option<watch::Receiver<CredentialState>>,
    /// `None` where none are to be kept.
    backups: Option<watch::Receiver<BackupState>>,
}

/// The file system under `data_dir`, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Disk {
    pub size: u64,
    /// The bytes that this process may use.
    pub free: u64,
    /// Below this it is an alarm.
    pub min: u64,
}

/// The expiry of a certificate in this controller's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The key in the configuration, such as `tls.cert`.
    pub key: &'static str,
    pub ends: Timestamp,
}

/// The resource usage of the process.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Process {
    pub resident_bytes: u64,
    pub open_files: u64,
    pub max_files: u64,
    pub cpu_seconds: f64,
}

impl Disk {
    fn read(dir: &Path, min: u64) -> Option<Self> {
        let stat = statvfs(dir).ok()?;
        let unit = stat.fragment_size();
        Some(Self {
            size: stat.blocks().saturating_mul(unit),
            free: stat.blocks_available().saturating_mul(unit),
            min,
        })
    }

    /// Reads it again and again, until the last receiver is dropped.
    fn follow(dir: PathBuf, min: u64) -> io::Result<watch::Receiver<Option<Self>>> {
        let (sender, receiver) = watch::channel(Self::read(&dir, min));
        thread::Builder::new().name("disk-space".to_owned()).spawn(move || {
            while sender.send(Self::read(&dir, min)).is_ok() {
                thread::sleep(DISK_INTERVAL);
            }
        })?;
        Ok(receiver)
    }

    pub fn is_low(self) -> bool {
        self.free < self.min
    }
}

impl Vitals {
    /// # Errors
    /// The thread that reads the disk space can't be started.
    pub fn new(
        config: &Config,
        credentials: watch::Receiver<CredentialState>,
        backups: watch::Receiver<BackupState>,
    ) -> io::Result<Self> {
        Ok(Self {
            data_dir: config.data_dir.clone(),
            disk: Disk::follow(config.data_dir.clone(), config.alarms.disk_free_min)?,
            credentials: Some(credentials),
            backups: config.backups.every.map(|_| backups),
        })
    }

    /// Without certificates and backups.
    #[cfg(test)]
    pub fn of(data_dir: PathBuf, disk_min: u64) -> Self {
        Self {
            disk: watch::channel(Disk::read(&data_dir, disk_min)).1,
            data_dir,
            credentials: None,
            backups: None,
        }
    }

    /// `None` if the system does not report it. A disk that hangs keeps its last values, and so its alarm.
    pub fn disk(&self) -> Option<Disk> {
        *self.disk.borrow()
    }

    /// The status of the scheduled backups; `None` if there is no schedule.
    pub fn backups(&self) -> Option<BackupState> {
        self.backups.as_ref().map(|backups| backups.borrow().clone())
    }

    /// The certificates in use.
    pub fn certificates(&self) -> Vec<Certificate> {
        let Some(credentials) = &self.credentials else { return Vec::new() };
        let ends = credentials.borrow().credentials.all_ends();
        let ms = |seconds: i64| Timestamp(u64::try_from(seconds).unwrap_or(0).saturating_mul(1000));
        ends.into_iter().map(|(key, ends)| Certificate { key, ends: ms(ends) }).collect()
    }
}

impl Process {
    /// Values that `/proc` lacks are zero.
    pub fn now() -> Self {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
        let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        Self {
            resident_bytes: number_after(&status, "VmRSS:").saturating_mul(1024),
            open_files: fs::read_dir("/proc/self/fd").map_or(0, |files| files.count() as u64),
            max_files: number_after(&limits, "Max open files"),
            cpu_seconds: cpu_seconds(&stat),
        }
    }
}

/// The first number behind a label at the beginning of a line; 0 without one.
fn number_after(text: &str, label: &str) -> u64 {
    let rest = text.lines().find_map(|line| line.strip_prefix(label)).unwrap_or_default();
    rest.split_whitespace().next().and_then(|number| number.parse().ok()).unwrap_or(0)
}

/// `utime` and `stime`, the 14th and 15th field; the second one is a name in parentheses and may hold
/// anything.
fn cpu_seconds(stat: &str) -> f64 {
    let Some((_, rest)) = stat.rsplit_once(')') else { return 0.0 };
    let ticks = rest.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<f64>().ok());
    ticks.sum::<f64>() / TICKS_PER_SECOND
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_is_read_as_it_is_written() {
        let status = "Name:\tasterismd\nVmHWM:\t  9000 kB\nVmRSS:\t  4321 kB\n";
        assert_eq!(number_after(status, "VmRSS:"), 4321);
        assert_eq!(number_after(status, "VmSwap:"), 0);
        let stat = "12 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 7 8 20";
        assert!((cpu_seconds(stat) - 2.0).abs() < 1e-9, "{}", cpu_seconds(stat));
        let here = Process::now();
        assert!(here.resident_bytes > 1 << 20 && here.open_files > 2 && here.max_files >= here.open_files);
    }
}
