//! Shows a network's firewall with the records of its hosts, and names the rule that decides a connection.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use asterism_api::{ApiError, FieldError, convert, v1};
use asterism_client::{output::table::counted, trace::OneService};
use asterism_firewall::{Attempt, End, LOCAL_PORT, MAX_REFUSALS, Policy, Reason, Refused, Traffic, Verdict};
use asterism_model::{
    HostId, Listing, Name, NetworkId, NetworkState, ObservedGuest, PrivateNetwork,
    firewall::{Admission, Firewall, FirewallMode, Selector, Service},
};
use asterism_raft::View;

use super::{Reader, require_leading};
use crate::{
    base::busy::run_blocking,
    leader::{LeadingView, firewall::Lack},
};

/// Refused connections in one answer.
const MAX_LISTED: usize = 1000;

/// What the switches of a network have counted.
#[derive(Default)]
pub(super) struct Recorded {
    pub hits: BTreeMap<Name, u64>,
    pub default_hits: u64,
    pub forged: u64,
    /// Newest first.
    pub refused: Vec<(HostId, Refused)>,
    /// Largest first.
    pub dropped: Vec<v1::DroppedFrames>,
    /// Why something may be missing.
    pub gaps: Vec<String>,
}

impl Recorded {
    /// Asks the switches.
    pub async fn read(state: &NetworkState, leading: &LeadingView, network: NetworkId) -> Self {
        let by_host = leading.firewalls.read(network).await;
        let mut all = Self::default();
        run_blocking(|| {
            for (host, counters) in &by_host {
                for (rule, hits) in counters.rules.iter().filter(|(_, hits)| **hits > 0) {
                    let sum = all.hits.entry(rule.clone()).or_default();
                    *sum = sum.saturating_add(*hits);
                }
                all.default_hits = all.default_hits.saturating_add(counters.default);
                all.forged = all.forged.saturating_add(counters.forged);
                all.refused.extend(counters.refused.iter().map(|it| (*host, *it)));
                all.dropped.extend(counters.dropped.iter().map(|count| {
                    v1::DroppedFrames {
                        from: sender(state, leading, network, *host, count.port)
                            .unwrap_or_else(|| "a former port".into()),
                        host: state.host_label(*host),
                        reason: count.reason.name().into(),
                        packets: count.packets,
                        text: count.reason.to_string(),
                    }
                }));
            }
            all.refused.sort_by_key(|(_, it)| (it.age_s, it.attempt));
            // Each host with receivers records a multicast.
            let mut multicasts = BTreeSet::new();
            all.refused.retain(|(_, it)| !it.attempt.is_multicast() || multicasts.insert(it.attempt));
            // In an audit, a refused attempt passes and gets its answer, which adds nothing.
            let attempts = BTreeSet::from_iter(
                all.refused.iter().filter(|(_, it)| !it.is_answer).map(|(_, it)| it.attempt),
            );
            all.refused.retain(|(_, it)| !it.is_answer || !attempts.contains(&it.attempt));
            all.dropped.sort_by_key(|count| Reverse(count.packets));
        });
        let unread = leading.firewalls.hosts(network).filter(|(host, lack)| {
            lack.is_some_and(|it| *it != Lack::Writing) || !by_host.contains_key(host)
        });
        let unread: Listing<String> = unread.map(|(host, _)| state.host_label(host)).collect();
        if !unread.is_empty() {
            all.gaps.push(format!("hits and refused connections may be missing from {unread}"));
        }
        let full = by_host.iter().filter(|(_, it)| it.is_full());
        let full: Listing<String> = full.map(|(host, _)| state.host_label(*host)).collect();
        if !full.is_empty() {
            all.gaps.push(format!(
                "a host records only {MAX_REFUSALS} refused connections; no more fit on {full}"
            ));
        }
        all
    }
}

impl Reader {
    pub async fn firewall(
        &self,
        view: &View,
        request: v1::GetFirewallRequest,
    ) -> Result<v1::Firewall, ApiError> {
        let (state, shown) = (&view.state, self.view.borrow().clone());
        let (network, firewall) = find(state, &request.network)?;
        let leading = require_leading(&shown)?;
        let recorded = Recorded::read(state, leading, network.id).await;
        let mut hosts =
            Vec::from_iter(leading.firewalls.hosts(network.id).map(|(host, lack)| v1::FirewallHost {
                host: state.host_label(host),
                is_current: lack.is_none(),
                problem: lack.map(ToString::to_string).unwrap_or_default(),
            }));
        hosts.sort_by(|a, b| a.host.cmp(&b.host));
        let message = run_blocking(|| with_records(state, &network.name, firewall, recorded));
        Ok(v1::Firewall { mark: Some(self.mark(view)), hosts, ..message })
    }

    pub fn firewall_verdict(
        view: &View,
        request: &v1::EvaluateFirewallRequest,
    ) -> Result<v1::FirewallVerdict, ApiError> {
        let (_, firewall) = find(&view.state, &request.network)?;
        let policy = firewall.policy();
        let traffic = request.service.as_deref().map(traffic).transpose()?;
        let ends = [end(firewall, "from", request.from.as_ref())?, end(firewall, "to", request.to.as_ref())?];
        let rules = format!("{}, default {}", counted(policy.rules.len(), "rule"), policy.default);
        let mut is_by_default = false;
        let (is_allowed, rule, text) = match (ends, traffic) {
            ([Party::CutOff(why), _] | [_, Party::CutOff(why)], _) => (Some(false), None, why),
            ([Party::Unknown(why), _] | [_, Party::Unknown(why)], _) => {
                (None, None, format!("{rules}; {why}"))
            }
            (_, None) => {
                (None, None, format!("{rules}; add a port such as tcp/22 to see which rule decides"))
            }
            ([Party::Known(from), Party::Known(to)], Some(Traffic::Protocol(number)))
                if Service::Protocol(number) == Service::AUTHENTICATION_HEADER
                    && from.ip.or(to.ip).is_none_or(|ip| ip.is_ipv6()) =>
            {
                let why = Service::HEADER_IS_SKIPPED;
                (
                    None,
                    None,
                    format!("{rules}; proto/{number} is matched only in a trace with IPv4 addresses; {why}"),
                )
            }
            ([Party::Known(from), Party::Known(to)], Some(traffic)) => {
                let verdict = Policy::of(firewall).evaluate(&Attempt { from, to, traffic });
                is_by_default = matches!(verdict.reason, Reason::Default);
                let rule = rule_of(&verdict).and_then(|name| policy.rules.iter().find(|it| it.name == *name));
                let mut text = format!("{traffic} is {}", decision(&verdict));
                text.extend(rule.map(|rule| format!(" ({rule})")));
                if [from, to].iter().any(|it| it.mac.is_none() && it.ip.is_none()) {
                    text += "; rules for prefixes count only if the trace has the address behind the gateway";
                } else if [from, to].iter().any(|it| it.ip.is_none())
                    && policy.selectors().iter().any(|it| matches!(it, Selector::Ip(_)))
                {
                    text += "; rules with `ip:` count only if the trace has the addresses";
                } else if [from, to].iter().any(|it| it.ip.is_none())
                    && policy
                        .rules
                        .iter()
                        .any(|it| [&it.from, &it.to].iter().any(|end| policy.matches_any_address(it, end)))
                {
                    text += "; a `deny` of a prefix counts only if the trace has the addresses";
                }
                (Some(verdict.allowed), rule.map(|it| it.name.to_string()), text)
            }
        };
        let text = match policy.mode {
            FirewallMode::Enforce => text,
            FirewallMode::Audit | FirewallMode::Off => {
                format!("all traffic passes in mode {}. When enforced: {text}", policy.mode)
            }
        };
        let service = traffic.map(|it| it.to_string());
        Ok(v1::FirewallVerdict {
            mode: policy.mode.to_string(),
            service,
            is_allowed,
            rule,
            text,
            is_by_default,
        })
    }
}

/// A VM, or else an address.
pub(super) fn label(firewall: &Firewall, end: End) -> String {
    let member = end.mac.filter(|mac| firewall.members.contains_key(mac)).map(|mac| firewall.label(mac));
    member.or(end.ip.map(|it| it.to_string())).or(end.mac.map(|it| it.to_string())).unwrap_or_default()
}

/// Who is at an OpenFlow port.
fn sender(
    state: &NetworkState,
    leading: &LeadingView,
    network: NetworkId,
    host: HostId,
    number: u16,
) -> Option<String> {
    let picture = leading.lane(host)?.picture.as_ref()?;
    let rows = picture.firewalls.get(&network)?;
    let bridge = picture.bridges.get(&rows.bridge)?;
    if number == LOCAL_PORT {
        return Some(bridge.name.clone());
    }
    if rows.patch == Some(number.into()) {
        return Some("senders elsewhere".into());
    }
    let (port, _) = rows.ofports.iter().find(|(_, it)| **it == u32::from(number))?;
    let firewall = state.networks().get(&network)?.firewall.as_ref()?;
    Some(match firewall.admission(port, bridge.guests.get(port)?) {
        Admission::Member(mac) => label(firewall, End { mac: Some(mac), ip: None }),
        Admission::Unknown(_) | Admission::Taken(_) | Admission::NoAddress => port.clone(),
    })
}

fn find<'a>(state: &'a NetworkState, name: &str) -> Result<(&'a PrivateNetwork, &'a Firewall), ApiError> {
    let network = state.find_network(&convert::parse_name("network", name)?)?;
    let missing =
        || format!("network {name} has no firewall; begin with `asterctl firewall set {name} --mode audit`");
    Ok((network, network.firewall.as_ref().ok_or_else(|| ApiError::NotFound(missing()))?))
}

fn with_records(
    state: &NetworkState,
    network: &Name,
    firewall: &Firewall,
    recorded: Recorded,
) -> v1::Firewall {
    let Recorded { hits, default_hits, forged, refused, mut dropped, mut gaps } = recorded;
    dropped.truncate(MAX_LISTED);
    let mut message = convert::firewall::firewall(network, firewall);
    for (shown, rule) in message.rules.iter_mut().zip(&firewall.policy().rules) {
        shown.hits = hits.get(&rule.name).copied().unwrap_or(0);
    }
    if refused.len() > MAX_LISTED {
        gaps.push(format!(
            "only the newest {MAX_LISTED} of {} refused connections are listed",
            refused.len()
        ));
    }
    let policy = Policy::of(firewall);
    let refused =
        refused.into_iter().take(MAX_LISTED).map(|(host, Refused { attempt, is_answer, age_s, packets })| {
            let verdict = policy.evaluate(&attempt);
            v1::RefusedConnection {
                from: label(firewall, attempt.from),
                to: label(firewall, attempt.to),
                from_address: attempt.from.ip.map(|it| it.to_string()),
                to_address: attempt.to.ip.map(|it| it.to_string()),
                service: attempt.traffic.to_string(),
                host: state.host_label(host),
                packets,
                age_s,
                is_allowed_now: verdict.allowed,
                is_by_default: matches!(verdict.reason, Reason::Default),
                rule: rule_of(&verdict).map(Name::to_string),
                text: decision(&verdict) + if is_answer { "; only its answer was seen" } else { "" },
            }
        });
    v1::Firewall { default_hits, forged_frames: forged, refused: refused.collect(), gaps, dropped, ..message }
}

fn rule_of(verdict: &Verdict) -> Option<&Name> {
    if let Reason::Rule(name) = &verdict.reason { Some(name) } else { None }
}

fn decision(verdict: &Verdict) -> String {
    let outcome = if verdict.is_partial {
        "allowed for some VMs"
    } else if verdict.allowed {
        "allowed"
    } else {
        "refused"
    };
    match &verdict.reason {
        Reason::Rule(name) => format!("{outcome} by rule {name}"),
        Reason::Default => format!("{outcome} by default"),
        Reason::Dhcp => format!("{outcome}, since DHCP needs no rule"),
        Reason::BetweenRouters => format!("{outcome}, since routers need no rule for it"),
        Reason::NotRouter => format!("{outcome}, since only routers may serve DHCP"),
        Reason::UndeclaredAddress => format!("{outcome}, since the sender may not use this address"),
    }
}

fn traffic(text: &str) -> Result<Traffic, FieldError> {
    Ok(match text.parse::<OneService>().map_err(|error| FieldError::new("service", error))? {
        OneService::Tcp(port) => Traffic::Tcp(port),
        OneService::Udp(port) => Traffic::Udp(port),
        OneService::Icmp => Traffic::Icmp,
        OneService::Protocol(number) => Traffic::Protocol(number),
    })
}

/// An end of a trace, or why the rules do not decide for it.
enum Party {
    Known(End),
    Unknown(String),
    CutOff(String),
}

fn end(
    firewall: &Firewall,
    field: &str,
    message: Option<&v1::evaluate_firewall_request::End>,
) -> Result<Party, FieldError> {
    let Some(v1::evaluate_firewall_request::End { port, vm, mac, address }) = message.cloned() else {
        return Ok(Party::Unknown("trace two VMs to see which rule decides".into()));
    };
    let invalid = |_| FieldError::new(format!("{field}.address"), "expected an IPv4 or IPv6 address");
    let ip = address.map(|it| it.parse()).transpose().map_err(invalid)?;
    Ok(match firewall.admission(&port, &ObservedGuest { vm, mac, ..Default::default() }) {
        _ if port.is_empty() => Party::Known(End { mac: None, ip }),
        Admission::Member(mac) => Party::Known(End { mac: Some(mac), ip }),
        Admission::Taken(mac) => {
            let owner = label(firewall, End { mac: Some(mac), ip });
            Party::CutOff(format!("all frames of port {port} are refused, since {mac} belongs to {owner}"))
        }
        Admission::Unknown(_) => Party::Unknown(format!("the VM on port {port} is not recorded yet")),
        Admission::NoAddress => {
            Party::CutOff(format!("all frames of port {port} are refused, since it has no attached-mac"))
        }
    })
}
