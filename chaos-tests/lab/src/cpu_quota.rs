//! Throttles a process like a container's CPU quota: it runs for only a part of every 100 ms.

use std::{thread, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

use crate::{error::Result, worker::Worker};

/// The default period of the cgroup setting `cpu.max`.
const PERIOD: Duration = Duration::from_millis(100);

/// Lets a process run for `share` percent of the time, until the worker is dropped.
pub(crate) fn throttle(pid: u32, share: u32) -> Result<Worker> {
    let pid = Pid::from_raw(pid.cast_signed());
    let runs = PERIOD * share.min(100) / 100;
    Worker::start("throttler", move |ending| {
        // The loop ends when the process exits.
        while kill(pid, Signal::SIGSTOP).is_ok() {
            thread::sleep(PERIOD.saturating_sub(runs));
            if kill(pid, Signal::SIGCONT).is_err() || ending.is_requested() {
                return;
            }
            thread::sleep(runs);
        }
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::process::cpu_time;

    #[test]
    fn a_busy_process_gets_its_share_and_goes_on_afterwards() {
        let mut busy = Command::new("sh").args(["-c", "while :; do :; done"]).spawn().unwrap();
        let cpu_quota = throttle(busy.id(), 20).unwrap();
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
