//! Throttles a process like a container's CPU quota: it runs for only a part of every 100 ms.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

/// The default period of the cgroup setting `cpu.max`.
const PERIOD: Duration = Duration::from_millis(100);

/// Throttles a process until dropped.
#[derive(Debug)]
pub struct CpuQuota {
    is_over: Arc<AtomicBool>,
    throttler: Option<JoinHandle<()>>,
}

impl CpuQuota {
    /// Lets a process run for `share` percent of the time.
    pub(crate) fn of(pid: u32, share: u32) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let (asked, pid) = (is_over.clone(), Pid::from_raw(pid.cast_signed()));
        let runs = PERIOD * share.min(100) / 100;
        let throttler = thread::spawn(move || {
            // The loop ends when the process exits.
            while kill(pid, Signal::SIGSTOP).is_ok() {
                thread::sleep(PERIOD.saturating_sub(runs));
                if kill(pid, Signal::SIGCONT).is_err() || asked.load(Ordering::Relaxed) {
                    return;
                }
                thread::sleep(runs);
            }
        });
        Self { is_over, throttler: Some(throttler) }
    }
}

impl Drop for CpuQuota {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        if let Some(throttler) = self.throttler.take() {
            // The thread returns no result.
            drop(throttler.join());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::process::cpu_time;

    #[test]
    fn a_busy_process_gets_its_share_and_goes_on_afterwards() {
        let mut busy = Command::new("sh").args(["-c", "while :; do :; done"]).spawn().unwrap();
        let cpu_quota = CpuQuota::of(busy.id(), 20);
        thread::sleep(Duration::from_secs(1));
        drop(cpu_quota);
        let throttled = cpu_time(busy.id());
        thread::sleep(Duration::from_millis(500));
        let free = cpu_time(busy.id()).saturating_sub(throttled);
        busy.kill().unwrap();
        busy.wait().unwrap();
        assert!(throttled <= Duration::from_millis(500), "{throttled:?} of a second");
        assert!(free > Duration::ZERO, "it stands still for ever");
    }
}
