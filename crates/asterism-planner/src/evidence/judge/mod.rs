//! Judges each host from the evidence.
//!
//! No single source proves that a host is dead. If only the management network fails, stars with working
//! tunnels must not move. If the controller reaches no host, nothing must move.
//!
//! BFD is up at both ends of a tunnel or at none. If one end reports a loss, the tunnel is down, even if the
//! last report of the other end says otherwise: that switch may be dead. A host that keeps contradicting such
//! a loss is not used as a source, since two hosts that died together would otherwise confirm each other.
//!
//! Other pools can't tell a dead host from a failed link. So their losses count only if the host's own pool
//! agrees, and a pool without any current report has no dead hosts (ADR 49).

mod verdicts;

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
};

use asterism_model::{HostId, NetworkState, PoolId, PoolLink};

pub use self::verdicts::{Verdict, Verdicts};
use crate::{
    base::{tick::Tick, timing::HealthTimeouts},
    evidence::{Evidence, HostEvidence, Path, SessionEvidence},
};

/// Judges every host. Pure: the same evidence at the same time gives the same verdicts.
pub fn judge(state: &NetworkState, evidence: &Evidence, timeouts: &HealthTimeouts, now: Tick) -> Verdicts {
    if !evidence.hosts.values().any(HostEvidence::answers) {
        let cut_off = Verdict::Doubtful("no host answers this controller".into());
        let hosts = evidence.hosts.keys().map(|host| (*host, cut_off.clone())).collect();
        return Verdicts { hosts, ..Verdicts::default() };
    }
    let mut judge = Judge {
        state,
        evidence,
        timeouts,
        now,
        reports: BTreeMap::new(),
        stale: BTreeSet::new(),
        unreachable: BTreeSet::new(),
        joined: BTreeSet::new(),
        oldest_sessions: OnceCell::new(),
        lost_across: Vec::new(),
        judge_again: BTreeSet::new(),
    };
    judge.find_stale();
    judge.find_unreachable();
    judge.collect_reports();
    judge.discount_other_pools();
    let hosts = evidence.hosts.iter().map(|(host, seen)| (*host, judge.verdict(*host, seen))).collect();
    let (apart, judge_again) = (judge.apart(&hosts), judge.judge_again.first().copied());
    Verdicts { hosts, apart, unreachable: judge.unreachable, joined: judge.joined, judge_again }
}

/// What the peers of one host report about their tunnels to it.
#[derive(Debug, Clone, Copy, Default)]
struct TunnelReports {
    /// Since when the oldest tunnel to a peer has been up.
    up_since: Option<Tick>,
    /// The number of peers with a tunnel that is up.
    up: usize,
    /// The number of peers that answer and report the tunnel as down.
    lost: usize,
    /// How many of the peers in `up` are in the host's own pool.
    up_inside: usize,
    /// How many of the peers in `lost` are in the host's own pool.
    lost_inside: usize,
    /// When the latest of the peers in `lost` has lost its tunnel.
    lost_since: Tick,
    /// When the carriers of any of the peers in `lost` last changed.
    agreeing_since: Option<Tick>,
    /// One of the peers counted in `lost`.
    last_peer: Option<HostId>,
    /// When the latest tunnel that has not been up yet was created.
    pending_since: Option<Tick>,
}

/// The tunnels between two hosts, combined from the reports of both.
enum MergedPath {
    Up { since: Tick },
    Lost { since: Tick },
    Pending { since: Tick },
}

/// A host with its pool and its evidence. Looking these up costs more than judging a path, so it is done
/// once.
#[derive(Clone, Copy)]
struct ResolvedHost<'a> {
    host: HostId,
    pool: Option<PoolId>,
    seen: Option<&'a HostEvidence>,
}

/// The working state of one call of [`judge`].
struct Judge<'a> {
    state: &'a NetworkState,
    evidence: &'a Evidence,
    timeouts: &'a HealthTimeouts,
    now: Tick,
    reports: BTreeMap<HostId, TunnelReports>,
    /// Hosts with an open session whose last report is outdated.
    stale: BTreeSet<HostId>,
    unreachable: BTreeSet<PoolId>,
    joined: BTreeSet<PoolLink>,
    /// For each pool with a session: since when its oldest one has been up.
    oldest_sessions: OnceCell<BTreeMap<PoolId, Tick>>,
    /// The lost paths between pools.
    lost_across: Vec<(PoolLink, [HostId; 2], Tick)>,
    judge_again: BTreeSet<Tick>,
}

impl Judge<'_> {
    /// Finds hosts with outdated reports. When a tunnel fails, both ends report it at once. A host that still
    /// reports it as up after a while has sent nothing since: its switch is dead, or the host is dead and its
    /// session has not ended yet.
    fn find_stale(&mut self) {
        for (host, since) in contradicted(self.evidence) {
            if self.has_passed(since + self.timeouts.death) {
                self.stale.insert(host);
            }
        }
        // A host whose only live peers are outdated ones would report them as down too, if it could.
        let sees_no_other = |its: &HostEvidence| {
            let mut up = its.paths.iter().filter(|(_, path)| matches!(path, Path::Up { .. })).peekable();
            up.peek().is_some() && up.all(|(peer, _)| self.stale.contains(peer))
        };
        let answering = self.evidence.hosts.iter().filter(|(_, its)| its.answers());
        let also_stale: Vec<HostId> =
            answering.filter(|(_, its)| sees_no_other(its)).map(|(host, _)| *host).collect();
        self.stale.extend(also_stale);
    }

    /// Whether the host's reports count. A host that does not answer has lost all tunnels, and an outdated
    /// report proves nothing.
    fn has_current_report(&self, host: HostId) -> bool {
        self.evidence.answers(host) && !self.stale.contains(&host)
    }

    /// Finds the pools in which no host has a current report. A pool of one host is never among them: it has
    /// no roles to keep, so its failure is that of the host.
    fn find_unreachable(&mut self) {
        let mut pools: BTreeMap<PoolId, (usize, bool)> = BTreeMap::new();
        for host in self.state.hosts().values().filter(|host| host.is_participant()) {
            let (size, has_report) = pools.entry(host.pool).or_default();
            (*size, *has_report) = (*size + 1, *has_report || self.has_current_report(host.id));
        }
        if pools.values().any(|(_, has_report)| *has_report) {
            pools.retain(|_, (size, has_report)| *size > 1 && !*has_report);
            self.unreachable = pools.into_keys().collect();
        }
    }

    fn is_unreachable(&self, host: HostId) -> bool {
        self.state.pool_of(host).is_some_and(|pool| self.unreachable.contains(&pool))
    }

    /// Drops the losses that other pools report of a host which still connects its own pool. Of an
    /// unreachable pool there are no other reports.
    fn discount_other_pools(&mut self) {
        let mut all = std::mem::take(&mut self.reports);
        for (host, reports) in all.iter_mut().filter(|(_, it)| it.lost > it.lost_inside) {
            let own = self.evidence.hosts.get(host).into_iter().flat_map(|its| its.paths.iter());
            let mut up = own.filter(|(_, path)| matches!(path, Path::Up { .. }));
            let connects =
                reports.up_inside > 0 || up.any(|(peer, _)| self.state.pool_link(*host, *peer).is_none());
            if connects && reports.lost_inside <= reports.up_inside && !self.is_unreachable(*host) {
                reports.lost = reports.lost_inside;
            }
        }
        self.reports = all;
    }

    /// The links between pools that have lost all tunnels although hosts at both ends are able, and since
    /// when.
    fn apart(&self, verdicts: &BTreeMap<HostId, Verdict>) -> BTreeMap<PoolLink, Tick> {
        let mut apart = BTreeMap::new();
        for &(link, ends, since) in self.lost_across.iter().filter(|(link, ..)| !self.joined.contains(link)) {
            if ends.iter().all(|end| verdicts.get(end).is_some_and(Verdict::is_able)) {
                apart.entry(link).and_modify(|last| *last = since.max(*last)).or_insert(since);
            }
        }
        apart
    }

    /// Merges the reports of both ends for each pair of hosts with a tunnel.
    fn collect_reports(&mut self) {
        for (one, its) in self.evidence.hosts.iter().filter(|(_, its)| its.answers()) {
            let near_end = ResolvedHost { host: *one, pool: self.state.pool_of(*one), seen: Some(its) };
            for (other, path) in its.paths.iter() {
                let seen = self.evidence.hosts.get(other);
                let far = seen.filter(|far| far.answers());
                let far_path = far.and_then(|far| far.paths.get(one));
                if far_path.is_some() && other < one {
                    // Already merged from the other end.
                    continue;
                }
                let far_end = ResolvedHost { host: *other, pool: self.state.pool_of(*other), seen };
                match (far, far_path) {
                    (Some(far), Some(&far_path)) => {
                        let reports = (far.discount(far_path, *path), its.discount(*path, far_path));
                        if let Some(merged) = self.merge(reports.0, reports.1) {
                            self.record(near_end, far_end, &merged);
                            self.record(far_end, near_end, &merged);
                        }
                    }
                    // The other end answers and has no port, so this BFD state follows from our own change.
                    (Some(_), None) => {}
                    // The reporting host may be dead as well: its last report does not count for itself.
                    (None, _) => {
                        if let Some(merged) = one_sided(*path) {
                            self.record(far_end, near_end, &merged);
                        }
                    }
                }
            }
        }
    }

    /// Combines the reports of two hosts that answer.
    fn merge(&mut self, one: Path, other: Path) -> Option<MergedPath> {
        Some(match (one, other) {
            (Path::Down { since }, Path::Down { since: later } | Path::Up { since: later })
            | (Path::Up { since }, Path::Down { since: later }) => {
                MergedPath::Lost { since: since.max(later) }
            }
            (Path::Down { since }, Path::Pending { .. }) | (Path::Pending { .. }, Path::Down { since }) => {
                MergedPath::Lost { since }
            }
            (Path::Up { since }, Path::Up { since: later }) => MergedPath::Up { since: since.max(later) },
            (Path::Up { since }, Path::Pending { .. }) | (Path::Pending { .. }, Path::Up { since }) => {
                MergedPath::Up { since }
            }
            (Path::Pending { since }, Path::Pending { since: later }) => {
                let since = since.max(later);
                if self.has_passed(since + self.timeouts.come_up) {
                    MergedPath::Lost { since: since + self.timeouts.come_up }
                } else {
                    MergedPath::Pending { since }
                }
            }
        })
    }

    /// Records what a path shows about one of its ends. The host at the other end answers.
    fn record(&mut self, end: ResolvedHost<'_>, other_end: ResolvedHost<'_>, merged: &MergedPath) {
        let (host, peer) = (end.host, other_end.host);
        let is_news = match (merged, end.seen.map(|seen| &seen.session)) {
            // A tunnel that was down long before the session ended does not explain the end of the session.
            (MergedPath::Lost { since: lost }, Some(SessionEvidence::Down { since, .. })) => {
                *lost + self.timeouts.silence >= *since
            }
            (
                MergedPath::Lost { .. },
                Some(SessionEvidence::Up { .. } | SessionEvidence::Awaited { .. }) | None,
            )
            | (MergedPath::Up { .. } | MergedPath::Pending { .. }, _) => true,
        };
        let has_current_report = !self.stale.contains(&peer);
        let link = end.pool.zip(other_end.pool).and_then(|(one, other)| PoolLink::between(one, other));
        let reports = self.reports.entry(host).or_default();
        match *merged {
            MergedPath::Up { since } if has_current_report => {
                self.joined.extend(link);
                reports.up += 1;
                reports.up_inside += usize::from(link.is_none());
                reports.up_since = Some(reports.up_since.map_or(since, |known| known.min(since)));
            }
            MergedPath::Up { .. } => {}
            MergedPath::Lost { since } if has_current_report && is_news => {
                self.lost_across.extend(link.map(|link| (link, [host, peer], since)));
                reports.lost += 1;
                reports.lost_inside += usize::from(link.is_none());
                reports.lost_since = reports.lost_since.max(since);
                reports.agreeing_since =
                    reports.agreeing_since.max(other_end.seen.and_then(|its| its.agreeing_since));
                reports.last_peer = Some(peer);
            }
            MergedPath::Lost { .. } => {}
            MergedPath::Pending { since } => reports.pending_since = reports.pending_since.max(Some(since)),
        }
    }

    fn verdict(&mut self, host: HostId, seen: &HostEvidence) -> Verdict {
        let reports = self.reports.get(&host).copied().unwrap_or_default();
        let verdict = if seen.is_queued {
            Verdict::Doubtful("the leader has yet to read it".into())
        } else if seen.answers() && self.stale.contains(&host) {
            self.weigh_stale(seen, reports)
        } else {
            self.weigh_evidence(host, seen, reports)
        };
        let is_unreachable = verdict.has_failed() && !seen.is_down_in_pool && self.is_unreachable(host);
        let verdict = if is_unreachable { Verdict::Unreachable } else { verdict };
        let is_dead = matches!(verdict, Verdict::Dead(_));
        let given_up = seen.given_up.as_ref().filter(|_| reports.up_since.is_none() && !is_dead);
        let verdict = given_up.map_or(verdict, |why| Verdict::Dead(why.clone()));
        match (verdict, &seen.blocked) {
            (Verdict::Able { .. }, Some(why)) => Verdict::Doubtful(why.clone()),
            (verdict, _) => verdict,
        }
    }

    /// Judges a host whose session seems to be up but which has not reported since its peers lost it. Some of
    /// its peers may have outdated reports as well, so the majority of them counts.
    fn weigh_stale(&mut self, seen: &HostEvidence, reports: TunnelReports) -> Verdict {
        let TunnelReports { up, lost, lost_since, agreeing_since, .. } = reports;
        if lost >= 2 && lost > up {
            let why = "its switch has stopped reporting, and its tunnels to live hosts are down";
            self.dead_from(seen.lost_from(lost_since, agreeing_since, self.timeouts), why.into())
        } else {
            Verdict::Doubtful("its switch has stopped reporting".into())
        }
    }

    /// Judges a host by its session and by the reports of its peers.
    fn weigh_evidence(&mut self, host: HostId, seen: &HostEvidence, reports: TunnelReports) -> Verdict {
        let TunnelReports { up_since, lost, lost_since, agreeing_since, last_peer, pending_since, .. } =
            reports;
        let timeouts = *self.timeouts;
        match &seen.session {
            SessionEvidence::Down { why, .. } | SessionEvidence::Awaited { why, .. }
                if up_since.is_some() =>
            {
                Verdict::Doubtful(format!("no OVSDB session ({why}), but its tunnels are up"))
            }
            // The pool's report alone is not enough: its database may be outdated.
            SessionEvidence::Down { why, .. } | SessionEvidence::Awaited { why, .. }
                if seen.is_down_in_pool =>
            {
                Verdict::Dead(format!("no OVSDB session ({why}), and its pool reports it as down"))
            }
            SessionEvidence::Down { since, why } if lost > 0 => self.dead_from(
                (*since).max(lost_since) + timeouts.death,
                format!("no OVSDB session ({why}), and its tunnels are down"),
            ),
            SessionEvidence::Awaited { since, why } if lost > 0 => self.dead_from(
                (*since + timeouts.contact).max(lost_since + timeouts.death),
                format!("no OVSDB session ({why}), and its tunnels are down"),
            ),
            SessionEvidence::Down { since, why } | SessionEvidence::Awaited { since, why } => self.dead_from(
                self.reachable_since(host).max(*since) + timeouts.silence,
                format!("no OVSDB session ({why}), and no other host reports on it"),
            ),
            SessionEvidence::Up { since } if up_since.is_some() || lost == 0 => {
                // A tunnel that is up proves that the host works. One that may still come up leaves the
                // question open.
                Verdict::Able { since: up_since.or(pending_since).map_or(*since, |open| open.max(*since)) }
            }
            SessionEvidence::Up { .. } if lost >= 2 => self.dead_from(
                seen.lost_from(lost_since, agreeing_since, &timeouts),
                "it answers, but all its tunnels to live hosts are down".into(),
            ),
            SessionEvidence::Up { since } => {
                // If a host's only tunnel is down, either end may be at fault, unless the other end lost more
                // tunnels.
                let peer = last_peer.and_then(|peer| self.reports.get(&peer));
                if peer.is_some_and(|peer| peer.up_since.is_none() && peer.lost >= 2) {
                    Verdict::Able { since: *since }
                } else {
                    Verdict::Doubtful("it answers, but its only tunnel is down".into())
                }
            }
        }
    }

    /// Since when the leader has reached the host's pool, or else any pool. Hosts that were away together
    /// return in any order, so the first one must not get the roles of all others.
    fn reachable_since(&self, host: HostId) -> Tick {
        let oldest = self.oldest_sessions.get_or_init(|| {
            let mut oldest = BTreeMap::new();
            for (host, seen) in &self.evidence.hosts {
                if let (&SessionEvidence::Up { since }, Some(pool)) =
                    (&seen.session, self.state.pool_of(*host))
                {
                    oldest.entry(pool).and_modify(|it| *it = since.min(*it)).or_insert(since);
                }
            }
            oldest
        });
        let of_pool = self.state.pool_of(host).and_then(|pool| oldest.get(&pool));
        of_pool.or_else(|| oldest.values().min()).copied().unwrap_or_default()
    }

    /// `Dead` from the time `at` on, and `Doubtful` until then.
    fn dead_from(&mut self, at: Tick, why: String) -> Verdict {
        if self.has_passed(at) { Verdict::Dead(why) } else { Verdict::Doubtful(why) }
    }

    /// Whether this time has passed. If not, the hosts are judged again then.
    fn has_passed(&mut self, at: Tick) -> bool {
        let has = self.now >= at;
        if !has {
            self.judge_again.insert(at);
        }
        has
    }
}

/// The hosts that report a tunnel as up which its other end reports as down, and since when. A tunnel that
/// returns is up at one end first, so only a lasting contradiction counts.
fn contradicted(evidence: &Evidence) -> BTreeMap<HostId, Tick> {
    let mut found = BTreeMap::new();
    for (peer, far) in evidence.hosts.iter().filter(|(_, far)| far.answers()) {
        for (host, path) in far.paths.iter() {
            if let Path::Down { since: down } = *path
                && let Some(its) = evidence.hosts.get(host)
                && let SessionEvidence::Up { since: connected } = its.session
                && let Some(&Path::Up { since: up }) = its.paths.get(peer)
            {
                let since = down.max(connected).max(up);
                found.entry(*host).and_modify(|first| *first = since.min(*first)).or_insert(since);
            }
        }
    }
    found
}

/// What the report of one end proves, if the other end does not answer.
fn one_sided(path: Path) -> Option<MergedPath> {
    match path {
        Path::Up { since } => Some(MergedPath::Up { since }),
        Path::Down { since } => Some(MergedPath::Lost { since }),
        // It is unknown whether the other end exists.
        Path::Pending { .. } => None,
    }
}

#[cfg(test)]
mod tests;
