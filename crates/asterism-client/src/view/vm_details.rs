//! All that decides whether one interface of a VM has a network.

use std::net::IpAddr;

use asterism_api::v1;
use asterism_model::firewall::Selector;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    View,
    firewall::{DroppedFramesView, FirewallRuleView, RefusedConnectionView},
    time_short,
    verification::ProblemView,
    vm::VmView,
};
use crate::output::table::{indent, one_line, pairs};

/// The most rules, and the most refused connections, that the text lists.
const SHOWN: usize = 20;

#[derive(Debug, Serialize, JsonSchema)]
pub struct VmDetailsView {
    #[serde(flatten)]
    pub port: VmView,
    /// The problems of its port, of its host, and of its whole network.
    pub problems: Vec<ProblemView>,
    /// Omitted if the network has no firewall.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub firewall: Option<VmFirewallView>,
    /// The command that captures its frames, on its host.
    pub capture: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct VmFirewallView {
    pub mode: String,
    pub default: String,
    /// The rules that can match it, in their order.
    pub rules: Vec<FirewallRuleView>,
    pub refused: Vec<RefusedConnectionView>,
    pub dropped: Vec<DroppedFramesView>,
}

impl VmDetailsView {
    /// `found` and `firewall` are those of the interface's network.
    pub fn of(interface: v1::VmInterface, found: &v1::Verification, firewall: Option<&v1::Firewall>) -> Self {
        let concerns = |problem: &&v1::Problem| match &problem.host {
            Some(host) => {
                *host == interface.host
                    && (problem.ports.is_empty() || problem.ports.contains(&interface.port))
            }
            None => problem.severity() != v1::problem::Severity::Note,
        };
        let problems = found.problems.iter().filter(concerns);
        let problems = problems.map(|it| v1::Problem { remedy: it.advice(), ..it.clone() }.into()).collect();
        let capture = format!("tcpdump -eni '{}'", interface.port.replace('\'', r"'\''"));
        let firewall = firewall.map(|firewall| VmFirewallView::of(&interface, firewall));
        Self { port: interface.into(), problems, firewall, capture }
    }

    fn rows(&self) -> Vec<(&'static str, String)> {
        let VmView { name, vm, host, port, mac, link, error, .. } = &self.port;
        let mtu = self.port.mtu.map(|mtu| format!(", MTU {mtu}")).unwrap_or_default();
        let state = match &self.port.last_seen {
            Some(at) => format!("its host does not answer, last seen {}", time_short(at)),
            None if !error.is_empty() => format!("no device: {error}"),
            None if self.port.is_waiting => "waiting: its VM migrates, or is paused".into(),
            None => format!("link {link}{mtu}"),
        };
        let mut rows = vec![
            ("name", name.clone()),
            ("id", vm.clone()),
            ("network", self.port.network_text()),
            ("port", format!("{port} on {host}, {state}")),
            ("mac", mac.clone()),
        ];
        if let Some(assigned) = &self.port.assigned_address {
            let dhcp = self.port.dhcp.as_ref().map(|it| format!("{} at {}", it.text, time_short(&it.at)));
            rows.push(("assigned address", assigned.clone()));
            rows.push(("address in use", self.port.address_in_use.clone().unwrap_or("none seen".into())));
            rows.push(("dhcp", dhcp.unwrap_or("no request since this controller leads".into())));
        }
        let traffic = self.port.traffic.as_ref().map(|it| [it.sent.text(), it.received.text()]);
        let traffic = traffic.map(|[sent, received]| format!("sends {sent}, receives {received}"));
        rows.push(("guest tools", self.port.addresses.join(", ")));
        rows.push(("traffic", traffic.unwrap_or("being measured; ask again in 5 s".into())));
        rows.extend(
            self.firewall.as_ref().map(|it| ("firewall", format!("{}, default {}", it.mode, it.default))),
        );
        rows.push(("capture", format!("on {host}, run {}", self.capture)));
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }
}

impl VmFirewallView {
    fn of(interface: &v1::VmInterface, firewall: &v1::Firewall) -> Self {
        let member = firewall.members.iter().find(|member| member.mac == interface.mac);
        let addresses = [&interface.address_in_use, &interface.assigned_address].into_iter().flatten();
        let addresses =
            Vec::from_iter(addresses.chain(&interface.addresses).filter_map(|it| it.parse::<IpAddr>().ok()));
        let selects = |selector: &String| match selector.parse() {
            Ok(Selector::Prefix(prefix) | Selector::Ip(prefix)) => {
                addresses.iter().any(|it| prefix.contains(*it))
            }
            _ => member.is_some_and(|member| member.selectors.contains(selector)),
        };
        let groups =
            Vec::from_iter(firewall.groups.iter().filter(|group| group.selectors.iter().any(selects)));
        let matches =
            |end: &String| end == "any" || selects(end) || groups.iter().any(|group| group.name == *end);
        let is_named =
            |name: &String| *name == interface.port || member.is_some_and(|member| member.vm == *name);
        let rules = firewall.rules.iter().filter(|rule| matches(&rule.from) || matches(&rule.to));
        let refused = firewall
            .refused
            .iter()
            .filter(|it| !it.is_allowed_now && (is_named(&it.from) || is_named(&it.to)));
        let dropped = firewall.dropped.iter().filter(|it| it.host == interface.host && is_named(&it.from));
        Self {
            mode: firewall.mode.clone(),
            default: firewall.default_action.clone(),
            rules: rules.cloned().map(Into::into).collect(),
            refused: refused.cloned().map(Into::into).collect(),
            dropped: dropped.cloned().map(Into::into).collect(),
        }
    }

    fn text(&self) -> String {
        let rules = self.rules.iter().map(|FirewallRuleView { name, action, from, to, ports, hits }| {
            format!("{name}: {action} from {from} to {to} {}; hits: {hits}", ports.join(" "))
        });
        let refused =
            self.refused.iter().map(|it| format!("{} to {} {}: {}", it.from, it.to, it.service, it.text));
        let dropped = self.dropped.iter().map(|it| format!("{}; packets: {}", it.text, it.packets));
        section("rules", rules) + &section("refused", refused) + &section("dropped", dropped)
    }
}

impl View for VmDetailsView {
    const KIND: &'static str = "VmDetails";

    fn text(&self) -> String {
        let problems =
            self.problems.iter().map(|it| format!("{}: {}", it.severity.replace('_', " "), it.sentence()));
        let firewall = self.firewall.as_ref().map(VmFirewallView::text).unwrap_or_default();
        pairs(&self.rows()) + &firewall + &section("problems", problems)
    }
}

/// Empty without lines.
fn section(title: &str, lines: impl ExactSizeIterator<Item = String>) -> String {
    let more =
        (lines.len() > SHOWN).then(|| format!("and {} more; `-o yaml` lists all", lines.len() - SHOWN));
    let text = String::from_iter(lines.take(SHOWN).chain(more).map(|line| one_line(&line) + "\n"));
    if text.is_empty() { text } else { format!("{title}:\n{}", indent(&text)) }
}
