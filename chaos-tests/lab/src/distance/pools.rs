//! Measures what trouble between two sites does to the traffic and the roles inside their pools.

use std::time::Duration;

use anyhow::{Context, Result};
use asterism_lab::{
    HostName, Lab, LinkQuality, Links, Underlay, Worker,
    driver::{Findings, Testbed},
    probe::{OUTAGE, ProbePlan},
    table::align,
    wait,
};

use super::{NETWORK, Options, PACE, TIMEOUT, at_most, ms};

/// How long a row goes on after traffic has recovered, since the leader may react late.
const AFTERMATH_S: u64 = 5;
const REPAIR_MS_MAX: f64 = 15_000.0;
/// Of all links, before and after each row.
const HEALTHY: LinkQuality = LinkQuality::round_trip_ms(80);
const NARROW: LinkQuality = LinkQuality { rate_mbit: 10, ..HEALTHY };
const TUNNELS: Links = Links::between(1, 2).only(Underlay::Transport);

#[derive(Clone, Copy)]
enum Trouble {
    Loss { percent: u8 },
    Streams,
    Flood,
    Cut(Links),
}

/// With their titles and seconds.
const ROWS: [(&str, u64, Trouble); 7] = [
    ("2 % loss", 40, Trouble::Loss { percent: 2 }),
    ("10 % loss", 40, Trouble::Loss { percent: 10 }),
    ("10 Mbit/s, four TCP streams", 30, Trouble::Streams),
    ("10 Mbit/s, 15 Mbit/s of UDP", 30, Trouble::Flood),
    ("cut, and back again", 40, Trouble::Cut(TUNNELS)),
    ("the root's site leaves and returns", 30, Trouble::Cut(Links::of(1))),
    ("the other site leaves and returns", 30, Trouble::Cut(Links::of(2))),
];

/// Returns the table.
pub(crate) fn measure(testbed: &mut Testbed, options: &Options, findings: &mut Findings) -> Result<String> {
    let selected = options.select(&ROWS, |(title, ..)| (*title).into())?;
    let lab = &mut testbed.lab;
    lab.add_vms_of(NETWORK, lab.host_names())?;
    // Otherwise the guests' ARP timers would decide when traffic resumes.
    lab.pin_neighbours(NETWORK)?;
    lab.set_links(Links::ALL, HEALTHY)?;
    let plan = ProbePlan::new().batched().with_control().all_pairs(lab.vms(), PACE.interval);
    testbed.start_probing(&plan)?;
    recover(testbed)?;
    let mut rows = Vec::new();
    for row in selected {
        let cells = measure_row(testbed, *row, options, findings).context(row.0)?;
        eprintln!("{}", cells.join(" | "));
        rows.push(cells);
    }
    let head =
        ["TROUBLE", "LASTS", "RTT", "GAP ACROSS", "RESUMES", "GAP IN P1", "GAP IN P2", "CENTERS", "BFD"];
    let mut table = align(head, rows.into_iter());
    if options.only.is_none() {
        let title = "The leader reaches no host, and a center with single resilience dies";
        let gap = ms(repair_without_leader(testbed).context(title)?);
        table += &format!("\n{title}: a gap of {gap:.0} ms.\n");
        at_most(findings, title, "ms without traffic", gap, REPAIR_MS_MAX);
    }
    Ok(table)
}

fn measure_row(
    testbed: &Testbed,
    (title, seconds, trouble): (&str, u64, Trouble),
    options: &Options,
    findings: &mut Findings,
) -> Result<[String; 9]> {
    let Testbed { lab, probe, .. } = testbed;
    if matches!(trouble, Trouble::Cut(_)) && lab.root(NETWORK)?.pool != 1 {
        lab.ctl(&format!("network move-pool-center {NETWORK} --to p1 --wait verified"))?;
        recover(testbed)?;
    }
    let (before, start) = (lab.reactions_in_pools()?, probe.mark());
    let traffic = trouble.begin(lab)?;
    wait::pause(options.shorten(seconds));
    drop(traffic);
    lab.set_links(Links::ALL, HEALTHY)?;
    lab.restore_links(Links::ALL)?;
    let resumed = recover(testbed)?;
    wait::pause(options.shorten(AFTERMATH_S));

    let (report, after) = (probe.report(start), lab.reactions_in_pools()?);
    let gap = |pool| report.clone().only(|flow| lab.pool_of(flow) == pool).longest_gap();
    let (centers, bfd) = (after.centers.len() - before.centers.len(), after.bfd.len() - before.bfd.len());
    let known = findings.broken.len();
    at_most(findings, title, "ms without traffic in a pool", ms(gap(Some(1)).max(gap(Some(2)))), ms(OUTAGE));
    let events = after.centers[before.centers.len()..].iter().chain(&after.bfd[before.bfd.len()..]);
    findings.broken.extend(events.map(|event| format!("{title}: {event}")));
    // The leader's reactions have no gap of their own.
    let inside = report.clone().only(|flow| lab.pool_of(flow).is_some());
    if report.control_lost > 0 && inside.longest_measured_gap() <= OUTAGE {
        findings.not_measured.extend(findings.broken.drain(known..));
    }
    let [rtt, across, resumed, first, second] =
        [report.totals().round_trip_max, gap(None), resumed, gap(Some(1)), gap(Some(2))]
            .map(|time| format!("{} ms", time.as_millis()));
    let lasts = format!("{} s", options.shorten(seconds).as_secs());
    Ok([title.into(), lasts, rtt, across, resumed, first, second, centers.to_string(), bfd.to_string()])
}

/// Waits until the network is in order, and returns the time until it lost no more probes.
fn recover(testbed: &Testbed) -> Result<Duration> {
    let resumed = testbed.wait_until_calm_since(testbed.probe.mark())?;
    wait::until("the network is verified", TIMEOUT, || Ok(testbed.lab.ctl("verify")?))?;
    testbed.lab.wait_until_steered(NETWORK)?;
    Ok(resumed)
}

/// The longest gap when a repair needs a leader, and the current one can't do it.
fn repair_without_leader(testbed: &mut Testbed) -> Result<Duration> {
    testbed.lab.ctl(&format!("network update {NETWORK} --resilience single --wait verified"))?;
    recover(testbed)?;
    let (center, leader) = (testbed.lab.root(NETWORK)?, testbed.lab.wait_for_leader(TIMEOUT)?);
    let start = testbed.probe.mark();
    testbed.lab.hold_back_writes(leader)?;
    testbed.lab.kill_host(center)?;
    // If nothing is repaired, the gap says so.
    drop(testbed.wait_until_calm_since(testbed.probe.mark()));
    Ok(testbed.probe.report_of(start, testbed.lab.live_pairs()).longest_gap())
}

impl Trouble {
    /// Returns the senders of its traffic.
    fn begin(self, lab: &Lab) -> asterism_lab::Result<Vec<Worker>> {
        let vm = |pool| lab.vm(&format!("{NETWORK}-{}", HostName::new(pool, 2).flat()));
        match self {
            Self::Loss { percent } => {
                lab.set_links(TUNNELS, LinkQuality { loss_percent: percent, ..HEALTHY }).map(|()| Vec::new())
            }
            Self::Cut(links) => lab.cut_links(links).map(|()| Vec::new()),
            Self::Streams => {
                lab.set_links(TUNNELS, NARROW)?;
                (0..4).map(|_| vm(1)?.stream(vm(2)?)).collect()
            }
            Self::Flood => {
                lab.set_links(TUNNELS, NARROW)?;
                Ok(vec![vm(1)?.flood(vm(2)?, 15)?])
            }
        }
    }
}
