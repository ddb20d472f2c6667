//! What keeps a change from counting as verified.

use std::collections::BTreeSet;

use asterism_model::{HostId, NetworkId, NetworkState};

use super::{Kind, Place, Problem, Severity, View, verify_within};
use crate::{base::scope::Scope, choices::finding::Finding, evidence::picture::Picture};

/// The problems that block traffic in these networks and hosts. Hosts that don't
/// answer are left out, since their state is unknown. A conversion of such a network counts until it ends,
/// and a detour until the leader has steered it back.
pub fn pending(
    state: &NetworkState,
    view: View<'_>,
    networks: &BTreeSet<NetworkId>,
    hosts: &BTreeSet<HostId>,
) -> Vec<Problem> {
    // A trunk stands for its members.
    let members =
        state.networks().values().filter(|it| it.trunk.is_some_and(|trunk| networks.contains(&trunk)));
    let networks = BTreeSet::from_iter(members.map(|it| it.id).chain(networks.iter().copied()));
    let is_wanted = |problem: &Problem| problem.networks().any(|network| networks.contains(&network));
    let spans_any = |network: &NetworkId, of: &BTreeSet<HostId>| {
        let network = state.networks().get(network);
        network.is_some_and(|network| {
            of.iter().filter_map(|id| state.hosts().get(id)).any(|it| network.spans(it))
        })
    };
    let looked_at = state.networks().keys().filter(|id| networks.contains(id) || spans_any(id, hosts));
    let scope = Scope::Networks(looked_at.copied().collect());
    if scope.is_empty() {
        return Vec::new();
    }
    let is_about = |problem: &Problem| match (problem.network, problem.host) {
        (_, Some(host)) if hosts.contains(&host) => true,
        (Some(_), _) => is_wanted(problem),
        (None, Some(host)) => networks.iter().any(|network| spans_any(network, &BTreeSet::from([host]))),
        // A cause counts through its effects.
        (None, None) => false,
    };
    let answers = |host: HostId| view.evidence.answers(host);
    let is_seen = |problem: &Problem| {
        let mut pools = problem.pool.iter().chain(&problem.pools);
        problem.host.is_none_or(answers)
            && problem.peer.is_none_or(answers)
            && pools.all(|pool| state.hosts_of(*pool).any(|host| answers(host.id)))
    };
    let is_converting = |network: NetworkId| {
        let mut findings =
            view.findings.iter().filter(|finding| finding.network() == state.owner_id(network));
        findings.any(Finding::delays_conversion)
    };
    let mut found = verify_within(state, view, &scope).problems;
    found.retain(|problem| match problem.severity {
        Severity::Broken | Severity::ComingUp => is_about(problem) && is_seen(problem),
        Severity::Note if problem.kind == Kind::Moving => {
            is_wanted(problem) && problem.network.is_some_and(is_converting)
        }
        Severity::Note if problem.kind == Kind::Detour => problem.remedy.is_empty(),
        Severity::Degraded | Severity::Note => false,
    });
    found.extend(unapplied(state, view, &networks));
    found
}

/// One problem for each host whose switch has yet to apply a trunk link or a firewall of these networks. BFD
/// proves that a switch runs a network's own tunnels. For these rows, only the switch's acknowledgement does.
fn unapplied(state: &NetworkState, view: View<'_>, networks: &BTreeSet<NetworkId>) -> Vec<Problem> {
    let is_linked = |picture: &Picture| {
        networks.iter().any(|it| picture.trunk_links.contains_key(it) || picture.firewalls.contains_key(it))
    };
    let late = view.evidence.pictures.iter().filter(|(_, picture)| picture.lags && is_linked(picture));
    let problem = |host: HostId| {
        let text = format!("{}: its switch has not applied the change yet", state.host_label(host));
        Place::host(host).problem(Severity::ComingUp, Kind::ComingUp, text, String::new())
    };
    late.map(|(host, _)| problem(*host)).collect()
}
