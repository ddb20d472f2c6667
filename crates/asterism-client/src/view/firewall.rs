//! The views of a firewall and of the connections that it has refused.

use std::time::Duration;

use asterism_api::v1;

use super::{Row, View};
use crate::output::table::{counted, first_names, list, names, pairs, table};

generated!("firewall");

impl FirewallSummaryView {
    fn text(summary: &v1::FirewallSummary) -> String {
        let v1::FirewallSummary { mode, default_action, fail, rules } = summary;
        format!("{mode}, {}, default {default_action}, fail {fail}", counted(*rules, "rule"))
    }
}

impl FirewallVerdictView {
    pub fn refuses(&self) -> bool {
        self.mode == "enforce" && self.is_allowed == Some(false)
    }

    /// Whether rules are enforced, and the question does not tell what they do.
    pub fn is_undecided(&self) -> bool {
        self.mode == "enforce" && self.is_allowed.is_none()
    }
}

impl FirewallView {
    pub fn mode_text(&self) -> &str {
        match self.mode.as_str() {
            "off" => "off (all traffic passes, and nothing is recorded)",
            "audit" => "audit (refused connections are recorded, and pass)",
            other => other,
        }
    }

    fn head(&self) -> String {
        let current = self.hosts.iter().filter(|host| host.is_current).count();
        let refused = self.refused.iter().filter(|it| !it.is_allowed_now).count();
        let hint =
            format!("{}; see `asterctl firewall refused {}`", counted(refused, "connection"), self.network);
        let mut rows = vec![
            ("network", self.network.clone()),
            ("mode", self.mode_text().into()),
            ("fail", self.fail.clone()),
            ("routers", names(&self.routers)),
        ];
        rows.extend(
            (!self.hosts.is_empty()).then(|| ("hosts current", format!("{current}/{}", self.hosts.len()))),
        );
        if let Some(FirewallLimitsView { max_broadcasts, max_macs, exempt }) = &self.limits {
            rows.push(("limits", format!("{max_broadcasts} broadcasts a second, {max_macs} MAC addresses")));
            rows.push(("exempt", names(exempt)));
        }
        rows.extend(self.assigned_addresses.then(|| ("assigned addresses", "VMs are held to them".into())));
        rows.extend((refused > 0).then_some(("refused", hint)));
        rows.extend((self.forged_frames > 0).then(|| ("forged frames", self.forged_frames.to_string())));
        rows.extend(
            (!self.unmatched.is_empty()).then(|| ("matches no VM", first_names(&self.unmatched, 20))),
        );
        pairs(&rows)
    }
}

impl View for FirewallView {
    const KIND: &'static str = "Firewall";

    fn text(&self) -> String {
        let rules = self.rules.iter().map(|FirewallRuleView { name, action, from, to, ports, hits }| {
            [name, action, from, to, &names(ports), &hits.to_string()].map(String::clone)
        });
        let last = ["default", &self.default, "any", "any", "any", &self.default_hits.to_string()]
            .map(str::to_owned);
        let groups = self.groups.iter().map(|it| [it.name.clone(), names(&it.selectors)]);
        let addresses = self.addresses.iter().map(|it| [it.selector.clone(), names(&it.addresses)]);
        let macs = self.macs.iter().map(|it| [it.selector.clone(), names(&it.addresses)]);
        let dropped = self
            .dropped
            .iter()
            .map(|it| [it.from.clone(), it.host.clone(), it.packets.to_string(), it.text.clone()]);
        let members = self.members.iter().map(|it| {
            let role = if it.is_router { " (router)" } else { "" };
            [format!("{}{role}", it.vm), it.mac.clone(), names(&it.groups), names(&it.tags)]
        });
        let lacking = self.hosts.iter().filter(|it| !it.is_current);
        [
            self.head(),
            section(["RULE", "ACTION", "FROM", "TO", "PORTS", "HITS"], rules.chain([last])),
            section(["GROUP", "SELECTORS"], groups),
            section(["SELECTOR", "ONLY ADDRESSES"], addresses),
            section(["SELECTOR", "FURTHER MAC ADDRESSES"], macs),
            section(["VM", "MAC", "GROUPS", "TAGS"], members),
            section(["FROM", "HOST", "PACKETS", "DROPPED WHEN ENFORCED"], dropped),
            section(
                ["HOST", "WHY IT IS NOT CURRENT"],
                lacking.map(|it| [it.host.clone(), it.problem.clone()]),
            ),
        ]
        .concat()
    }
}

impl Row for RefusedConnectionView {
    const COLUMNS: &'static [&'static str] = &["FROM", "TO", "PORT", "PACKETS", "AGE", "HOST", "NOW"];

    fn cells(&self) -> Vec<String> {
        let end = |name: &String, address: &Option<String>| match address {
            Some(address) if address != name => format!("{name} ({address})"),
            _ => name.clone(),
        };
        vec![
            end(&self.from, &self.from_address),
            end(&self.to, &self.to_address),
            self.service.clone(),
            self.packets.to_string(),
            crate::time::duration_text(Duration::from_secs(self.age_s.into())),
            self.host.clone(),
            self.text.clone(),
        ]
    }
}

impl View for RefusedConnectionView {
    const KIND: &'static str = "RefusedConnection";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}

/// A table after an empty line; nothing without rows.
fn section<const N: usize>(columns: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = Vec::from_iter(rows.map(Vec::from));
    if rows.is_empty() { String::new() } else { format!("\n{}", table(&columns, &rows)) }
}
