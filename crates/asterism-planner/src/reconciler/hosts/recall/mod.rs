//! Keeps the last state that a host's switch reported while its restarted database server has not received it
//! again.
//!
//! The state of tunnels is not stored on disk (schema: `ephemeral`). When only `ovsdb-server` restarts, a
//! host has no such state until its switch has reconnected and written it. The tunnels keep working
//! meanwhile; if one fails, its other end reports it.

use std::sync::Arc;

use asterism_model::{
    BfdState, CompactString, ObservedHost, ObservedInterface, ObservedPort,
    target::{is_carrier_network, tunnel_peer},
};

use crate::{Tick, timing};

/// The memory for one host.
#[derive(Debug, Default)]
pub struct Recall {
    /// Set while the picture contains state from an earlier one.
    silence: Option<Silence>,
}

#[derive(Debug)]
struct Silence {
    until: Tick,
    /// The original last picture.
    picture: Arc<ObservedHost>,
}

impl Recall {
    /// Adds the tunnel states of the previous picture if the new one has none.
    pub fn complete(
        &mut self,
        picture: Arc<ObservedHost>,
        before: Option<&ObservedHost>,
        now: Tick,
    ) -> Arc<ObservedHost> {
        let until = self.silence.take().map_or(now + timing::LAST_STATE, |silence| silence.until);
        if now >= until || !reports_nothing(&picture) {
            return picture;
        }
        match before.and_then(|before| completed(&picture, before)) {
            Some(completed) => {
                self.silence = Some(Silence { until, picture });
                Arc::new(completed)
            }
            None => picture,
        }
    }

    /// The session is lost: the next one starts with its own picture.
    pub fn end(&mut self) {
        self.silence = None;
    }

    /// The original picture, if the switch had enough time to report.
    pub fn overdue(&self, now: Tick) -> Option<Arc<ObservedHost>> {
        self.silence.as_ref().filter(|silence| silence.until <= now).map(|silence| silence.picture.clone())
    }

    pub fn deadline(&self) -> Option<(Tick, &'static str)> {
        Some((self.silence.as_ref()?.until, "report of a switch whose database server has restarted"))
    }
}

/// A switch reports the state of all of its tunnels or of none. A single tunnel without a state really has
/// none.
fn reports_nothing(picture: &ObservedHost) -> bool {
    let mut ports = picture.bridges.values().flat_map(|bridge| bridge.ports.values());
    ports.all(|port| {
        let Some(network) = port.network.filter(|network| !is_carrier_network(*network)) else { return true };
        let is_silent = |it: &ObservedInterface| it.bfd_state == BfdState::Unreported;
        port.interfaces.values().all(|it| is_silent(it) || tunnel_peer(network, &it.name).is_none())
    })
}

/// `None` if the previous picture had no more information.
fn completed(picture: &ObservedHost, before: &ObservedHost) -> Option<ObservedHost> {
    if reports_nothing(before) {
        return None;
    }
    let mut completed = picture.clone();
    for (uuid, bridge) in &mut completed.bridges {
        let Some(known) = before.bridges.get(uuid) else { continue };
        for (uuid, port) in &mut bridge.ports {
            if let Some(known) = known.ports.get(uuid) {
                complete_port(port, known);
            }
        }
    }
    (!reports_nothing(&completed)).then_some(completed)
}

fn complete_port(port: &mut ObservedPort, known: &ObservedPort) {
    for (uuid, interface) in port.interfaces.iter_mut() {
        let earlier = known.interfaces.get(uuid).map(|earlier| earlier.bfd_state);
        interface.bfd_state = earlier.unwrap_or(interface.bfd_state);
    }
    // The member that a bond uses is identified by an address that is also missing.
    let is_member =
        |name: &CompactString| port.interfaces.values().any(|it: &ObservedInterface| it.name == name);
    if port.active.is_none() {
        port.active =
            known.active.clone().filter(|name| is_member(name) || known.uses_patch() && port.patch.is_some());
    }
}

#[cfg(test)]
mod tests;
