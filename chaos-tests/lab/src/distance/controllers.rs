//! Compares three `asterismd` with three `etcd`, one of each at each site. Both clusters have their default
//! settings, and run at the same time over the same links.

use std::{
    fs::File,
    io::{Read, Seek, SeekFrom},
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use asterism_lab::{
    Lab, LinkQuality, Links,
    driver::Findings,
    table::{align, median, sorted},
    wait,
};

use super::{Options, SITES, TIMEOUT, at_most, etcd::Etcd, ms};

/// Each link, and for how many seconds it is watched.
const LAN: (LinkQuality, u64) = (LinkQuality::round_trip_ms(0), 20);
const FAR: [(LinkQuality, u64); 4] = [
    (LinkQuality::round_trip_ms(80), 20),
    (LinkQuality::round_trip_ms(200), 20),
    (LinkQuality::round_trip_ms(300), 20),
    (LinkQuality { jitter_ms: 20, loss_percent: 1, ..LinkQuality::round_trip_ms(300) }, 600),
];
const EXTRA_ROUND_TRIPS_MAX: f64 = 6.0;
/// For the median. A debug build on a busy machine takes about 300 ms.
const REPLACED_ON_LAN_MS_MAX: f64 = 400.0;
/// Time between two commands while a link is watched.
const COMMAND_INTERVAL: Duration = Duration::from_secs(15);
const LOG_INTERVAL: Duration = Duration::from_millis(2);

/// A cluster whose members have the numbers of their sites.
pub(super) trait Contender {
    fn name(&self) -> &'static str;
    /// The leader and its term. Fails unless all members answer and agree.
    fn leader(&self, lab: &Lab) -> Result<(u8, u64)>;
    /// Writes with the command line client, which gets the members in this order.
    fn write(&mut self, lab: &Lab, members: [u8; 3]) -> Result<()>;
    fn kill(&mut self, lab: &mut Lab, member: u8) -> Result<()>;
    fn start(&mut self, lab: &mut Lab, member: u8) -> Result<()>;
    /// A member's log, and what it writes there when it begins to lead.
    fn log(&self, lab: &mut Lab, member: u8) -> Result<(PathBuf, &'static str)>;
}

#[derive(Clone, Default)]
struct Figures {
    watched: Duration,
    elections: u64,
    /// The fastest command from each site, sorted.
    command_ms: Vec<f64>,
    /// Sorted.
    replaced_ms: Vec<f64>,
}

/// Returns the table.
pub(crate) fn measure(lab: &mut Lab, options: &Options, findings: &mut Findings) -> Result<String> {
    let far = options.select(&FAR, |(quality, _)| quality.to_string())?;
    let mut contenders: [&mut dyn Contender; 2] = [&mut Asterism { writes: 0 }, &mut Etcd::new(lab)?];
    let (mut rows, mut on_lan) = (Vec::new(), None);
    for &(quality, seconds) in [&LAN].into_iter().chain(far) {
        let is_lan = quality == LAN.0;
        let title = if is_lan { "LAN".into() } else { quality.to_string() };
        lab.set_links(Links::ALL, quality)?;
        let both = measure_link(lab, &mut contenders, options.shorten(seconds), options.rounds);
        let both = both.with_context(|| title.clone())?;
        let on_lan = on_lan.get_or_insert_with(|| both.clone());
        for (index, Figures { watched, elections, command_ms, replaced_ms }) in both.into_iter().enumerate() {
            let [near, far] = [command_ms[0], command_ms[2]];
            let extra = |time| (time - median(&on_lan[index].command_ms)) / f64::from(quality.round_trip_ms);
            let (usual, worst) = (median(&replaced_ms), replaced_ms[replaced_ms.len() - 1]);
            if index == 0 {
                at_most(findings, &title, "elections", elections as f64, 0.0);
                at_most(findings, &title, "ms to replace a leader", worst, replaced_ms_max(quality));
                if is_lan {
                    at_most(findings, &title, "ms to replace a leader", usual, REPLACED_ON_LAN_MS_MAX);
                } else {
                    at_most(findings, &title, "extra round trips", extra(far), EXTRA_ROUND_TRIPS_MAX);
                }
            }
            let row = [
                title.clone(),
                contenders[index].name().into(),
                format!("{elections} in {} s", watched.as_secs()),
                format!("{usual:.0} / {worst:.0}"),
                format!("{near:.0} to {far:.0}"),
                if is_lan { "-".into() } else { format!("{:.1} to {:.1}", extra(near), extra(far)) },
            ];
            eprintln!("{}", row.join(" | "));
            rows.push(row);
        }
    }
    let head = ["ROUND TRIP", "CLUSTER", "ELECTIONS", "NEW LEADER MS", "COMMAND MS", "EXTRA ROUND TRIPS"];
    Ok(align(head, rows.into_iter()))
}

/// The limit of ADR 46, but at least 3 s. On a lossy link, two of an election's packets may be lost.
fn replaced_ms_max(quality: LinkQuality) -> f64 {
    let round_trip_ms = f64::from(quality.round_trip_ms) + f64::from(quality.jitter_ms);
    let retransmissions = if quality.loss_percent > 0 { 2.0 } else { 0.0 };
    (900.0 + 9.0 * round_trip_ms + retransmissions * (round_trip_ms + 200.0)).max(3000.0)
}

fn measure_link(
    lab: &mut Lab,
    contenders: &mut [&mut dyn Contender; 2],
    watch: Duration,
    rounds: u16,
) -> Result<[Figures; 2]> {
    let mut both: [Figures; 2] = Default::default();
    let before = [leader(lab, contenders[0])?, leader(lab, contenders[1])?];
    let start = Instant::now();
    for (index, figures) in both.iter_mut().enumerate() {
        figures.command_ms = time_commands(lab, contenders[index], before[index].0, rounds)?;
    }
    while start.elapsed() < watch {
        contenders.iter_mut().try_for_each(|contender| contender.write(lab, SITES))?;
        wait::pause(watch.saturating_sub(start.elapsed()).min(COMMAND_INTERVAL));
    }
    let watched = start.elapsed();
    for (index, figures) in both.iter_mut().enumerate() {
        (figures.watched, figures.elections) = (watched, leader(lab, contenders[index])?.1 - before[index].1);
    }
    for (figures, contender) in both.iter_mut().zip(contenders) {
        let times = (0..rounds).map(|_| replace_leader(lab, *contender));
        figures.replaced_ms = sorted(times.collect::<Result<Vec<_>>>()?);
    }
    Ok(both)
}

fn leader(lab: &Lab, contender: &dyn Contender) -> Result<(u8, u64)> {
    let look = || contender.leader(lab).map_err(|error| format!("{error:#}"));
    Ok(wait::until(format!("all {} follow one leader", contender.name()), TIMEOUT, look)?)
}

/// The fastest command counts, since lost packets and a busy machine add time that is no round trip.
fn time_commands(lab: &mut Lab, contender: &mut dyn Contender, leader: u8, rounds: u16) -> Result<Vec<f64>> {
    // The worst order: the leader comes last.
    let mut members = SITES;
    members.rotate_left(leader.into());
    let mut fastest = [f64::INFINITY; 3];
    for (site, fastest) in SITES.into_iter().zip(&mut fastest) {
        lab.move_to_site(site, &["operator"])?;
        for _ in 0..rounds {
            let start = Instant::now();
            contender.write(lab, members)?;
            *fastest = fastest.min(ms(start.elapsed()));
        }
    }
    Ok(sorted(fastest))
}

/// Reads the survivors' logs, because a client would add its own round trips and pauses.
fn replace_leader(lab: &mut Lab, contender: &mut dyn Contender) -> Result<f64> {
    let (killed, _) = leader(lab, contender)?;
    let mut logs = Vec::new();
    for survivor in SITES.into_iter().filter(|member| *member != killed) {
        let (path, sign) = contender.log(lab, survivor)?;
        let mut file = File::open(path)?;
        file.seek(SeekFrom::End(0))?;
        logs.push((file, sign, String::new()));
    }
    let start = Instant::now();
    contender.kill(lab, killed)?;
    wait::until_every(format!("another {} leads", contender.name()), TIMEOUT, LOG_INTERVAL, || {
        let mut logs = logs.iter_mut();
        let leads = logs.any(|(file, sign, text)| file.read_to_string(text).is_ok() && text.contains(*sign));
        if leads { Ok(()) } else { Err("no log says so".into()) }
    })?;
    let took = ms(start.elapsed());
    contender.start(lab, killed)?;
    leader(lab, contender)?;
    contender.write(lab, SITES).map(|()| took)
}

struct Asterism {
    writes: u32,
}

impl Contender for Asterism {
    fn name(&self) -> &'static str {
        "asterismd"
    }

    fn leader(&self, lab: &Lab) -> Result<(u8, u64)> {
        let controllers = lab.cluster_status()?.replicas;
        let seen = controllers.iter().map(|it| it.status.as_ref().and_then(|it| Some((it.leader?, it.term))));
        let seen: Vec<_> = seen.collect();
        seen[0].filter(|_| seen == [seen[0]; 3]).with_context(|| format!("leaders and terms: {seen:?}"))
    }

    fn write(&mut self, lab: &Lab, members: [u8; 3]) -> Result<()> {
        self.writes += 1;
        let endpoints = members.map(|member| lab.endpoints()[usize::from(member - 1)].to_string()).join(",");
        lab.ctl(&format!("pool add spare{} --endpoints {endpoints}", self.writes))?;
        Ok(())
    }

    fn kill(&mut self, lab: &mut Lab, member: u8) -> Result<()> {
        Ok(lab.controller_mut(member)?.kill()?)
    }

    fn start(&mut self, lab: &mut Lab, member: u8) -> Result<()> {
        Ok(lab.controller_mut(member)?.start()?)
    }

    /// The line follows the leader's first commit.
    fn log(&self, lab: &mut Lab, member: u8) -> Result<(PathBuf, &'static str)> {
        Ok((lab.controller_mut(member)?.log(), "leading epoch="))
    }
}
