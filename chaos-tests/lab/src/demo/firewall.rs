//! A firewall lets one connection pass, and refuses another.

use std::time::{Duration, Instant};

use anyhow::Result;
use asterism_lab::{
    HostName,
    driver::Testbed,
    probe::{OUTAGE, ProbePlan},
    wait,
};

use super::{
    report::StepResult,
    testbed::{GREEN, GREEN_POOL, TICK, TIMEOUT, announce},
};

/// Long enough for TCP to try twice.
const UNANSWERED: Duration = Duration::from_millis(1200);

/// Goes from audit to enforcement. The switches empty their tables when they begin to fail closed, so the
/// allowed traffic may pause until the leader has filled them.
pub(super) fn refuse_connection(testbed: &mut Testbed) -> Result<StepResult> {
    let [web, db] = [1, 2].map(|host| format!("{GREEN}-{}", HostName::new(GREEN_POOL, host).flat()));
    let lab = &testbed.lab;
    let (from, to) = (lab.selector(lab.vm(&web)?), lab.selector(lab.vm(&db)?));
    change(testbed, &format!("set {GREEN} --mode audit --default deny"))?;
    change(testbed, &format!("allow {GREEN} app --from {from} --to {to} tcp/5432 udp"))?;
    testbed.lab.wait_until_steered(GREEN)?;
    testbed.probe_only(ProbePlan::new().pair(&web, &db, TICK))?;

    let (lab, before) = (&testbed.lab, testbed.before()?);
    let (web, db) = (lab.vm(&web)?, lab.vm(&db)?);
    let connects = |port: u16, timeout| {
        web.netns().connect(db.netns(), (db.address(), port).into(), timeout).map(|ends| ends.is_some())
    };
    let start = Instant::now();
    change(testbed, &format!("set {GREEN} --mode enforce"))?;
    let took = start.elapsed();
    lab.wait_for_revalidation()?;
    let (is_allowed, is_refused) = (connects(5432, TIMEOUT)?, !connects(22, UNANSWERED)?);
    let command = format!("firewall refused {GREEN}");
    let line = wait::until(format!("`{command}` lists the attempt"), TIMEOUT, || {
        let text = lab.ctl(&command)?;
        text.lines().find(|line| line.contains("tcp/22 ")).map(str::to_owned).ok_or(text)
    })?;
    announce(&format!("   asterctl {command}: {line}"));
    Ok(StepResult::new(&testbed.probes_since(&before))
        .no_gap_above(OUTAGE)
        .promise(is_allowed, || "the allowed connection to tcp/5432 failed".into())
        .invariant(is_refused, || "the forbidden connection to tcp/22 was opened".into())
        .took("rules enforced", took, None))
}

fn change(testbed: &Testbed, words: &str) -> Result<()> {
    let command = format!("firewall {words} --yes --wait verified");
    announce(&format!("   asterctl {command}"));
    testbed.lab.ctl(&command)?;
    Ok(())
}
