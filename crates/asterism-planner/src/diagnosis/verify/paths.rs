//! Reports what test packets show: one problem for each host, link or pool that is to blame.

use std::collections::BTreeMap;

use asterism_model::{HostId, Listing, PoolId, PrivateNetwork};

use super::{Harm, Inspector, Kind, Place, Problem};
use crate::{
    base::{tick::Tick, timing},
    evidence::paths::{Culprit, End, Fault, MeasuredPath, Pair, Readiness, pair_of, tag_size, tunnel_pairs},
    layout::links::Fabric,
};

/// The part that is blamed for lost test packets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FaultLocation {
    SickHost(End),
    Saturated(HostId),
    Link([PoolId; 2]),
    Pool(PoolId),
    Path { hosts: [HostId; 2], has_witnesses: bool },
}

/// The fault of one or more paths at one location.
#[derive(Clone, Copy)]
struct Finding {
    /// Its directions are as seen from the location.
    fault: Fault,
    measured_at: Tick,
    /// Whether only large packets are lost.
    is_of_large: bool,
}

impl Finding {
    fn add_to(self, findings: &mut BTreeMap<FaultLocation, Self>, location: FaultLocation) {
        let merge = |known: &mut Self| {
            known.fault = known.fault.merge(self.fault);
            known.measured_at = known.measured_at.max(self.measured_at);
            known.is_of_large &= self.is_of_large;
        };
        findings.entry(location).and_modify(merge).or_insert(self);
    }
}

impl Inspector<'_> {
    /// Reports the faults on the paths that the checked networks use. These problems name networks, never
    /// trunks.
    pub(super) fn inspect_paths(&mut self) {
        let (evidence, targets) = (self.view.evidence, self.targets);
        if evidence.measured.hosts.is_empty() {
            return;
        }
        let (mut used, mut areas) = (BTreeMap::new(), BTreeMap::new());
        for fabric in self.checked.owners.iter().filter_map(|owner| Fabric::of(targets.members(), owner)) {
            let mut findings = BTreeMap::new();
            for hosts in tunnel_pairs(&fabric).filter(|hosts| hosts.iter().all(|it| evidence.answers(*it))) {
                let pair = pair_of(self.state, fabric.network(), hosts);
                let Some((pair, path)) = pair.and_then(|it| evidence.measured.paths.get_key_value(&it))
                else {
                    continue;
                };
                used.insert(*pair, path);
                for (end, sickness) in pair.iter().filter_map(|it| evidence.measured.sick.get_key_value(it)) {
                    let (fault, measured_at) = (sickness.fault, sickness.measured_at);
                    let finding = Finding { fault, measured_at, is_of_large: false };
                    findings.insert(FaultLocation::SickHost(*end), finding);
                }
                if let Some((location, finding)) = self.examine_path(hosts, path) {
                    finding.add_to(&mut findings, location);
                }
            }
            for (location, finding) in findings {
                let Some(problem) = self.path_problem(fabric.network(), location, finding) else { continue };
                match problem.host {
                    Some(_) => self.verification.problems.push(problem),
                    None => add_to_area(&mut areas, location, problem),
                }
            }
        }
        for (location, problem) in self.losses_of_other_paths(&used) {
            add_to_area(&mut areas, location, problem);
        }
        self.verification.problems.extend(areas.into_values());
        self.inspect_duplicates(&used);
        let times = used.values().filter_map(|path| path.history.measured_at());
        self.verification.measured_paths = times.clone().count();
        self.verification.oldest_measurement = times.min().map(|at| self.view.now.since(at));
        self.inspect_unmeasured(&used);
    }

    /// The losses of the links that the checked networks cross, as far as only other paths have proven them.
    /// One path of a link gets most of its large test packets.
    fn losses_of_other_paths(&self, used: &BTreeMap<Pair, &MeasuredPath>) -> Vec<(FaultLocation, Problem)> {
        let others = self.view.evidence.measured.paths.iter().filter(|(pair, path)| {
            path.has_tunnel && path.history.loses_large_packets() && !used.contains_key(*pair)
        });
        let problems = others.filter_map(|(pair, path)| {
            let (location, finding) = self.examine_path(pair.map(|end| end.host), path)?;
            let FaultLocation::Link(pools) = location else { return None };
            let mut owners = self.checked.owners.iter();
            let owner = owners.find(|it| pools.iter().all(|pool| it.pools.contains_key(pool)))?;
            Some((location, self.path_problem(owner, location, finding)?))
        });
        problems.collect()
    }

    /// The fault of a path that no sick host explains. `None` also while a comparison with other paths may
    /// still find such a host.
    fn examine_path(&self, hosts: [HostId; 2], path: &MeasuredPath) -> Option<(FaultLocation, Finding)> {
        let (history, [first, second]) = (&path.history, [hosts[0].min(hosts[1]), hosts[0].max(hosts[1])]);
        let (has_lasted, measured_at) =
            (history.troubled_since()? + timing::BLAME <= self.view.now, history.measured_at()?);
        let finding = |fault| Finding { fault, measured_at, is_of_large: history.loses_large_packets() };
        // A limit may affect no network, so it must not hide loss from load.
        let is_lossy = matches!(history.fault(), Some(Fault::Loss(_)));
        if let Some(counts) = history.congestion().filter(|_| has_lasted && !is_lossy) {
            // Of two saturated hosts, the center carries more.
            let busy = hosts
                .into_iter()
                .max_by_key(|host| self.view.evidence.measured.saturated_at(*host).is_some())?;
            return Some((
                FaultLocation::Saturated(busy),
                finding(Fault::Loss(counts).seen_from(busy == first)),
            ));
        }
        let fault = history.fault()?;
        let (location, viewer) = match path.culprit? {
            Culprit::Link(link) if self.state.pool_of(first) == Some(link.pools()[0]) => {
                (FaultLocation::Link(link.pools()), first)
            }
            Culprit::Link(link) => (FaultLocation::Link(link.pools()), second),
            Culprit::Pool(pool) => (FaultLocation::Pool(pool), first),
            culprit @ (Culprit::Path | Culprit::Unknown) => {
                (FaultLocation::Path { hosts, has_witnesses: culprit == Culprit::Path }, hosts[0])
            }
        };
        let is_settled = has_lasted || matches!(fault, Fault::Limit { .. }) && !history.has_new_limit();
        is_settled.then(|| (location, finding(fault.seen_from(viewer == first))))
    }

    /// The problem for a fault. `None` if the checked networks don't suffer from it, or a size limit is not
    /// exact yet.
    fn path_problem(
        &self,
        owner: &PrivateNetwork,
        location: FaultLocation,
        finding: Finding,
    ) -> Option<Problem> {
        let Finding { fault, measured_at: at, is_of_large } = finding;
        let members = self.checked.networks.iter().filter(|it| it.trunk.unwrap_or(it.id) == owner.id);
        let mut affected = members.filter(|it| fault.affects(it.mtu + tag_size(it)));
        let network = affected.next()?;
        let FaultWording { name, directions: [there, back], parts } = self.wording(location);
        let (what, remedy) = match fault {
            Fault::Loss([sent, received]) if is_of_large => (
                format!("loses {sent} of the large packets {there}, and {received} {back}"),
                format!(
                    "look for errors on {parts}, and for a route or a member of a bond with a smaller MTU"
                ),
            ),
            Fault::Loss([sent, received]) => (
                format!("loses {sent} of the packets {there}, and {received} {back}"),
                format!("look for errors and overload on {parts}"),
            ),
            Fault::Limit { is_exact: false, .. } => return None,
            Fault::Limit { largest, .. } => {
                let (name, passes) = (&network.name, largest - tag_size(network));
                (
                    format!(
                        "drops large packets: the largest MTU that passes is {passes}, and network {name} has {}",
                        network.mtu
                    ),
                    format!(
                        "raise the MTU by {} on {parts}, or run `asterctl network update {name} --mtu {passes}`",
                        network.mtu - passes
                    ),
                )
            }
        };
        let text = format!("{name} {what} (measured {} s ago)", self.view.now.since(at).as_secs());
        let of_area = Problem {
            // Loss in a pool or on a link harms all its networks, also those whose own paths don't show it
            // yet.
            shared_with: match fault {
                Fault::Limit { .. } => {
                    [network].into_iter().chain(affected.clone()).map(|it| it.id).collect()
                }
                Fault::Loss(_) => [].into(),
            },
            ..Place::default().problem(Harm::Loss, Kind::SickPath, text, remedy)
        };
        let at_host = |host| Problem {
            host: Some(host),
            network: Some(network.id),
            shared_with: affected.clone().map(|it| it.id).collect(),
            ..of_area.clone()
        };
        Some(match location {
            FaultLocation::SickHost(end) => Problem { kind: Kind::SickHost, ..at_host(end.host) },
            FaultLocation::Saturated(host) => {
                Problem { kind: Kind::Saturated, remedy: String::new(), ..at_host(host) }
            }
            FaultLocation::Link(pools) => Problem { kind: Kind::LossyLink, pools: pools.into(), ..of_area },
            FaultLocation::Pool(pool) => Problem { pools: vec![pool], ..of_area },
            FaultLocation::Path { hosts: [host, peer], has_witnesses } => {
                let is_spare = self
                    .view
                    .evidence
                    .view(owner.id, host)
                    .is_some_and(|it| it.active().is_some() && !it.sends_by(peer));
                let harm = if is_spare { Harm::Risk } else { Harm::Loss };
                let blame = match has_witnesses {
                    true => "other paths of both hosts work",
                    false => "there are too few witnesses to tell which host is at fault",
                };
                Problem {
                    peer: Some(peer),
                    harm,
                    text: format!("{}; {blame}", of_area.text),
                    ..at_host(host)
                }
            }
        })
    }

    fn wording(&self, location: FaultLocation) -> FaultWording {
        let (of_host, both_ways) =
            (["that it sends", "of those to it"], ["in one direction", "in the other"]);
        let pool = |pool| self.state.pool_label(pool);
        let (name, directions, parts) = match location {
            FaultLocation::SickHost(End { host, address, .. }) => (
                format!("{}: it", self.label(host)),
                of_host,
                format!("the NIC and the switch port of {address}"),
            ),
            FaultLocation::Saturated(host) => {
                (format!("{}: it is saturated, and", self.label(host)), of_host, String::new())
            }
            FaultLocation::Link([one, other]) => (
                format!("the link between pools {} and {}", pool(one), pool(other)),
                ["from the first", "from the second"],
                "the routers and links between them".into(),
            ),
            FaultLocation::Pool(all) => {
                (format!("pool {}: each path between its hosts", pool(all)), both_ways, "its switches".into())
            }
            FaultLocation::Path { hosts: [host, peer], has_witnesses } => (
                format!("{}: its path to {}", self.label(host), self.label(peer)),
                of_host,
                format!("{}the switches between them", if has_witnesses { "" } else { "both NICs and " }),
            ),
        };
        FaultWording { name, directions, parts }
    }

    /// Reports the hosts whose paths can't be measured, in one note for all.
    fn inspect_unmeasured(&mut self, used: &BTreeMap<Pair, &MeasuredPath>) {
        let (evidence, mut reasons) = (self.view.evidence, BTreeMap::new());
        let has_lasted = |since: Tick| since + timing::PATH_PROOF <= self.view.now;
        // A host whose tunnels are down has a problem that says more.
        for (pair, path) in used
            .iter()
            .filter(|(it, _)| evidence.joined_since(it[0].host, it[1].host).is_some_and(has_lasted))
        {
            for host in pair.map(|end| end.host) {
                let why = match evidence.measured.hosts.get(&host) {
                    Some(Readiness::Unable(why)) => (*why).into(),
                    Some(Readiness::Absent { since }) if has_lasted(*since) => {
                        let target = evidence.pictures.get(&host).and_then(|it| it.callback.as_deref());
                        format!(
                            "its switch does not reach the leader at {}",
                            target.unwrap_or("its OpenFlow port")
                        )
                    }
                    Some(Readiness::Ready) if path.is_silent() => {
                        "no test packet passes one of its paths, or its switch counts them seconds late, as with \
                         hardware offload".into()
                    }
                    _ => continue,
                };
                reasons.insert(host, why);
            }
        }
        let Some((first, why)) = reasons.first_key_value() else { return };
        let hosts = Listing::from_iter(reasons.keys().map(|host| self.label(*host)));
        let text = format!("the paths of {hosts} are not measured; {}: {why}", self.label(*first));
        let remedy = "PATHS: Paths are not measured; or run `asterctl settings --measure-paths off`".into();
        self.report_with(Harm::None, Kind::NotMeasured, Place::default(), text, remedy);
    }
}

/// Keeps one problem for a pool or a link, with the networks of all. A loss has no list, and replaces a
/// limit.
fn add_to_area(areas: &mut BTreeMap<FaultLocation, Problem>, location: FaultLocation, new: Problem) {
    match areas.get_mut(&location) {
        Some(known) if known.shared_with.is_empty() => {}
        Some(known) if !new.shared_with.is_empty() => {
            known.shared_with = known.networks().chain(new.networks()).collect();
        }
        Some(_) | None => _ = areas.insert(location, new),
    }
}

/// The parts of a message that depend on the location of a fault.
struct FaultWording {
    /// The beginning of the sentence.
    name: String,
    directions: [&'static str; 2],
    /// The equipment that the operator should check.
    parts: String,
}
