//! Turns the problems of `verify` into symptoms, and adds those of hosts and pools that it does not cover.

use std::collections::BTreeSet;

use asterism_api::v1;
use asterism_model::without_error_numbers;

use super::{Check, Facts, Harm, Kind, Object, Place, Symptom, Vm, hosts, pools};

pub(super) const CONNECTING: &str = "the leader is still connecting to it";
pub(super) const SOON: &str = "check again in a moment";
/// For an older controller, which sends no remedy.
const SHARE: &str =
    "run `asterctl network update NETWORK --tunnels shared` for each; it costs 4 bytes of MTU";

pub(super) fn examine(facts: &Facts) -> Vec<Symptom> {
    let verification = match &facts.seen {
        Ok(seen) => &seen.verification,
        Err(why) => return unknown(why),
    };
    let problems = &verification.problems;
    // Few VMs tag their frames, so this is no symptom unless a port has a tag.
    let is_default = |problem: &v1::Problem| kind(problem) == Kind::GuestTags && problem.ports.is_empty();
    let mut found = Vec::from_iter(problems.iter().filter(|it| !is_default(it)).map(problem));
    found.extend(verification.slowed_failover.iter().map(|what| {
        let harm = if verification.is_shared_failover_slow { Harm::Risk } else { Harm::None };
        Symptom::new(Kind::SlowedFailover, Object::All(Check::Networks), harm, what)
            .remedy(verification.failover_remedy.as_deref().unwrap_or(SHARE))
    }));
    if problems.iter().any(is_untried) {
        let what = "unknown until the leader has tried to reach each host";
        found.push(Symptom::unchecked(Check::Networks, what).remedy(SOON));
    }
    // Skip hosts that `verify` has already reported in more detail.
    let reported: BTreeSet<&str> = problems.iter().filter_map(|it| it.host.as_deref()).collect();
    let silent = facts.hosts.iter().filter(|host| !reported.contains(host.name.as_str()));
    let unreachable = problems.iter().filter(|it| kind(it) == Kind::PoolUnreachable).flat_map(|it| &it.pools);
    let unreachable: BTreeSet<&str> = unreachable.map(String::as_str).collect();
    let is_explained = |name: &str| name.split_once('/').is_some_and(|(pool, _)| unreachable.contains(pool));
    found.extend(silent.filter(|host| !is_explained(&host.name)).filter_map(hosts::examine));
    pools::examine(facts, &mut found);
    found
}

/// The result of these checks when no leader answers.
fn unknown(why: &str) -> Vec<Symptom> {
    let what = format!("unknown without a leader: {why}");
    [Check::Hosts, Check::Pools, Check::Networks]
        .map(|check| Symptom::unchecked(check, &what).remedy("restore the quorum first"))
        .into()
}

fn kind(problem: &v1::Problem) -> Kind {
    problem.kind().into()
}

fn is_untried(problem: &v1::Problem) -> bool {
    problem.severity() == v1::problem::Severity::ComingUp
        && !problem.is_maintenance
        && kind(problem) == Kind::Unreachable
}

fn problem(problem: &v1::Problem) -> Symptom {
    let v1::Problem { network, host, peer, pools, shared_with, .. } = problem;
    let object = Object::of_place(kind(problem), network.clone(), host.clone(), pools.clone());
    let mut symptom = match is_untried(problem) {
        true => Symptom::undecided(kind(problem), object, ""),
        false => Symptom::new(kind(problem), object, problem.assessed_harm(), ""),
    };
    if matches!(symptom.object, Object::Network(_)) {
        symptom.about.sharers = shared_with.len();
    }
    let unknown = if problem.has_unknown_vms { "; its VMs are not known" } else { "" };
    Symptom {
        what: without_error_numbers(without_name(&problem.text, &symptom.about.to_string())) + unknown,
        remedy: remedy(problem),
        networks: network.iter().filter(|_| !shared_with.is_empty()).chain(shared_with).cloned().collect(),
        id: if problem.id.is_empty() { symptom.id } else { problem.id.clone() },
        vms: problem.vms.iter().map(Vm::from).collect(),
        vms_at_risk: problem.vms_at_risk.iter().map(Vm::from).collect(),
        place: Place {
            network: network.clone(),
            host: host.clone(),
            peer: peer.clone(),
            pools: pools.clone(),
        },
        cause: Some(problem.cause.clone())
            .filter(|id| !id.is_empty())
            .or_else(|| super::older_servers::cause(problem)),
        ..symptom
    }
}

/// Removes the object's name from the start of a message, since the name is printed separately.
fn without_name<'a>(text: &'a str, about: &str) -> &'a str {
    let name = about.split_once(' ').map_or(about, |(_, name)| name);
    let rest = text.strip_prefix(about).or_else(|| text.strip_prefix(name));
    rest.and_then(|rest| rest.strip_prefix(": ")).unwrap_or(text)
}

/// The server's remedy, or the usual one for the kind of problem.
pub(crate) fn remedy(problem: &v1::Problem) -> String {
    if !problem.remedy.is_empty() || problem.is_maintenance {
        return problem.remedy.clone();
    }
    if is_untried(problem) {
        return SOON.to_owned();
    }
    let (host, network) = (problem.host.as_deref(), problem.network.as_deref());
    kind(problem).usual_remedy(host.unwrap_or("POOL/HOST"), network.unwrap_or("NETWORK"))
}
