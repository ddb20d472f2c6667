//! The HTML report of a run: the checks, and a timeline of faults, leaders, accepted writes and gaps. The
//! page is a single file without scripts, and follows the reader's light or dark theme.

mod chart;
mod lanes;

use std::fmt::Write as _;

use super::{Outcome, RunReport, Waited, plan::seconds};
use lanes::Lanes;

const STYLE: &str = include_str!("style.css");

/// The whole page.
pub(super) fn draw(run_report: &RunReport) -> String {
    let (verdict, class) = if run_report.has_kept_all() {
        ("every promise kept", "good")
    } else {
        ("a promise was broken", "bad")
    };
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width\"><title>Chaos, seed {seed}: {verdict}</title>\
         <style>{STYLE}</style></head><body>\n\
         <h1>Seed {seed}: <span class=\"{class}\">{verdict}</span></h1>\n",
        seed = run_report.options.seed
    );
    put(&mut page, format_args!("<p><code>{}</code></p>", escape(&run_report.options.to_string())));
    put(&mut page, format_args!("<p>0 s is {} UTC in the logs.</p>", time_of_day(run_report.began_unix_ms)));
    put(&mut page, format_args!("<dl class=\"figures\">{}</dl>", figures(run_report)));
    put(&mut page, format_args!("{}", chart::draw(&Lanes::of(run_report))));
    put(&mut page, format_args!("<h2>Promises</h2>\n<table>{}</table>", promises(run_report)));
    put(&mut page, format_args!("<h2>Faults</h2>\n<table>{}</table>", faults(run_report)));
    put(
        &mut page,
        format_args!("<h2>Conditions awaited during recovery</h2>\n<table>{}</table>", waited(run_report)),
    );
    page.push_str("</body></html>\n");
    page
}

fn time_of_day(unix_ms: u64) -> String {
    let (seconds, ms) = (unix_ms / 1000, unix_ms % 1000);
    format!("{:02}:{:02}:{:02}.{ms:03}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60)
}

fn figures(run_report: &RunReport) -> String {
    let longest =
        run_report.silences.iter().map(|silence| silence.until_ms - silence.from_ms).max().unwrap_or(0);
    let accepted = run_report.calls.iter().filter(|call| call.outcome == super::CallOutcome::Done).count();
    let figures = [
        ("faults", run_report.count(Outcome::Installed).to_string()),
        ("terms led", run_report.elections().to_string()),
        ("calls answered", format!("{accepted} of {}", run_report.calls.len())),
        ("longest gap between two VMs", format!("{:.1} s", seconds(longest))),
        (
            "recovery after the last fault",
            format!("{:.1} s", seconds(run_report.ended_ms.saturating_sub(run_report.healed_ms))),
        ),
    ];
    figures.iter().map(|(name, value)| format!("<div><dt>{name}</dt><dd>{value}</dd></div>")).collect()
}

fn promises(run_report: &RunReport) -> String {
    let mut rows = String::from("<tr><th>Promise</th><th></th><th>Coverage</th></tr>");
    for promise in &run_report.promises {
        let (verdict, class) = if promise.broken.is_empty() { ("kept", "good") } else { ("broken", "bad") };
        let broken = promise.broken.iter().take(5).map(|violation| {
            format!(
                "<br><span class=\"bad\">{:.1} s</span> {}",
                seconds(violation.at_ms),
                escape(&violation.what)
            )
        });
        put(
            &mut rows,
            format_args!(
                "<tr><td>{}</td><td class=\"{class}\">{verdict}</td><td>{}{}</td></tr>",
                escape(&promise.name),
                escape(&promise.of),
                broken.collect::<String>()
            ),
        );
    }
    rows
}

fn faults(run_report: &RunReport) -> String {
    let mut rows = String::from("<tr><th>From</th><th>Until</th><th>Fault</th><th></th></tr>");
    for fault in &run_report.faults {
        let class = if fault.outcome == Outcome::Skipped { " class=\"quiet\"" } else { "" };
        let why = match fault.outcome {
            Outcome::Installed => "",
            Outcome::Skipped => "skipped: ",
            Outcome::Indeterminate => "perhaps: ",
        };
        put(
            &mut rows,
            format_args!(
                "<tr{class}><td>{:.1} s</td><td>{:.1} s</td><td>{}</td><td>{why}{}</td></tr>",
                seconds(fault.from_ms),
                seconds(fault.until_ms),
                escape(&fault.fault),
                escape(&fault.what)
            ),
        );
    }
    rows
}

fn waited(run_report: &RunReport) -> String {
    let row = |waited: &Waited| {
        format!("<tr><td>{:.1} s</td><td>{}</td></tr>\n", seconds(waited.from_ms), escape(&waited.what))
    };
    run_report.waited.iter().map(row).collect()
}

/// Writing to a string does not fail.
fn put(page: &mut String, text: std::fmt::Arguments<'_>) {
    let _ = writeln!(page, "{text}");
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::super::{FaultRecord, Options, Promise, RoleSpan, Violation};
    use super::*;

    #[test]
    fn a_page_is_self_contained_and_shows_violations() {
        let violation = Violation { oracle: "fences".into(), at_ms: 1_500, what: "it fell <down>".into() };
        let run_report = RunReport {
            options: Options { seed: 42, ..Options::default() },
            version: "0".into(),
            began_unix_ms: 3_723_004,
            plan: Vec::new(),
            faults_from_ms: 0,
            healed_ms: 8_000,
            ended_ms: 10_000,
            faults: vec![FaultRecord {
                place: 0,
                fault: "kill".into(),
                outcome: Outcome::Installed,
                what: "c1 killed".into(),
                from_ms: 1_000,
                until_ms: 4_000,
            }],
            waited: Vec::new(),
            sightings: vec![RoleSpan { node: 1, from_ms: 0, until_ms: 900, role: "leader".into(), term: 7 }],
            calls: Vec::new(),
            silences: Vec::new(),
            promises: vec![Promise { name: "fences".into(), of: "9 writes".into(), broken: vec![violation] }],
        };
        let page = draw(&run_report);
        for part in [
            "Seed 42: <span class=\"bad\">a promise was broken",
            "it fell &lt;down&gt;",
            "01:02:03.004 UTC",
            "kill: c1 killed",
            ">7</text>",
        ] {
            assert!(page.contains(part), "{part} is not in\n{page}");
        }
        assert!(!page.contains("http"), "it needs nothing from elsewhere");
    }
}
