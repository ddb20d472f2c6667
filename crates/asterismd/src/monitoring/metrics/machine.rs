//! The program, its process, its disk, its certificates and its backups.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;

use super::Sheet;
use crate::{
    base::clock::Clock,
    controller::vitals::{Process, Vitals},
};

pub(super) fn fill(sheet: &mut Sheet, vitals: &Vitals, clock: &Clock) {
    sheet.gauges(
        "asterism_build_info",
        "Always 1; the version is in the label",
        ["version"],
        [([env!("CARGO_PKG_VERSION").to_owned()], 1.0)],
    );
    let process = Process::now();
    sheet.gauge(
        "process_resident_memory_bytes",
        "Resident memory of the process",
        process.resident_bytes as f64,
    );
    sheet.gauge("process_open_fds", "Open file descriptors", process.open_files as f64);
    sheet.gauge("process_max_fds", "Limit of open file descriptors", process.max_files as f64);
    let cpu = Counter::<f64, AtomicU64>::default();
    cpu.inc_by(process.cpu_seconds);
    sheet.kept("process_cpu_seconds", "CPU time of the process", &[], cpu);
    sheet.gauge(
        "process_start_time_seconds",
        "Unix time of the process's start",
        seconds(clock.started_at().0),
    );
    let disk = vitals.disk();
    let disk_bytes = |of: fn(crate::controller::vitals::Disk) -> u64| disk.map(|disk| ([], of(disk) as f64));
    sheet.gauges(
        "asterism_disk_free_bytes",
        "Free space on the disk under data_dir",
        [],
        disk_bytes(|it| it.free),
    );
    sheet.gauges("asterism_disk_size_bytes", "Size of the disk under data_dir", [], disk_bytes(|it| it.size));
    sheet.gauges(
        "asterism_disk_free_min_bytes",
        "Alarm threshold for free space: `[alarms] disk_free_min_mib`",
        [],
        disk_bytes(|it| it.min),
    );
    let backups = vitals.backups();
    let last = backups.as_ref().and_then(|backups| backups.last);
    sheet.gauges(
        "asterism_backup_last_timestamp_seconds",
        "Unix time of the last backup in `snapshots.dir`",
        [],
        last.map(|last| ([], seconds(last.0))),
    );
    sheet.gauges(
        "asterism_backup_overdue",
        "1 if the last backup is older than `snapshots.every` allows",
        [],
        backups.map(|backups| ([], f64::from(u8::from(backups.overdue(clock.wall()).is_some())))),
    );
    let ends = vitals.certificates().into_iter();
    sheet.gauges(
        "asterism_certificate_end_timestamp_seconds",
        "Unix time at which a certificate of this controller expires, by configuration key",
        ["key"],
        ends.map(|certificate| ([certificate.key.to_owned()], seconds(certificate.ends.0))),
    );
}

/// Converts milliseconds.
pub(super) fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}
