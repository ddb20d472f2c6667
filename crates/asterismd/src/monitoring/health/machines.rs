//! Checks of the controllers' machines: load, disks, backups, clocks and certificates.

use std::collections::BTreeSet;

use asterism_api::v1;
use asterism_client::view::time;
use asterism_model::{
    NodeId,
    clocks::{CLOCK_TOLERANCE_MS, ComparedClocks, Gap},
};

use super::{Harm, Kind, Object, Symptom};

/// Leaves enough time to renew a certificate by hand.
const CERTIFICATE_WARNING_DAYS: i64 = 14;
const CERTIFICATE_CRITICAL_DAYS: i64 = 3;
const DAY_MS: i64 = 86_400_000;

/// Event timestamps and certificate validity depend on the clocks; consensus does not.
const CLOCK_WARNING_MS: i64 = 500;
/// At this offset, a certificate just issued on another machine may not be valid yet.
const CLOCK_CRITICAL_MS: i64 = 60_000;

/// A shorter backlog is usual after a large change, or after a change of leader.
const OVERLOAD_SECONDS: u64 = 30;

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let mut found: Vec<Symptom> = replicated_clock(cluster).into_iter().collect();
    let clocks = Clocks::of(cluster);
    for controller in &cluster.controllers {
        let Some(status) = controller.reachable() else { continue };
        let Some(vitals) = &status.vitals else { continue };
        let about = Object::Controller(controller.node);
        found.extend(overload(&about, vitals));
        found.extend(disk(&about, vitals));
        let cause = status.hung_disk().map(|_| about.alarm_id(Kind::DiskHangs));
        found.extend(backups(&about, vitals).map(|symptom| Symptom { cause, ..symptom }));
        found.extend(clocks.examine(&about, controller));
        found.extend(vitals.certificates.iter().filter_map(|it| certificate(&about, vitals.now_ms, it)));
        found.extend(credential_files(&about, vitals));
    }
    found
}

fn risk(kind: Kind, about: &Object, what: String) -> Symptom {
    Symptom::new(kind, about.clone(), Harm::Risk, what)
}

fn overload(about: &Object, vitals: &v1::Vitals) -> Option<Symptom> {
    let seconds = Some(vitals.backlog_seconds).filter(|seconds| *seconds >= OVERLOAD_SECONDS)?;
    let what = format!(
        "the leader is overloaded: it has been behind with its work for {seconds} s, so repairs are slower"
    );
    Some(
        risk(Kind::LeaderOverloaded, about, what)
            .remedy("give the controllers more CPU time; SIZING: An overloaded leader"),
    )
}

fn disk(about: &Object, vitals: &v1::Vitals) -> Option<Symptom> {
    let disk = vitals.disk.as_ref()?;
    if disk.free_bytes / 2 >= disk.free_min_bytes {
        return None;
    }
    let stops_controller = disk.free_bytes < disk.free_min_bytes;
    let what = format!(
        "{} free under its data_dir, of {}; the alarm is at {}",
        bytes(disk.free_bytes),
        bytes(disk.size_bytes),
        bytes(disk.free_min_bytes)
    );
    let remedy = "free disk space there; a full disk stops the controller";
    Some(Symptom { stops_controller, ..risk(Kind::DiskFull, about, what).remedy(remedy) })
}

fn backups(about: &Object, vitals: &v1::Vitals) -> Option<Symptom> {
    let backups = vitals.backups.as_ref().filter(|backups| !backups.overdue.is_empty())?;
    let last = match backups.last_ms {
        0 => "it has no backup of the state".to_owned(),
        last => format!("its last backup of the state is from {}", time(last)),
    };
    let what = format!("{last}: {}", backups.overdue);
    let remedy = "fix `snapshots.dir` in its configuration; until then, run `asterctl backup save`";
    Some(risk(Kind::BackupOverdue, about, what).remedy(remedy))
}

/// A comparison of the voters' clocks.
struct Clocks {
    /// The nodes that are too far from the majority's time.
    off: BTreeSet<u64>,
    /// The name of the reference clock. `ahead` is its offset from the contacted controller.
    reference: &'static str,
    ahead: i64,
}

impl Clocks {
    fn of(cluster: &v1::ClusterStatus) -> Self {
        let voters = cluster.controllers.iter().filter(|controller| controller.is_voter);
        let ahead = voters.clone().filter_map(|it| Some((NodeId(it.node), it.clock_ahead_ms?))).collect();
        let compared = ComparedClocks::of(&ahead, voters.count()).unwrap_or_default();
        let off: BTreeSet<u64> = compared.off.keys().map(|node| node.0).collect();
        if off.is_empty() {
            return Self { off, reference: "the clock of the contacted controller", ahead: 0 };
        }
        Self { off, reference: "the majority's", ahead: compared.agreed }
    }

    fn examine(&self, about: &Object, controller: &v1::Controller) -> Option<Symptom> {
        let ahead = controller.clock_ahead_ms?.saturating_sub(self.ahead);
        let uncertainty = i64::from(controller.round_trip_ms.unwrap_or(0) / 2);
        let least_offset = (ahead.saturating_abs() - uncertainty).max(0);
        let is_off = self.off.contains(&controller.node);
        if !is_off && least_offset < CLOCK_WARNING_MS {
            return None;
        }
        let stops_controller = is_off || least_offset >= CLOCK_CRITICAL_MS;
        let direction = if ahead > 0 { "ahead of" } else { "behind" };
        let consequence = if is_off { ": it leads only if no other controller can" } else { "" };
        let what =
            format!("its clock is {} {direction} {}{consequence}", Gap(ahead.unsigned_abs()), self.reference);
        let remedy = "run chrony or another NTP client on every controller";
        Some(Symptom { stops_controller, ..risk(Kind::WrongClock, about, what).remedy(remedy) })
    }
}

/// Checks the clock of the replicated state, which dates events and the audit trail.
fn replicated_clock(cluster: &v1::ClusterStatus) -> Option<Symptom> {
    let now = cluster
        .controllers
        .iter()
        .filter_map(|controller| Some(controller.reachable()?.vitals.as_ref()?.now_ms));
    // Use the earliest clock, so that a controller whose clock is ahead can't hide the problem.
    let ahead = cluster.clock_ms.saturating_sub(now.min()?);
    if ahead <= CLOCK_TOLERANCE_MS {
        return None;
    }
    let what = format!("timestamps of events are {} ahead: a leader's clock was wrong", Gap(ahead));
    let remedy = "it is corrected within a minute once most clocks are right and the upgrade is finalized: `asterctl upgrade status`";
    Some(Symptom::new(Kind::WrongClock, Object::Cluster, Harm::Risk, what).remedy(remedy))
}

fn days_left(now_ms: u64, ends_ms: u64) -> i64 {
    let ms = |time: u64| i64::try_from(time).unwrap_or(i64::MAX);
    (ms(ends_ms) - ms(now_ms)).div_euclid(DAY_MS)
}

pub(super) fn expires_soon(now_ms: u64, ends_ms: u64) -> bool {
    days_left(now_ms, ends_ms) < CERTIFICATE_WARNING_DAYS
}

pub(super) fn expiry_text(now_ms: u64, ends_ms: u64) -> String {
    match days_left(now_ms, ends_ms) {
        ..0 => "has expired".to_owned(),
        0 => "expires today".to_owned(),
        1 => "expires tomorrow".to_owned(),
        days => format!("expires in {days} days"),
    }
}

fn certificate(about: &Object, now_ms: u64, certificate: &v1::CertificateEnd) -> Option<Symptom> {
    if !expires_soon(now_ms, certificate.ends_ms) {
        return None;
    }
    let stops_controller = days_left(now_ms, certificate.ends_ms) < CERTIFICATE_CRITICAL_DAYS;
    let when = expiry_text(now_ms, certificate.ends_ms);
    let what = format!("the certificate `{}` {when}", certificate.key);
    let remedy = "run `asterctl pki extend`, or `asterctl pki renew` and copy the files; OPERATIONS: Certificates and roles";
    Some(Symptom { stops_controller, ..risk(Kind::CertificateExpires, about, what).remedy(remedy) })
}

/// Reports new certificate files that were not loaded, and keys that other users can read. [`certificate`]
/// reports expiry.
fn credential_files(about: &Object, vitals: &v1::Vitals) -> Vec<Symptom> {
    let files = vitals.credential_files.clone().unwrap_or_default();
    let remedy = "fix the file that the message names; the old ones stay in use";
    let not_loaded =
        files.not_loaded.map(|what| risk(Kind::CertificateNotLoaded, about, what).remedy(remedy));
    files.exposed.into_iter().map(|what| risk(Kind::KeyExposed, about, what)).chain(not_loaded).collect()
}

/// `1.5 GiB`
fn bytes(count: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut unit = 0;
    let mut tenths = count.saturating_mul(10);
    while tenths >= 10_240 && unit + 1 < UNITS.len() {
        tenths /= 1024;
        unit += 1;
    }
    match (tenths % 10, unit) {
        (0, _) | (_, 0) => format!("{} {}", tenths / 10, UNITS[unit]),
        (tenth, _) => format!("{}.{tenth} {}", tenths / 10, UNITS[unit]),
    }
}

#[cfg(test)]
mod unit_tests {
    use super::bytes;

    #[test]
    fn sizes_are_short() {
        let shown = [0, 1023, 1024, 1536, 536_870_912, 3 << 40].map(bytes);
        assert_eq!(shown, ["0 B", "1023 B", "1 KiB", "1.5 KiB", "512 MiB", "3 TiB"]);
    }
}
