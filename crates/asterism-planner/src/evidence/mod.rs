//! What the leader knows about the health of hosts, as input for [`judge`](crate::judge::judge).
//!
//! There are four sources: the leader's OVSDB session to the host, the BFD state that other hosts report, the
//! report of an XCP-ng pool, and whether the leader itself is cut off. The reconciler's lanes fill it in from
//! complete pictures. It is neither replicated nor stored.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use asterism_model::{BfdState, HostId, NetworkId, Vni};
use serde::{Deserialize, Serialize};

use crate::{Picture, Tick, scope::Scope};

mod view;

pub(crate) use view::View;

/// The leader's view of all hosts at one moment. Each new leader starts with an empty one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Evidence {
    pub hosts: BTreeMap<HostId, HostEvidence>,
    /// The last pictures of the hosts that answer.
    pub pictures: BTreeMap<HostId, Arc<Picture>>,
    /// Hosts that answer and do not match their target yet, with the networks concerned.
    pub unsettled: BTreeMap<HostId, Scope>,
    /// When the choices of a network last changed during this leadership.
    pub changed_at: BTreeMap<NetworkId, Tick>,
}

impl Evidence {
    pub fn answers(&self, host: HostId) -> bool {
        self.hosts.get(&host).is_some_and(HostEvidence::answers)
    }

    /// The state that a host reports for its end of the tunnel to `peer`. `None` if it does not answer, or
    /// has no such tunnel.
    pub fn link(&self, network: NetworkId, host: HostId, peer: HostId) -> Option<BfdState> {
        self.view(network, host)?.link(peer)
    }

    /// Whether a host reports that its bond sends over the tunnel to `peer`.
    pub fn sends_by(&self, network: NetworkId, host: HostId, peer: HostId) -> bool {
        self.view(network, host).is_some_and(|view| view.sends_by(peer))
    }

    /// Whether a host that answers has a bond in the network that is not open, but could be.
    pub fn is_closed(&self, network: NetworkId, host: HostId) -> bool {
        self.view(network, host).is_some_and(View::is_closed)
    }

    /// Whether a host reports that its switch has no tunnel of the network with another key.
    pub fn uses_only(&self, network: NetworkId, host: HostId, keys: &[Vni]) -> bool {
        self.view(network, host).is_some_and(|view| !view.picture.lags && view.has_only(keys))
    }

    pub(crate) fn view(&self, network: NetworkId, host: HostId) -> Option<View<'_>> {
        self.pictures.get(&host).map(|picture| View { picture, network })
    }

    /// Since when two hosts have had no tunnel that is up. One report is enough, since BFD is up at both ends
    /// or at none.
    pub fn lost_since(&self, one: HostId, other: HostId) -> Option<Tick> {
        let lost = |path: Path| match path {
            Path::Down { since } => Some(since),
            Path::Up { .. } | Path::Pending { .. } => None,
        };
        self.paths_between(one, other).filter_map(lost).max()
    }

    /// Whether a tunnel between the two hosts is up, as far as they report.
    pub fn is_joined(&self, one: HostId, other: HostId) -> bool {
        self.lost_since(one, other).is_none()
            && self.paths_between(one, other).any(|path| matches!(path, Path::Up { .. }))
    }

    fn paths_between(&self, one: HostId, other: HostId) -> impl Iterator<Item = Path> {
        let end = |near: HostId, far: HostId| {
            let near = self.hosts.get(&near).filter(|near| near.answers())?;
            near.paths.get(&far).copied()
        };
        [end(one, other), end(other, one)].into_iter().flatten()
    }
}

/// The leader's view of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostEvidence {
    pub session: SessionEvidence,
    /// The BFD state of the tunnels to each peer. Used only while the session is up.
    pub paths: BTreeMap<HostId, Path>,
    /// When the carriers of this host last changed. Its IPsec daemon then has to negotiate with its peers.
    /// Until it has, tunnels that are down say nothing about the host.
    pub agreeing_since: Option<Tick>,
    /// Whether its pool reports it as down: shut down, or dead for ten minutes. A host that the pool calls
    /// live may be dead.
    pub is_down_in_pool: bool,
    pub flaps: FlapDamping,
    /// Why the host was judged dead, if it has shown no sign of life since. The election that follows removes
    /// the tunnels whose state proved the death, and an OVSDB session outlives its host by seconds.
    pub given_up: Option<String>,
    /// Why the leader must not change the host although it answers.
    pub blocked: Option<String>,
    /// Networks whose bridge the host can't have, and why: a row of the operator's prevents it.
    pub blocked_networks: BTreeMap<NetworkId, String>,
}

impl HostEvidence {
    pub fn new(session: SessionEvidence) -> Self {
        Self {
            session,
            paths: BTreeMap::new(),
            agreeing_since: None,
            flaps: FlapDamping::default(),
            is_down_in_pool: false,
            given_up: None,
            blocked: None,
            blocked_networks: BTreeMap::new(),
        }
    }

    /// Whether there is a session to the host.
    pub fn answers(&self) -> bool {
        match self.session {
            SessionEvidence::Up { .. } => true,
            SessionEvidence::Awaited { .. } | SessionEvidence::Down { .. } => false,
        }
    }

    /// When the state of its tunnels counts against a host that answers. The arguments are the time since
    /// when they are down, and when the carriers at the other ends last changed: an IPsec daemon that gets a
    /// new peer may restart with all of them.
    pub fn lost_from(
        &self,
        down_since: Tick,
        peers_agreeing: Option<Tick>,
        timeouts: &HealthTimeouts,
    ) -> Tick {
        let agreed = self.agreeing_since.max(peers_agreeing).map(|since| since + timeouts.agreement);
        (down_since + self.flaps.extend_timeout(timeouts.fabric, down_since)).max(agreed.unwrap_or_default())
    }
}

/// How often a host lost its roles although it answered: it was judged dead and its tunnels came back by
/// themselves, or it had no path to the root. For such a host, for example one with too little CPU time, the
/// timeout grows each time. An election does not help it and interrupts others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FlapDamping {
    count: u32,
    last: Tick,
}

impl FlapDamping {
    /// After this time without a loss, the counter starts again.
    const MEMORY: Duration = Duration::from_secs(600);
    /// The highest count.
    const MOST: u32 = 5;

    /// Counts a loss that began at this time. The loss counts once, even if the host loses its roles one
    /// after the other.
    pub fn add(&mut self, began: Tick, now: Tick) {
        if self.count == 0 || began > self.last {
            *self = Self { count: self.remembered(now).saturating_add(1), last: now };
        }
    }

    fn remembered(&self, at: Tick) -> u32 {
        if at < self.last + Self::MEMORY { self.count } else { 0 }
    }

    /// Doubles the timeout for each earlier flap.
    pub(crate) fn extend_timeout(&self, grace: Duration, at: Tick) -> Duration {
        grace.saturating_mul(1 << self.remembered(at).min(Self::MOST))
    }
}

/// The OVSDB session to a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionEvidence {
    Up {
        since: Tick,
    },
    /// There has been none since this leadership began or the host was added. The host may still be waiting
    /// for its turn.
    Awaited {
        since: Tick,
        why: String,
    },
    /// There was one, and it was lost.
    Down {
        since: Tick,
        why: String,
    },
}

/// All tunnels from one host to another, as one of the two reports them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Path {
    /// BFD has been up on at least one tunnel since then.
    Up { since: Tick },
    /// BFD was up, and is now down on all tunnels.
    Down { since: Tick },
    /// BFD has not been up since the first tunnel was created. The other end may not exist yet, or the path
    /// does not work.
    Pending { since: Tick },
}

/// How long a condition must last before it counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTimeouts {
    /// The session and all tunnels are down. A restarted switch is back within this time.
    pub death: Duration,
    /// All tunnels are down, and there was no session yet. A new leader needs this time to reach every host.
    pub contact: Duration,
    /// The session is up, but all tunnels are down. Longer, since the host itself is alive. Each of its
    /// [`FlapDamping`] doubles it.
    pub fabric: Duration,
    /// As before, after its IPsec daemon got new settings. Longer than the time after which a connection is
    /// re-created.
    pub agreement: Duration,
    /// No session, and no peer reports on the host. Longer than re-establishing a session takes.
    pub silence: Duration,
    /// Both ends answer and have the port, but BFD has never been up. Longer than any switch needs to start.
    pub come_up: Duration,
    /// The time between a change of a network's choices and the next planned change. A switch may learn an
    /// address on the wrong port while a change is in progress. It corrects this within the interval of its
    /// revalidators, 500 ms (schema: `Open_vSwitch.other_config:max-revalidator`).
    pub settle: Duration,
    /// How long a preferred center must be available before it replaces a working one.
    pub fail_back: Duration,
}

impl Default for HealthTimeouts {
    fn default() -> Self {
        Self {
            death: Duration::from_millis(500),
            contact: Duration::from_secs(3),
            fabric: Duration::from_secs(1),
            agreement: Duration::from_secs(120),
            silence: Duration::from_secs(10),
            come_up: Duration::from_secs(10),
            settle: Duration::from_millis(700),
            fail_back: Duration::from_secs(10),
        }
    }
}
