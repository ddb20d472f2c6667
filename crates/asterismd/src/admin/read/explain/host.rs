//! Explains one host: its health with the evidence, the leader's work on it, and its role in each network.

use asterism_api::{convert, v1};
use asterism_model::{Host, LeftOut, NetworkState, PrivateNetwork, Standing};
use asterism_planner::{Phase, SessionEvidence, Targets, links::Fabric};

use super::{Reader, finding, mesh, paths, shared, statement, way_up};
use crate::{admin::read::bfd, leader::LeadingView, monitoring::live};

impl Reader {
    pub(super) fn explain_host(&self, state: &NetworkState, host: &Host) -> Vec<v1::Finding> {
        let shown = self.view.borrow().clone();
        let leading = shown.leading.as_ref();
        let mut findings = Vec::new();
        if let Some(leading) = leading {
            let verdicts = self.verdicts(state, leading);
            let verdict = verdicts.of(host.id);
            let health = if verdict.is_able() { "healthy".into() } else { verdict.to_string() };
            findings.push(statement("verdict", format!("{} is {health}", state.host_label(host.id))));
            findings.extend(standing(host).map(|text| statement("standing", text)));
            if let Some(lane) = leading.lane(host.id) {
                let mut waiting = live::waiting_for(state, lane);
                if let SessionEvidence::Down { why, .. } = &lane.evidence.session
                    && health.contains(why.as_str())
                {
                    waiting = waiting.replace(&format!(": {why}"), "");
                }
                findings.push(statement("lane", leaders_work(&lane.phase, &waiting)));
            }
        }
        let targets = Targets::of(state);
        if let Some(load) = bfd::load(&targets, host.id) {
            findings.push(statement("bfd", format!("BFD: {}", bfd::describe(&load))));
        }
        findings.extend(
            leading.and_then(|it| paths::of_host(state, &it.evidence.measured, host.id, self.clock.tick())),
        );
        if let Some(obstacle) = host.encryption_obstacle() {
            findings.push(statement("encryption", format!("no encrypted networks: {obstacle}")));
        }
        findings.extend(leading.and_then(|leading| shared::of_host(state, &leading.evidence, host)));
        let roles = convert::host(state, host).offices;
        let spans = state.tunnel_owners().filter(|network| network.pools.contains_key(&host.pool));
        findings.extend(spans.map(|network| {
            let role = roles.iter().find(|role| role.network == network.name.as_str());
            place_in(&targets, leading, network, host, role)
        }));
        findings
    }
}

/// What the leader does with the host, and what it waits for.
fn leaders_work(phase: &Phase, waiting: &str) -> String {
    let work = match phase {
        Phase::Disconnected => "the leader has no connection to it",
        Phase::Unclaimed { .. } | Phase::Claiming { .. } => "the leader is taking control of it",
        Phase::Blocked { .. } => "it is blocked, so the leader does not change it",
        Phase::Ready { .. } => "the leader is connected to it",
        Phase::InFlight { .. } | Phase::Looking { .. } => "the leader is changing it",
        Phase::BackingOff { .. } => "it has refused a change, which the leader will try again",
    };
    if waiting.is_empty() { work.to_owned() } else { format!("{work}; the leader waits for: {waiting}") }
}

/// The operator's request that keeps the host from having roles, if any.
fn standing(host: &Host) -> Option<&'static str> {
    match host.standing {
        Standing::Enabled => None,
        Standing::Drained => {
            Some("drained: it carries its networks, and has no role in them until `asterctl host undrain`")
        }
        Standing::Leaving => Some("leaving: removed once nothing of Asterism is left on it"),
    }
}

fn place_in(
    targets: &Targets<'_>,
    leading: Option<&LeadingView>,
    network: &PrivateNetwork,
    host: &Host,
    role: Option<&v1::Office>,
) -> v1::Finding {
    let state = targets.members().state();
    let fabric = Fabric::of(targets.members(), network);
    let rank = fabric.as_ref().and_then(|fabric| fabric.rank(host));
    let uplinks = fabric.as_ref().map(|fabric| fabric.uplinks(host)).unwrap_or_default();
    let mut words = vec![match (rank, network.left_out(host)) {
        (Some(rank), _) => format!("its role is {rank}"),
        (None, Some(LeftOut::NotEncrypting(_))) => {
            "it is left out, since the network is encrypted".to_owned()
        }
        (None, Some(why @ LeftOut::NoAddress(_))) => format!("it is left out: {why}"),
        (None, None) if mesh::is_mesh(state, network) => "it is part of the mesh".to_owned(),
        (None, None) => "it is not connected, since its pool has no star-center".to_owned(),
    }];
    words.extend(way_up(state, leading, network.id, host.id, &uplinks));
    words.extend(mesh::direct_tunnels(targets.members(), leading, network, host));
    let because = role.map(|role| role_findings(state, leading, network, host, role));
    finding(
        "place",
        format!("network {}: {}", state.network_label(network.id), words.join("; ")),
        because.unwrap_or_default(),
    )
}

/// Changes of the host's roles that are in progress, and what they wait for.
fn role_findings(
    state: &NetworkState,
    leading: Option<&LeadingView>,
    network: &PrivateNetwork,
    host: &Host,
    role: &v1::Office,
) -> Vec<v1::Finding> {
    let coming = role.is_coming.then(|| statement("move", "becomes star-center"));
    let successor = role.successor.as_ref();
    let going = successor.map(|successor| statement("move", format!("hands its star over to {successor}")));
    let waits = leading.map(|leading| live::role_waits(state, leading, network.id, host));
    let waits = waits.into_iter().flatten().map(|text| statement("planner", text));
    coming.into_iter().chain(going).chain(waits).collect()
}
