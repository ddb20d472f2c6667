//! The tunnel ports that one host may have at this moment, as input for the ledger of [`crate::loop_guard`].

use asterism_model::{HostTarget, TargetBridge};

use crate::{
    base::scope::Scope,
    layout::loop_guard::{Certainty, Layout, Layouts},
};

/// All tunnel ports that a host may hold: the ports in its last picture, earlier ports that its switch may
/// still use, and the ports that were sent since.
#[derive(Debug, Default)]
pub struct HeldPorts {
    /// The ports in the picture.
    shown: Layouts,
    /// Ports in earlier pictures, as long as the switch may still use them.
    past: Vec<Layouts>,
    /// Ports that were sent, and neither appeared nor were refused yet.
    sent: Layouts,
    /// Whether the switch has yet to apply the rows of the picture.
    lags: bool,
    /// `None` unless the picture was taken behind our fence, so that no other leader can have written since.
    certainty: Option<Certainty>,
    /// The networks in which an expected outcome arrived since the last call of `take_news`; `None` if
    /// nothing changed.
    news: Option<Scope>,
}

impl HeldPorts {
    /// Records the ports of a new picture. `lags`: the switch may still use the previous ports.
    pub fn show(&mut self, layouts: Layouts, lags: bool) {
        let mut before = std::mem::replace(&mut self.shown, layouts);
        if lags {
            before.retain(|network, layout| self.shown.get(network) != Some(layout));
            if !before.is_empty() && !self.past.contains(&before) {
                self.past.push(before);
            }
        } else {
            self.past.clear();
            self.certainty = self.certainty.and(Some(Certainty::Switch));
        }
        self.lags = lags;
        self.news.get_or_insert_with(Scope::none);
    }

    /// Records that the host may have any ports: it was emptied or restored, or belongs to another leader.
    pub fn mark_unknown(&mut self) {
        if self.certainty.take().is_some() {
            self.news.get_or_insert_with(Scope::none);
        }
    }

    /// Records that the picture is complete, since no write is in progress.
    pub fn mark_known(&mut self) {
        if self.certainty.is_none() || !self.sent.is_empty() {
            self.certainty.get_or_insert(if self.lags { Certainty::Rows } else { Certainty::Switch });
            self.take_back();
        }
    }

    /// Whether the host is claimed, and its switch has not caught up since.
    pub fn lags_since_claim(&self) -> bool {
        self.certainty == Some(Certainty::Rows)
    }

    /// Records the ports that a transaction in flight creates.
    pub fn send(&mut self, layouts: Layouts) {
        self.sent.extend(layouts);
    }

    /// Forgets the sent ports. They are in the picture by now, or will never exist.
    pub fn take_back(&mut self) {
        let answered = Scope::Networks(std::mem::take(&mut self.sent).into_keys().collect());
        self.news.get_or_insert_with(Scope::none).extend(answered);
    }

    /// The sent ports, which may or may not exist.
    pub fn sent(&self) -> &Layouts {
        &self.sent
    }

    /// Whether [`HeldPorts::layouts`] may have changed since the last call, with the networks in which an
    /// expected outcome arrived.
    pub fn take_news(&mut self) -> Option<Scope> {
        self.news.take()
    }

    /// The ports in the picture, those that may still be in use, and those that were sent. `None`: anything
    /// is possible.
    pub fn layouts(&self) -> Option<(Certainty, impl Iterator<Item = &Layouts>)> {
        Some((self.certainty?, [&self.shown, &self.sent].into_iter().chain(&self.past)))
    }
}

/// The tunnels in each port of a target.
pub fn layouts(target: &HostTarget) -> Layouts {
    target.bridges.values().map(|bridge| (bridge.network, layout(bridge))).collect()
}

/// The tunnels in each port of one bridge of a target.
pub fn layout(bridge: &TargetBridge) -> Layout {
    let ports = bridge.ports.values();
    Layout::of_ports(
        ports.map(|port| (port.role.is_protected(), port.tunnels.iter().map(|tunnel| tunnel.peer))),
    )
}
