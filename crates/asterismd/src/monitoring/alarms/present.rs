//! The identities of the present alarms, and what a look can't tell.

use std::collections::{BTreeMap, BTreeSet};

use asterism_client::health::{Check, Facts, Severity, Symptom};
use asterism_model::{NetworkId, NetworkState, PrivateNetwork, alarms::Alarm};

/// Further alarms of one kind become one. A cut link can break each of thousands of networks.
pub const MAX_OF_KIND: usize = 50;
/// The end of that alarm's id.
pub const OTHERS: &str = ":others";
/// While an object has one of these, nothing else is known about it.
const SILENT: [&str; 5] =
    ["controller_down", "unreachable", "pool_unreachable", "xapi_unreachable", "account_refused"];
/// The checks that need `verify`.
const OF_HOSTS: [&str; 2] = [Check::Hosts.into_str(), Check::Networks.into_str()];

pub struct Present<'a> {
    /// By id. Each has at least one symptom, the worst first.
    pub alarms: BTreeMap<String, Vec<&'a Symptom>>,
    /// The checks without a result.
    unknown: BTreeSet<&'static str>,
    /// The objects that do not answer, with the check that says so.
    silent: BTreeSet<(&'static str, &'a str)>,
    /// The networks with tunnels that are neither up nor down yet, or whose firewall is being written.
    coming_up: BTreeSet<&'a str>,
}

impl<'a> Present<'a> {
    /// `symptoms` are ordered, worst first.
    pub fn of(state: &NetworkState, facts: &Facts, symptoms: &'a [Symptom]) -> Self {
        let (mut unknown, mut silent, mut coming_up) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let open = &state.alarms().open;
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        open.values().for_each(|alarm| *counts.entry(alarm.field("alarm")).or_default() += 1);
        let mut alarms: BTreeMap<String, Vec<&Symptom>> = BTreeMap::new();
        for symptom in symptoms {
            let (kind, check) = (symptom.alarm.as_str(), symptom.check.into_str());
            if SILENT.contains(&kind) {
                silent.insert((check, symptom.about.as_str()));
            } else if symptom.severity == Severity::Unknown {
                unknown.insert(check);
            } else if kind == "leader_cut_off" {
                unknown.extend(OF_HOSTS);
            } else if kind == "coming_up" || kind == "firewall_outdated" && symptom.severity == Severity::Note
            {
                coming_up.insert(symptom.about.as_str());
            }
            // `quorum.rs` tells these two afterwards.
            if matches!(symptom.severity, Severity::Note | Severity::Unknown)
                || ["no_quorum", "no_leader"].contains(&kind)
            {
                continue;
            }
            let mut id = id(state, symptom);
            if !open.contains_key(&id) && !alarms.contains_key(&id) {
                let count = counts.entry(kind).or_default();
                *count += 1;
                if *count > MAX_OF_KIND {
                    id = format!("{kind}{OTHERS}");
                }
            }
            alarms.entry(id).or_default().push(symptom);
        }
        let verification = facts.seen.as_ref().map(|seen| &seen.verification);
        if verification.is_ok_and(|it| it.broken as usize + it.degraded as usize > it.problems.len()) {
            unknown.extend(OF_HOSTS);
        }
        Self { alarms, unknown, silent, coming_up }
    }

    /// Whether this look would miss the alarm if it still held.
    pub fn may_hide(&self, alarm: &Alarm) -> bool {
        let [kind, check, about] = ["alarm", "check", "about"].map(|field| alarm.field(field));
        let is_silent = |check: Check, about: &str| self.silent.contains(&(check.into_str(), about));
        let is_unseen = |host: &str| {
            let pool = host.split('/').next().unwrap_or_default();
            is_silent(Check::Hosts, &format!("host {host}"))
                || is_silent(Check::Hosts, &format!("pool {pool}"))
        };
        self.unknown.contains(check)
            || self.silent.contains(&(check, about))
            || self.coming_up.contains(about)
            || is_silent(Check::QuorumCritical, about)
            // Another host can take over a gateway.
            || kind != "gateway" && is_unseen(alarm.field("host"))
    }
}

pub fn network_of<'a>(state: &'a NetworkState, symptom: &Symptom) -> Option<&'a PrivateNetwork> {
    state.network_named(&symptom.place.network.as_ref()?.parse().ok()?)
}

/// The shared tunnels, if the symptom is not about just one of several networks in them.
pub fn tunnels_of(state: &NetworkState, symptom: &Symptom) -> Option<NetworkId> {
    let trunk = network_of(state, symptom)?.trunk?;
    let is_alone = state.members_of(trunk).nth(1).is_none() && !symptom.alarm.starts_with("firewall_");
    (!symptom.networks.is_empty() || is_alone).then_some(trunk)
}

/// The kind and the object. Networks can be renamed, so they appear by id.
fn id(state: &NetworkState, symptom: &Symptom) -> String {
    let Symptom { alarm, about, place, .. } = symptom;
    let Some(network) = network_of(state, symptom).filter(|_| about.starts_with("network ")) else {
        return format!("{alarm}:{}", about.replace(' ', "/"));
    };
    let owner = tunnels_of(state, symptom).unwrap_or(network.id).0;
    match &place.host {
        // Each host has its own VMs and its own duration.
        Some(host) if alarm == "cut_off" => format!("{alarm}:network/{owner}:host/{host}"),
        Some(_) | None => format!("{alarm}:network/{owner}"),
    }
}
