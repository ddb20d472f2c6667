//! Measures and limits what a process uses.

use std::{
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use nix::{
    sys::signal::{Signal, kill},
    time::ClockId,
    unistd::Pid,
};

const CHECK: Duration = Duration::from_millis(4);
/// The unused time that a process keeps. A cgroup's `cpu.max` would also allow this much at once.
const BURST: Duration = Duration::from_millis(10);

/// Zero for a process that has ended.
pub fn cpu_time(pid: Pid) -> Duration {
    ClockId::pid_cpu_clock_id(pid).and_then(ClockId::now).map(Duration::from).unwrap_or_default()
}

pub fn memory_mib(pid: Pid) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let kib = status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1);
    kib.unwrap().parse::<u64>().unwrap() >> 10
}

/// Stops a process whenever its threads have used their share, until this is dropped.
pub struct Throttle {
    _running: mpsc::Sender<()>,
}

impl Throttle {
    pub fn to_a_tenth(pid: Pid) -> Self {
        let (running, ended) = mpsc::channel();
        thread::spawn(move || {
            let (mut allowed, mut checked) = (cpu_time(pid), Instant::now());
            while ended.recv_timeout(CHECK) == Err(RecvTimeoutError::Timeout) {
                let (used, now) = (cpu_time(pid), Instant::now());
                allowed = (allowed + (now - checked) / 10).min(used + BURST);
                checked = now;
                kill(pid, if used < allowed { Signal::SIGCONT } else { Signal::SIGSTOP })?;
            }
            kill(pid, Signal::SIGCONT)
        });
        Self { _running: running }
    }
}
