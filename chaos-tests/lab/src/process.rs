//! Reads the memory and CPU use of processes.

use std::{fs, time::Duration};

use nix::{time::ClockId, unistd::Pid};

/// Resident set of a process in KiB (`VmRSS` of /proc/PID/status); 0 when it is gone.
pub(crate) fn resident_kib(pid: u32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|text| text.trim().trim_end_matches(" kB").parse().ok()).unwrap_or(0)
}

/// User and system time that a process has used; zero when it is gone.
pub(crate) fn cpu_time(pid: u32) -> Duration {
    let clock = ClockId::pid_cpu_clock_id(Pid::from_raw(pid.cast_signed()));
    clock.and_then(ClockId::now).map(Duration::from).unwrap_or_default()
}
