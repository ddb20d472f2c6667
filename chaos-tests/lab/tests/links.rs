//! The links between sites do what is set. No controller runs.
//!
//! A busy machine only delays and drops, so each check either has a lower limit for these, or waits.

use std::time::Duration;

use asterism_lab::{
    HostName, Lab, LinkQuality, Links, Result, Underlay, in_sandbox,
    probe::{Probe, ProbePlan},
    wait,
};

use crate::hosts::star;

const SOON: Duration = Duration::from_secs(30);
const FAR: HostName = HostName::new(1, 2);

/// `v1`, `v2` and `v3` are at the sites of their numbers.
fn sites(count: u8) -> Result<Lab> {
    let mut lab = star(count)?;
    (2..=count).try_for_each(|site| lab.move_to_site(site, &[format!("p1/h{site}")]))?;
    Ok(lab)
}

fn probe(lab: &Lab) -> Result<Probe> {
    lab.probe(&ProbePlan::new().pair("v1", "v2", Duration::from_millis(4)))
}

/// The sorted round trips of 100 or more new probes, in milliseconds.
fn round_trips(lab: &Lab) -> Result<Vec<u128>> {
    let probe = probe(lab)?;
    wait::until("100 answers", SOON, || {
        let answers = probe.late_answers(Duration::ZERO);
        let mut times: Vec<_> = answers.iter().map(|answer| answer.took.as_millis()).collect();
        times.sort_unstable();
        if times.len() >= 100 { Ok(times) } else { Err(format!("{times:?}")) }
    })
}

#[test]
fn a_link_delays_loses_and_queues_as_it_is_set() {
    in_sandbox!(|| {
        let lab = sites(2)?;
        lab.pin_neighbours("net")?;
        lab.set_links(Links::ALL, LinkQuality { jitter_ms: 40, ..LinkQuality::round_trip_ms(200) })?;
        wait::until("round trips of 160 to 240 ms", SOON, || {
            let times = round_trips(&lab)?;
            assert!(times[0] >= 160, "{times:?}");
            if times[50] <= 240 && times[90] > times[0] + 10 { Ok(()) } else { Err(format!("{times:?}")) }
        })?;

        lab.set_links(Links::ALL, LinkQuality { loss_percent: 30, ..LinkQuality::default() })?;
        wait::until("49 % of the probes return", SOON, || {
            let probe = probe(&lab)?;
            let start = probe.mark();
            wait::pause(Duration::from_secs(1));
            let report = probe.report_between(start, probe.mark());
            let lost_percent = 100 * report.lost() / report.sent().max(1);
            if (44..=58).contains(&lost_percent) { Ok(()) } else { Err(report.to_string()) }
        })?;

        let (from, to) = (lab.vm("v1")?, lab.vm("v2")?);
        let _flood = from.flood(to, 2)?;
        for (rate_mbit, expected) in [(1, 200..300), (3, 0..50)] {
            lab.set_links(Links::ALL, LinkQuality { rate_mbit, ..LinkQuality::default() })?;
            wait::until(format!("a queue of {expected:?} ms at {rate_mbit} Mbit/s"), SOON, || {
                let times = round_trips(&lab)?;
                let fits = [10, 90].iter().all(|rank| expected.contains(&times[*rank]));
                if fits { Ok(()) } else { Err(format!("{times:?}")) }
            })?;
        }
        Ok(())
    });
}

#[test]
fn a_cut_stops_only_the_chosen_links_also_for_a_restarted_host() {
    in_sandbox!(|| {
        let mut lab = sites(3)?;
        let accepts = |lab: &Lab, from: &str| lab.host(FAR)?.accepts_from(&lab.netns(from)?);
        let wait_for_tcp = |lab: &Lab, from: &str| {
            let look = || accepts(lab, from)?.then_some(()).ok_or_else(|| "no connection".to_owned());
            wait::until(format!("{from} connects to {FAR}"), SOON, look)
        };
        lab.cut_links(Links::between(2, 1).only(Underlay::Management))?;
        lab.kill_host(FAR)?;
        lab.revive_host(FAR)?;
        wait_for_tcp(&lab, "p1/h3")?;
        lab.wait_for_ping("v1", "v2", SOON)?;
        assert!(!accepts(&lab, "operator")?);

        lab.cut_links(Links::of(2))?;
        lab.wait_for_ping("v1", "v3", SOON)?;
        assert!(!lab.vm("v1")?.netns().ping(lab.vm("v2")?.address().into())?);
        lab.move_to_site(2, &["operator"])?;
        wait_for_tcp(&lab, "operator")?;
        lab.restore_links(Links::ALL)?;
        lab.wait_for_ping("v1", "v2", SOON)?;

        assert_eq!(
            lab.cut_links(Links::of(4)).unwrap_err().to_string(),
            "no site named 4; there are: 1, 2, 3"
        );
        Ok(())
    });
}
