//! The chart's content: lanes of bars on one time axis. Pure.

use std::collections::{BTreeMap, BTreeSet};

use super::super::{CallOutcome, FaultRecord, Outcome, RunReport, Silence, plan::seconds};

/// One bar.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Bar {
    pub from_ms: u64,
    pub until_ms: u64,
    /// CSS class.
    pub class: &'static str,
    /// Within the bar, where it fits.
    pub label: String,
    /// Tooltip.
    pub hint: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Lane {
    pub name: String,
    pub bars: Vec<Bar>,
}

/// Lanes under a heading.
pub(super) struct Group {
    pub title: &'static str,
    pub lanes: Vec<Lane>,
}

pub(super) struct Lanes {
    pub groups: Vec<Group>,
    pub from_ms: u64,
    pub until_ms: u64,
    /// When the last fault was healed.
    pub healed_ms: u64,
}

/// Pairs of VMs that are shown: those that were silent longest.
const PAIRS: usize = 12;
/// Number of time buckets in the lane of writes.
const PARTS: u64 = 240;

impl Lanes {
    pub fn of(run_report: &RunReport) -> Self {
        let (from_ms, until_ms) = (0, run_report.ended_ms.max(1));
        let groups = vec![
            Group { title: "Faults", lanes: faults(run_report) },
            Group { title: "Controller roles and terms", lanes: controllers(run_report) },
            Group { title: "Operator writes", lanes: vec![writes(run_report, until_ms)] },
            Group { title: "Gaps between VMs", lanes: silences(&run_report.silences) },
        ];
        Self { groups, from_ms, until_ms, healed_ms: run_report.healed_ms }
    }
}

/// Faults below one another where they overlap.
fn faults(run_report: &RunReport) -> Vec<Lane> {
    let mut lanes: Vec<Lane> = Vec::new();
    for fault in run_report.faults.iter().filter(|fault| fault.outcome != Outcome::Skipped) {
        // An instant fault needs room for its bar and name.
        let width = run_report.ended_ms / 200;
        let is_free =
            |lane: &&mut Lane| lane.bars.last().is_none_or(|last| last.until_ms + width < fault.from_ms);
        let bar = bar(fault, width);
        match lanes.iter_mut().find(is_free) {
            Some(lane) => lane.bars.push(bar),
            None => lanes.push(Lane { name: String::new(), bars: vec![bar] }),
        }
    }
    lanes
}

fn bar(fault: &FaultRecord, least: u64) -> Bar {
    let class = match fault.fault.as_str() {
        "partition" | "one-way" | "lossy" | "slow" | "management" | "late-writes" | "path" => "network",
        "host-death" | "host-reboot" | "host-freeze" | "ovsdb-hang" => "hosts",
        "xapi-hang" | "xapi-away" | "xapi-master" => "pools",
        _ => "controllers",
    };
    let (from, until) = (seconds(fault.from_ms), seconds(fault.until_ms));
    Bar {
        from_ms: fault.from_ms,
        until_ms: fault.until_ms.max(fault.from_ms + least),
        class,
        label: fault.fault.clone(),
        hint: format!("{}: {} ({from:.1} to {until:.1} s)", fault.fault, fault.what),
    }
}

fn controllers(run_report: &RunReport) -> Vec<Lane> {
    let nodes: BTreeSet<u8> = run_report.sightings.iter().map(|sighting| sighting.node).collect();
    let lane = |node: u8| {
        let own = run_report.sightings.iter().filter(|sighting| sighting.node == node);
        let bars = own.map(|sighting| {
            let class = match sighting.role.as_str() {
                "leader" => "leader",
                "follower" => "follower",
                _ => "other",
            };
            let (from, until) = (seconds(sighting.from_ms), seconds(sighting.until_ms));
            Bar {
                from_ms: sighting.from_ms,
                until_ms: sighting.until_ms + 200,
                class,
                label: if class == "leader" { sighting.term.to_string() } else { String::new() },
                hint: format!(
                    "c{node}: {} in term {} ({from:.1} to {until:.1} s)",
                    sighting.role, sighting.term
                ),
            }
        });
        Lane { name: format!("c{node}"), bars: bars.collect() }
    };
    nodes.into_iter().map(lane).collect()
}

/// For each part of the time whether writes were accepted in it, or only failed.
fn writes(run_report: &RunReport, until_ms: u64) -> Lane {
    let part = (until_ms / PARTS).max(1);
    let mut counts: BTreeMap<u64, (usize, usize)> = BTreeMap::new();
    for call in run_report
        .calls
        .iter()
        .filter(|call| !call.what.starts_with("list") && !call.what.starts_with("read"))
    {
        let count = counts.entry(call.ended_ms / part).or_default();
        match call.outcome {
            CallOutcome::Done | CallOutcome::Refused => count.0 += 1,
            CallOutcome::Unavailable | CallOutcome::Unknown => count.1 += 1,
        }
    }
    let bars = counts.into_iter().map(|(number, (accepted, failed))| Bar {
        from_ms: number * part,
        until_ms: (number + 1) * part,
        class: if accepted > 0 { "accepted" } else { "refused" },
        label: String::new(),
        hint: format!("{:.1} s: {accepted} accepted, {failed} not", seconds(number * part)),
    });
    Lane { name: "accepted".into(), bars: bars.collect() }
}

fn silences(silences: &[Silence]) -> Vec<Lane> {
    let mut pairs: BTreeMap<&str, Vec<&Silence>> = BTreeMap::new();
    for silence in silences {
        pairs.entry(&silence.pair).or_default().push(silence);
    }
    let length = |silences: &[&Silence]| {
        let worst = silences.iter().any(|silence| silence.is_too_long);
        (worst, silences.iter().map(|silence| silence.until_ms - silence.from_ms).sum::<u64>())
    };
    let mut pairs: Vec<(&str, Vec<&Silence>)> = pairs.into_iter().collect();
    pairs.sort_by_key(|(_, silences)| std::cmp::Reverse(length(silences)));
    let lane = |(pair, silences): (&str, Vec<&Silence>)| {
        let bars = silences.into_iter().map(|silence| {
            let length = seconds(silence.until_ms - silence.from_ms);
            let verdict = if silence.is_too_long { ", longer than the faults explain" } else { "" };
            Bar {
                from_ms: silence.from_ms,
                until_ms: silence.until_ms,
                class: if silence.is_too_long { "refused" } else { "silent" },
                label: String::new(),
                hint: format!("{pair}: {length:.2} s from {:.1} s on{verdict}", seconds(silence.from_ms)),
            }
        });
        Lane { name: pair.to_owned(), bars: bars.collect() }
    };
    pairs.into_iter().take(PAIRS).map(lane).collect()
}
