//! Ends the process within a deadline, with an exit code that indicates the remedy.
//!
//! A thread that waits for a hanging disk can't be stopped, and destructors would wait for it. The process
//! therefore exits without destructors, after it has tried to sync and close its files.

use std::{thread, time::Duration};

use asterism_raft::Remedy;
use tracing::error;

/// The deadline of a shutdown. It exceeds the sum of the waits in `run`, and is below `TimeoutStopSec` in
/// cluster-config/asterismd.service, after which the exit code would be lost.
const DEADLINE: Duration = Duration::from_secs(13);
/// The time allowed for the last log line, which may go to a hanging disk.
const LAST_WORDS: Duration = Duration::from_millis(200);

/// The exit codes after a successful start. A failed start exits with 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// A signal stopped the process.
    Stopped = 0,
    /// An operator must intervene; a supervisor must not restart the process.
    Failed = 2,
    /// An internal error; a restart helps.
    Restart = 3,
}

impl From<Remedy> for Exit {
    fn from(remedy: Remedy) -> Self {
        match remedy {
            Remedy::Operator => Self::Failed,
            Remedy::Restart => Self::Restart,
        }
    }
}

impl Exit {
    /// Ends the process at once.
    pub fn leave(self) -> ! {
        leave(self as u8)
    }

    /// Ends the process if it is still there after the deadline.
    pub(crate) fn leave_in_time(self) {
        let wait = move || {
            thread::sleep(DEADLINE);
            let log_timeout = || {
                error!(after = ?DEADLINE, "the shutdown hangs, possibly on a disk that does not answer: \
                exiting now")
            };
            drop(thread::Builder::new().spawn(log_timeout));
            thread::sleep(LAST_WORDS);
            self.leave()
        };
        if let Err(problem) = thread::Builder::new().name("end".to_owned()).spawn(wait) {
            error!(%problem, "no time limit for the shutdown");
        }
    }
}

/// Ends the process at once, without a destructor: RocksDB's would wait for its threads.
pub fn leave(code: u8) -> ! {
    signal_hook::low_level::exit(code.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_has_ended_before_systemd_kills_it() {
        let unit = include_str!("../../../../cluster-config/asterismd.service");
        let stop_timeout = unit.lines().find_map(|line| line.strip_prefix("TimeoutStopSec="));
        let stop_timeout = Duration::from_secs(stop_timeout.unwrap().parse().unwrap());
        assert!(DEADLINE + LAST_WORDS < stop_timeout, "{stop_timeout:?}");
        let spared = unit.lines().find_map(|line| line.strip_prefix("RestartPreventExitStatus="));
        assert_eq!(
            spared.unwrap().parse(),
            Ok(Exit::Failed as u8),
            "after any other failure it is started again"
        );
    }
}
