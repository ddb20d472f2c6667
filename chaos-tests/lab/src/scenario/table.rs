//! Formats results as a table, and single events as lines. Pure.

use super::{
    outcome::Measured,
    results::{Results, Series},
};
use crate::{
    probe::NOT_MEASURED,
    table::{align, median, sorted},
};

const HEAD: [&str; 9] =
    ["SCENARIO", "EVENT", "RUNS", "GAP MS", "LOST", "ROWS", "SETTLED MS", "TWICE", "PROMISES"];

/// The table, with a legend under it and every promise that broke.
pub fn table(results: &Results) -> String {
    let mut text = align(HEAD, results.series.iter().map(cells));
    text += "\nMedian / worst of all runs. GAP: longest gap between VMs on live hosts. LOST: probes lost by the \
     worst pair,\nsent every 10 ms. ROWS: OVSDB rows changed on all hosts, excluding fences. SETTLED: \
     time until roles were\nfilled and tunnels up. TWICE: duplicate frames in all runs.\n";
    text.extend(results.findings().broken.iter().map(|broken| format!("BROKEN  {broken}\n")));
    text.extend(results.not_measured.iter().map(|run| format!("{run}: {NOT_MEASURED}\n")));
    let stall = results.series.iter().flat_map(|series| &series.runs).map(|run| run.stall_ms).max();
    text + &format!("Longest stall of this machine during an event: {} ms.\n", stall.unwrap_or(0))
}

/// One event of one run.
pub(super) fn sentence(seen: &Measured) -> String {
    let mut text = format!(
        "{}: {} pairs, gap {} ms, {} lost at most, {} in all, {} rows changed",
        seen.title,
        seen.pairs,
        seen.gap_ms,
        seen.lost,
        seen.lost_of_all,
        seen.rows_of_all()
    );
    if let Some(ms) = seen.settled_ms {
        text += &format!(", settled after {ms} ms");
    }
    let received = &seen.broadcasts;
    text += &format!(
        ", {} of {} broadcasts received, {} twice",
        received.heard, received.expected, received.twice
    );
    text += &format!(", machine stalled {} ms", seen.stall_ms);
    text += &format!("\n   began at {} UTC; {}", seen.began, seen.roles);
    if !seen.worst.is_empty() {
        text += &format!("\n   worst: {}", seen.worst.join("; "));
    }
    if !seen.rows.is_empty() {
        let rows: Vec<String> = seen.rows.iter().map(|(host, count)| format!("{host} {count}")).collect();
        text += &format!("\n   rows: {}", rows.join(", "));
    }
    for broken in &seen.findings.broken {
        text += &format!("\n   BROKEN: {broken}");
    }
    for doubt in &seen.findings.not_measured {
        text += &format!("\n   not measured, the control pair lost {} probes: {doubt}", seen.control_lost);
    }
    text
}

fn cells(series: &Series) -> [String; 9] {
    let limits = series.runs[0].limits;
    [
        series.scenario.clone(),
        series.title.clone(),
        series.runs.len().to_string(),
        spread(series, |run| (run.pairs > 0).then_some(run.gap_ms), "<", limits.gap_ms),
        spread(series, |run| (run.pairs > 0).then_some(run.lost), "<=", limits.lost),
        spread(series, |run| Some(run.rows_of_all() as u64), "<", None),
        spread(series, |run| run.settled_ms, "<", limits.settled_ms),
        series.twice().to_string(),
        format!("{} of {} held", series.held(), series.runs.len()),
    ]
}

/// The median and the worst value of the runs that have the figure, and its limit.
fn spread(series: &Series, figure: fn(&Measured) -> Option<u64>, sign: &str, limit: Option<u64>) -> String {
    let values = sorted(series.runs.iter().filter_map(figure).map(|value| value as f64));
    let Some(worst) = values.last() else { return "-".to_owned() };
    let limit = limit.map_or_else(String::new, |limit| format!(" ({sign}{limit})"));
    format!("{:.0} / {worst:.0}{limit}", median(&values))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        probe::FAILOVER,
        scenario::outcome::{Limits, Promise},
    };

    fn results() -> Results {
        let limits = Limits::of(&[Promise::GapBelow(FAILOVER), Promise::NothingLost]);
        let event = |title: &str| Measured { title: title.into(), ..Measured::default() };
        let mut results = Results::default();
        for gap_ms in [310, 250, 290, 620] {
            let mut death =
                Measured { limits, pairs: 3, gap_ms, lost: gap_ms / 10, ..event("a center dies") };
            death.findings.broken.extend((gap_ms > 500).then(|| "a gap".to_owned()));
            let back = Measured { settled_ms: Some(gap_ms * 3), ..event("it returns (4)") };
            results.add("death", vec![death, back]);
        }
        results
    }

    #[test]
    fn the_table_has_medians_worst_cases_and_what_was_promised() {
        assert_eq!(results().findings().broken, ["death: a center dies, run 4: a gap"]);
        let text = table(&results());
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[..3],
            [
                "SCENARIO  EVENT           RUNS  GAP MS            LOST           ROWS   SETTLED MS  TWICE  PROMISES",
                "death     a center dies   4     300 / 620 (<500)  30 / 62 (<=0)  0 / 0  -           0      3 of 4 held",
                "death     it returns (4)  4     -                 -              0 / 0  900 / 1860  0      4 of 4 held",
            ]
        );
        assert!(text.contains("BROKEN  death: a center dies, run 4: a gap\n"), "{text}");
    }
}
