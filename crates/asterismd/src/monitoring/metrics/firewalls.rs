//! Metrics of firewalls, from the last dump of each bridge.

use asterism_model::NetworkState;

use super::{Counters, Sheet};
use crate::leader::LeadingView;

pub(super) fn fill(
    sheet: &mut Sheet,
    state: &NetworkState,
    leading: Option<&LeadingView>,
    counters: &Counters,
) {
    let (mut hits, mut networks) = (Vec::new(), Vec::new());
    for network in state.networks().values() {
        let Some((firewall, leading)) = network.active_firewall().zip(leading) else { continue };
        let (name, view) = (network.name.to_string(), &leading.firewalls);
        let dumps = view.latest(network.id);
        let sum = |count: &dyn Fn(&asterism_firewall::Counters) -> u64| {
            dumps.values().fold(0.0, |sum, it| sum + count(it) as f64)
        };
        for (_, rule) in firewall.rules() {
            let labels = [name.clone(), rule.name.to_string(), rule.action.to_string()];
            hits.push((labels, sum(&|it| it.rules.get(&rule.name).copied().unwrap_or(0))));
        }
        hits.push((
            [name.clone(), "(default)".into(), firewall.policy().default.to_string()],
            sum(&|it| it.default),
        ));
        let outdated = view.hosts(network.id).filter(|(_, lack)| lack.is_some()).count() as f64;
        let flooding = view.flooding_ports(network.id) as f64;
        networks.push((name, [outdated, flooding, sum(&|it| it.forged), sum(&|it| it.refused.len() as u64)]));
    }
    let help = "On the leader: attempts that a rule has decided; a switch that restarts forgets its share";
    sheet.gauges("asterism_firewall_rule_hits", help, ["network", "rule", "action"], hits);
    let gauges = [
        (
            "asterism_firewall_hosts_outdated",
            "On the leader: hosts that have not confirmed the current rules",
        ),
        ("asterism_firewall_ports_flooding", "On the leader: ports above `[alarms] firewall_connections`"),
        (
            "asterism_firewall_forged_frames",
            "On the leader: frames that their port may not send, counted like hits",
        ),
        (
            "asterism_firewall_refused_connections",
            "On the leader: the switches' records for `asterctl firewall refused`",
        ),
    ];
    for (column, (name, help)) in gauges.into_iter().enumerate() {
        sheet.gauges(name, help, ["network"], networks.iter().map(|(it, row)| ([it.clone()], row[column])));
    }
    let help = "Times that other software changed the flows of a firewall";
    sheet.kept("asterism_firewall_edits", help, &[], counters.firewall_edits.clone());
}
