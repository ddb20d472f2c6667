//! The networks of Xen Orchestra's plugin, and the effect of adopting them.

use super::View;
use crate::output::table::{indent, pairs};

generated!("adoption");

impl AdoptionView {
    /// Whether all networks can be adopted now.
    pub fn is_adoptable(&self) -> bool {
        self.signs.iter().all(|sign| sign.is_overridden)
            && self.networks.iter().all(|network| network.problems.is_empty())
    }
}

impl AdoptableView {
    fn text(&self) -> String {
        let parts = self.pools.iter().map(|part| {
            let over = if part.transport.is_empty() { "several transports" } else { &part.transport };
            let center =
                if part.center.is_empty() { String::new() } else { format!(", star-center {}", part.center) };
            format!("{}: bridge {} over {over}{center}", part.pool, part.bridge)
        });
        let mut text = pairs(&[
            ("network", format!("{} (`{}` in Xen Orchestra, {})", self.name, self.label, self.uuid)),
            ("encapsulation", self.encapsulation.clone()),
            ("vni", self.vni.clone()),
            ("mtu", format!("{} bytes", self.mtu)),
            ("encrypted", if self.is_encrypted { "yes" } else { "no" }.to_owned()),
            ("preferred center", self.preferred_center.clone()),
            ("pools", parts.collect::<Vec<_>>().join("; ")),
            ("pool-center", self.pool_center.clone()),
        ]);
        let notes = self.notes.iter().map(|note| format!("note: {note}\n"));
        text.extend(notes);
        for host in &self.hosts {
            text.push_str(&format!("{}\n", host.host));
            match host.changes.is_empty() {
                true => text.push_str(&indent("nothing changes")),
                false => text.push_str(&indent(&host.changes.join("\n"))),
            }
        }
        text.extend(self.problems.iter().map(|problem| format!("can't be adopted: {problem}\n")));
        text
    }
}

impl View for AdoptionView {
    const KIND: &'static str = "Adoption";

    fn text(&self) -> String {
        let mut text = self.networks.iter().map(AdoptableView::text).collect::<Vec<_>>().join("\n");
        if self.networks.is_empty() {
            text.push_str("no networks of Xen Orchestra to adopt\n");
        }
        for sign in &self.signs {
            let SignView { pool, text: what, is_overridden } = sign;
            let remedy = if *is_overridden {
                "ignored: --plugin-is-off".to_owned()
            } else {
                format!(
                    "unload Xen Orchestra's plugin sdn-controller until the networks are adopted; if you know that it is off: --plugin-is-off {pool}"
                )
            };
            text.push_str(&format!("pool {pool}: the plugin looks active: {what}; {remedy}\n"));
        }
        text
    }
}
