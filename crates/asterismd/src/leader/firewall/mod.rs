//! The leader's side of firewalls and subnets: bridges call it, and get their flows (ADR 56) and the answers
//! to DHCP (ADR 64).
//!
//! The leader's loop calls `Firewalls::update` with each view. That only compares and gives orders. TLS,
//! compiling and writing run on another thread, and delay no failover.

mod addresses;
mod answers;
mod bridge;
mod findings;
mod forged;
mod guests;
mod problems;
mod session;
mod view;

use std::{
    collections::BTreeMap,
    mem::take,
    sync::{Arc, OnceLock},
};

use asterism_dhcp::Server;
use asterism_model::{HostId, Mode, NetworkId, NetworkState};
use tokio::{runtime::Handle, sync::Notify};
use tracing::{info_span, warn};

pub use guests::Guests;
pub use problems::{CLIENT_ONLY, old_labels, problems};
pub use view::{FirewallView, Lack};

use crate::{
    base::{clock::Clock, counters::Counters},
    config::FirewallConfig,
    leader::{
        LeadingView,
        openflow::{Bridges, Switchboard},
    },
};
use bridge::{Bridge, Restraint};
use session::Rules;

/// The firewalls of one leadership. Dropping this closes their connections; the flows stay.
pub struct Firewalls {
    config: FirewallConfig,
    thread: Handle,
    clock: Clock,
    counters: Counters,
    news: Arc<Notify>,
    rules: BTreeMap<NetworkId, Arc<Rules>>,
    /// Whether this leadership has seen a state.
    has_followed: bool,
    bridges: BTreeMap<(NetworkId, HostId), Bridge>,
}

impl Firewalls {
    pub fn new(config: FirewallConfig, thread: Handle, clock: Clock, counters: Counters) -> Self {
        let (news, rules, bridges) = Default::default();
        Self { config, thread, clock, counters, news, rules, has_followed: false, bridges }
    }

    /// Waits until an update would show something new. Cancel safe.
    pub async fn news(&self) {
        self.news.notified().await;
    }

    /// Runs after [`Self::follow`] with the same state, which is not older than `leading`.
    pub(super) fn update(
        &mut self,
        state: &NetworkState,
        leading: &LeadingView,
        calls: &Switchboard,
    ) -> FirewallView {
        let may_be_behind = leading.suspects_loss || !leading.lost_changes.is_empty();
        let restraint =
            Restraint { is_held: may_be_behind || state.settings().mode == Mode::ReadOnly, may_be_behind };
        let exchanges = self.rules.iter().map(|(id, rules)| (*id, rules.exchanges.clone())).collect();
        let mut view =
            FirewallView { is_client_only: calls.is_client_only(), bridges: BTreeMap::new(), exchanges };
        for (&(network, host), bridge) in &mut self.bridges {
            let Some(rules) = self.rules.get(&network) else { continue };
            if bridge.take_edit(rules, self.clock.tick()) {
                let (network, host) = (state.network_label(network), state.host_label(host));
                warn!(network, host, "other software has changed the flows of a firewall");
                self.counters.firewall_edits.inc();
            }
            let lack =
                match (bridge.steer(network, rules, leading.lane(host), restraint), calls.why_deaf(host)) {
                    (Some(Lack::Rows | Lack::NoCall { .. }), Some(why)) => Some(Lack::NoPort(why.clone())),
                    (Some(Lack::NoCall { target, failure }), None) => {
                        let failure = calls.failure(host).or(failure);
                        Some(Lack::NoCall { target, failure })
                    }
                    (lack, _) => lack,
                };
            view.bridges.entry(network).or_default().insert(host, bridge.view(lack, self.clock.tick()));
        }
        view
    }

    /// Keeps one session for each host of each network with a firewall or a subnet.
    pub(super) fn follow(&mut self, state: &NetworkState) -> Bridges {
        let _for_tasks = self.thread.enter();
        let (mut rules, mut bridges) = (take(&mut self.rules), take(&mut self.bridges));
        for network in state.networks().values() {
            let Some(firewall) = network.member_record().filter(|_| network.has_flows()) else { continue };
            let dhcp = Server::of(network);
            let current = match rules.remove(&network.id) {
                Some(old) if old.firewall == *firewall && old.dhcp == dhcp => old,
                old => {
                    let exchanges = old.as_ref().map(|it| it.exchanges.clone()).unwrap_or_default();
                    if let Some(new) = &dhcp {
                        let old = old.as_ref().and_then(|it| it.dhcp.as_ref());
                        exchanges.lock().follow(old, new, self.clock.wall());
                    }
                    Arc::new(Rules { firewall: firewall.clone(), dhcp, exchanges, policy: OnceLock::new() })
                }
            };
            self.rules.insert(network.id, current);
            for key in state.participants_of(network).map(|host| (network.id, host.id)) {
                // A session ends only by a panic.
                let bridge = bridges.remove(&key).filter(|it| !it.calls.is_closed()).unwrap_or_else(|| {
                    let span =
                        info_span!("firewall", network = %network.name, host = state.host_label(key.1));
                    Bridge::start(
                        Arc::clone(&self.news),
                        self.config.connection_limit,
                        self.clock.clone(),
                        self.rules.get(&network.id).filter(|_| !self.has_followed).cloned(),
                        span,
                    )
                });
                self.bridges.insert(key, bridge);
            }
        }
        self.has_followed = true;
        self.bridges.iter().map(|(key, it)| (*key, it.calls.clone())).collect()
    }
}
