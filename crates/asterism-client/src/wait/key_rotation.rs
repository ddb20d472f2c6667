//! Waits until hosts use their new IPsec keys, and reports the interruption. OVSDB does not show IKE
//! negotiation, so this watches the tunnels go down and come up again.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use asterism_api::{Class, Client, Failure, v1};
use tokio::time::{Instant, sleep};

/// Shorter than the detection time of BFD.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long all tunnels must stay up. The IPsec daemons react to new keys within seconds, but not all at
/// once.
const SETTLING_TIME: Duration = Duration::from_secs(10);

/// Waits until the tunnels of encrypted networks stay up. Returns a description of the longest interruption.
pub async fn until_rotated(client: &mut Client, show: impl FnMut(String)) -> Result<String, Failure> {
    let mut watch = Watch::default();
    watch.follow(client, show).await?;
    Ok(watch.interruption_text())
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Tunnel {
    network: String,
    from: String,
    to: String,
}

impl fmt::Display for Tunnel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {} to {} in {}", self.from, self.to, self.network)
    }
}

#[derive(Default)]
struct Watch {
    /// The tunnels that were up at the first poll, each with the time since which it is down.
    tunnels: BTreeMap<Tunnel, Option<Instant>>,
    /// When a tunnel last went down or came up; `None` before the first poll.
    changed_at: Option<Instant>,
    /// The longest completed interruption, and its tunnel.
    worst: Option<(Duration, Tunnel)>,
}

impl Watch {
    async fn follow(&mut self, client: &mut Client, mut show: impl FnMut(String)) -> Result<(), Failure> {
        let networks = client.call(v1::ListNetworksRequest::default()).await?.networks;
        // One network stands for all that share its tunnels.
        let mut shared = BTreeSet::new();
        let encrypted = networks.into_iter().filter(|network| {
            network.is_encrypted && network.sharing.as_ref().is_none_or(|it| shared.insert(it.tunnels_id))
        });
        let encrypted: BTreeSet<String> = encrypted.map(|network| network.name).collect();
        loop {
            match poll(client).await {
                Ok((mut topologies, hosts)) => {
                    topologies.retain(|topology| encrypted.contains(&topology.network));
                    self.observe(Instant::now(), &topologies);
                    if hosts.iter().any(has_more_to_do) {
                        self.changed_at = Some(Instant::now());
                    }
                }
                // An election may be running; retry at the next poll.
                Err(failure) if matches!(failure.class, Class::Unavailable | Class::OutcomeUnknown) => {}
                Err(failure) => return Err(failure),
            }
            if self.is_over(Instant::now()) {
                return Ok(());
            }
            show(self.progress_text());
            sleep(POLL_INTERVAL).await;
        }
    }

    fn observe(&mut self, now: Instant, topologies: &[v1::Topology]) {
        let states: BTreeMap<Tunnel, v1::LinkState> = topologies.iter().flat_map(tunnels).collect();
        let Some(changed_at) = &mut self.changed_at else {
            let up = states.into_iter().filter(|(_, state)| is_up(*state));
            self.tunnels = up.map(|(tunnel, _)| (tunnel, None)).collect();
            self.changed_at = Some(now);
            return;
        };
        // Tunnels may have been replaced since the last poll.
        self.tunnels.retain(|tunnel, _| states.contains_key(tunnel));
        for (tunnel, down_since) in &mut self.tunnels {
            let state = states[tunnel];
            if let Some(since) = down_since.take_if(|_| is_up(state)) {
                self.worst = self.worst.take().max(Some((now - since, tunnel.clone())));
            } else if down_since.is_none() && state == v1::LinkState::Down {
                *down_since = Some(now);
            } else {
                continue;
            }
            *changed_at = now;
        }
    }

    fn is_over(&self, now: Instant) -> bool {
        let Some(changed_at) = self.changed_at else { return false };
        let is_quiet = now - changed_at >= SETTLING_TIME || self.tunnels.is_empty();
        is_quiet && self.tunnels.values().all(Option::is_none)
    }

    fn progress_text(&self) -> String {
        let down = self.tunnels.values().flatten().count();
        format!("{down} of {} tunnels of encrypted networks are down", self.tunnels.len())
    }

    fn interruption_text(&self) -> String {
        match &self.worst {
            Some((time, tunnel)) => {
                format!("tunnels were down for up to {:.1} s; the longest was {tunnel}", time.as_secs_f64())
            }
            None => "no tunnel was seen down".to_owned(),
        }
    }
}

async fn poll(client: &mut Client) -> Result<(Vec<v1::Topology>, Vec<v1::Host>), Failure> {
    let topologies = client.call(v1::GetTopologyRequest::default()).await?.topologies;
    Ok((topologies, client.call(v1::ListHostsRequest::default()).await?.hosts))
}

/// Whether the host may still have keys to change.
fn has_more_to_do(host: &v1::Host) -> bool {
    let phase = host.status.as_ref().map_or(v1::LanePhase::Unspecified, v1::HostStatus::phase);
    matches!(phase, v1::LanePhase::Looking | v1::LanePhase::Writing)
}

fn tunnels(topology: &v1::Topology) -> impl Iterator<Item = (Tunnel, v1::LinkState)> {
    topology.links.iter().map(|link| {
        let network = topology.network.clone();
        let tunnel = Tunnel { network, from: link.from.clone(), to: link.to.clone() };
        (tunnel, link.state())
    })
}

/// A new leader briefly reports `Unknown`, which counts as neither up nor down.
fn is_up(state: v1::LinkState) -> bool {
    matches!(state, v1::LinkState::Up | v1::LinkState::Drained)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::fixture::three_pools;

    #[test]
    fn the_wait_ends_when_all_tunnels_stay_up() {
        let began = Instant::now();
        let mut watch = Watch::default();
        assert!(!watch.is_over(began));
        let mut topology = three_pools();
        // The tunnel between p2/c and p2/a is always down, and is not waited for.
        let steps = [
            (0, 0, v1::LinkState::Up),
            (1, 0, v1::LinkState::Down),
            (2, 1, v1::LinkState::Down),
            (3, 0, v1::LinkState::Up),
            (5, 1, v1::LinkState::Unknown),
            (9, 1, v1::LinkState::Up),
            (18, 0, v1::LinkState::Unknown),
        ];
        for (second, link, state) in steps {
            topology.links[link].state = state.into();
            let now = began + Duration::from_secs(second);
            watch.observe(now, std::slice::from_ref(&topology));
            assert!(!watch.is_over(now), "{second}");
        }
        assert!(watch.is_over(began + Duration::from_secs(19)));
        assert_eq!(
            watch.interruption_text(),
            "tunnels were down for up to 7.0 s; the longest was from p1/c to p1/a in blue"
        );
    }

    #[test]
    fn there_is_nothing_to_wait_for_without_tunnels() {
        let mut watch = Watch::default();
        watch.observe(Instant::now(), &[]);
        assert!(watch.is_over(Instant::now()));
        assert_eq!(watch.interruption_text(), "no tunnel was seen down");
    }
}
