//! Metrics of the leader: plans, obstacles, and the duration of operators' changes.

use std::collections::BTreeMap;

use asterism_planner::{Finding, Tick};

use super::{Counters, Sheet};
use crate::leader::LeadingView;

const KINDS: [&str; 7] = [
    "no_able_host",
    "center_kept",
    "no_standby",
    "preferred_passed_over",
    "preferred_pool_passed_over",
    "waiting",
    "no_vni",
];

pub(super) fn fill(sheet: &mut Sheet, leading: Option<&LeadingView>, counters: &Counters, now: Tick) {
    sheet.gauge(
        "asterism_leader_active",
        "1 while this controller leads and has claimed an epoch",
        f64::from(leading.is_some()),
    );
    sheet.gauges(
        "asterism_leader_at_rest",
        "On the leader: 1 if no plan and no change of a connected host is pending",
        [],
        leading.map(|leading| ([], f64::from(leading.is_at_rest))),
    );
    sheet.gauges(
        "asterism_leader_backlog_seconds",
        "On the leader: for how long work has waited for it without a break",
        [],
        leading.map(|leading| ([], leading.backlog(now).as_secs_f64())),
    );
    sheet.kept(
        "asterism_leaderships",
        "Times that this controller began to lead",
        &[],
        counters.leaderships.clone(),
    );
    sheet.kept("asterism_plans", "Topologies proposed, by outcome", &["outcome"], counters.plans.clone());
    sheet.kept("asterism_choices", "Changes of a network's centers or VNI", &[], counters.choices.clone());
    let mut findings: BTreeMap<&str, usize> = KINDS.iter().map(|kind| (*kind, 0)).collect();
    for finding in leading.iter().flat_map(|leading| &leading.findings) {
        *findings.entry(kind(finding)).or_default() += 1;
    }
    sheet.gauges(
        "asterism_findings",
        "On the leader: findings of `asterctl plan`, by kind",
        ["kind"],
        findings
            .into_iter()
            .filter(|_| leading.is_some())
            .map(|(kind, count)| ([kind.to_owned()], count as f64)),
    );
    sheet.kept(
        "asterism_writes",
        "Operators' changes proposed here, by outcome",
        &["outcome"],
        counters.writes.clone(),
    );
    sheet.kept(
        "asterism_receipt_seconds",
        "Time until an operator's change is committed, written to every OVSDB that answers (programmed), \
         and up at both ends of all tunnels (verified)",
        &["stage"],
        counters.receipts.clone(),
    );
    sheet.kept(
        "asterism_receipts_overdue",
        "Operators' changes that were not verified within ten minutes",
        &[],
        counters.receipts_overdue.clone(),
    );
}

fn kind(finding: &Finding) -> &'static str {
    match finding {
        Finding::NoAbleHost { .. } => KINDS[0],
        Finding::CenterKept { .. } => KINDS[1],
        Finding::NoStandby { .. } => KINDS[2],
        Finding::PreferredPassedOver { .. } => KINDS[3],
        Finding::PreferredPoolPassedOver { .. } => KINDS[4],
        Finding::Waiting { .. } => KINDS[5],
        Finding::NoVni { .. } => KINDS[6],
    }
}
