//! Reasons why an expected change did not happen, and what a move waits for.

use std::fmt;

use asterism_model::{HostId, NetworkId, NetworkState, PoolId, Shape, Vni};

/// Why an expected change did not happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Finding {
    /// No host of the pool can be star-center, so its VMs are disconnected from other hosts.
    NoAbleHost { network: NetworkId, pool: PoolId, hosts: Vec<(HostId, String)> },
    /// The center is dead, disabled or doubtful, and stays.
    CenterKept { network: NetworkId, pool: PoolId, host: HostId, why: String },
    /// The network should have a standby, but only the center is available.
    NoStandby { network: NetworkId, pool: PoolId },
    /// The preferred host is not the center.
    PreferredPassedOver { network: NetworkId, pool: PoolId, host: HostId, why: String },
    /// The preferred pool is not the pool-center.
    PreferredPoolPassedOver { network: NetworkId, pool: PoolId, why: String },
    /// A planned move (make before break) is in progress and waits.
    Waiting { network: NetworkId, motion: Motion, wait: Wait },
    /// All VNIs are in use.
    NoVni { network: NetworkId },
}

/// The planned change that a [`Finding::Waiting`] is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Motion {
    /// A pool gets another star-center.
    Center { pool: PoolId, to: HostId },
    /// A pool's standby is replaced. `to` is `None` if the pool keeps no standby, and equals `from` while a
    /// former center gets its downlinks back as standby.
    Standby { pool: PoolId, from: HostId, to: Option<HostId> },
    /// The network gets another pool-center.
    PoolCenter { to: PoolId },
    /// A conversion, until traffic uses the new shape.
    Shape { to: Shape },
    /// The end of a conversion: the tunnels return from the temporary VNI to the network's own.
    Vni { to: Vni },
    /// The tunnels get or lose the directed keys of a gateway.
    Keys,
}

/// What a move waits for. A move is never forced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wait {
    /// The tunnels between `host` and `peers` must be up at both ends.
    Tunnels { host: HostId, peers: Vec<HostId> },
    /// `peers` need a working uplink that does not lead to `host`.
    OtherWay { host: HostId, peers: Vec<HostId> },
    /// `peers` must stop sending through `host`, which is drained.
    Leaving { host: HostId, peers: Vec<HostId> },
    /// The next step must be written to `host`, which does not answer.
    Answer { host: HostId },
    /// `host` should take over a role, but may not be elected at present.
    Able { host: HostId, why: String },
    /// Test packets must show whether the paths of `host`, the successor, work.
    TestPackets { host: HostId },
    /// The previous step must take effect. `hosts` have not applied it yet; if there are none, only the
    /// settling time must pass, in which switches correct their learned addresses.
    Settling { hosts: Vec<HostId> },
    /// Another host of the network is being drained. Only one at a time, so that a host and one below it
    /// never change uplinks together.
    OtherDrain,
}

impl Finding {
    pub fn network(&self) -> NetworkId {
        match self {
            Self::NoAbleHost { network, .. }
            | Self::CenterKept { network, .. }
            | Self::NoStandby { network, .. }
            | Self::PreferredPassedOver { network, .. }
            | Self::PreferredPoolPassedOver { network, .. }
            | Self::Waiting { network, .. }
            | Self::NoVni { network } => *network,
        }
    }

    /// Whether a conversion is in progress. A dead host that has missed it may be away for days, so waiting
    /// for this host does not count.
    pub fn delays_conversion(&self) -> bool {
        matches!(
            self,
            Self::Waiting { motion: Motion::Shape { .. }, .. }
                | Self::Waiting { motion: Motion::Vni { .. }, wait: Wait::Settling { .. }, .. }
        )
    }

    /// Whether the next picture of any host may end the wait.
    pub fn waits_for_links(&self) -> bool {
        match self {
            Self::Waiting { wait, .. } => match wait {
                Wait::Tunnels { .. }
                | Wait::OtherWay { .. }
                | Wait::Leaving { .. }
                | Wait::TestPackets { .. }
                | Wait::Settling { .. } => true,
                // The plan that ends the other move continues with this one.
                Wait::Answer { .. } | Wait::Able { .. } | Wait::OtherDrain => false,
            },
            Self::NoAbleHost { .. }
            | Self::CenterKept { .. }
            | Self::NoStandby { .. }
            | Self::PreferredPassedOver { .. }
            | Self::PreferredPoolPassedOver { .. }
            | Self::NoVni { .. } => false,
        }
    }

    /// The finding as text, with names as operators write them.
    pub fn describe<'a>(&'a self, state: &'a NetworkState) -> impl fmt::Display + 'a {
        FindingText { finding: self, state }
    }
}

struct FindingText<'a> {
    finding: &'a Finding,
    state: &'a NetworkState,
}

impl fmt::Display for FindingText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.finding {
            Finding::NoAbleHost { pool, hosts, .. } => {
                write!(f, "pool {} has no host that can be star-center", self.state.pool_label(*pool))?;
                for (host, why) in hosts {
                    write!(f, "; {}: {why}", self.state.host_label(*host))?;
                }
                Ok(())
            }
            Finding::CenterKept { pool, host, why, .. } => write!(
                f,
                "pool {} keeps its star-center {}, which is {why}",
                self.state.pool_label(*pool),
                self.state.host_label(*host)
            ),
            Finding::NoStandby { pool, .. } => write!(
                f,
                "pool {} has no standby: only its star-center is available",
                self.state.pool_label(*pool)
            ),
            Finding::PreferredPassedOver { host, why, .. } => {
                write!(f, "preferred star-center {} is not used: {why}", self.state.host_label(*host))
            }
            Finding::PreferredPoolPassedOver { pool, why, .. } => {
                write!(f, "preferred pool-center {} is not used: {why}", self.state.pool_label(*pool))
            }
            Finding::Waiting { motion, wait, .. } => {
                write!(f, "{} waits: {}", self.motion(motion), self.wait(wait))
            }
            Finding::NoVni { .. } => f.write_str("all VNIs are in use; delete a network"),
        }
    }
}

impl FindingText<'_> {
    fn motion(&self, motion: &Motion) -> String {
        let host = |host: HostId| self.state.host_label(host);
        let pool = |pool: PoolId| self.state.pool_label(pool);
        match *motion {
            Motion::Center { pool: of, to } => {
                format!("the move of pool {}'s star-center to {}", pool(of), host(to))
            }
            Motion::Standby { pool: of, from, to } if to == Some(from) => {
                format!("the return of {} as pool {}'s standby", host(from), pool(of))
            }
            Motion::Standby { pool: of, from, to: Some(to) } => {
                format!("pool {}'s change of standby from {} to {}", pool(of), host(from), host(to))
            }
            Motion::Standby { pool: of, from, to: None } => {
                format!("the release of {} as pool {}'s standby", host(from), pool(of))
            }
            Motion::Keys => "the change of the tunnels' keys for the gateway".into(),
            Motion::Shape { to } => format!("the conversion to {to}"),
            Motion::Vni { to } => format!("the return to VNI {to} after a conversion"),
            Motion::PoolCenter { to } => format!("the move of the pool-center to {}", pool(to)),
        }
    }

    fn wait(&self, wait: &Wait) -> String {
        let host = |host: HostId| self.state.host_label(host);
        match wait {
            Wait::Tunnels { host: of, peers } => {
                format!("for the tunnels between {} and {} to come up", host(*of), self.list(peers))
            }
            Wait::OtherWay { host: over, peers } => {
                format!("until a path that avoids {} exists from {}", host(*over), self.list(peers))
            }
            Wait::Leaving { host: over, peers } => {
                format!("until nothing arrives over {} from {}", host(*over), self.list(peers))
            }
            Wait::Answer { host: silent } => format!("until {} answers", host(*silent)),
            Wait::TestPackets { host: new } => format!("for test packets on the paths of {}", host(*new)),
            Wait::Able { host: unable, why } => format!("{} is {why}", host(*unable)),
            Wait::Settling { hosts } if hosts.is_empty() => {
                "a moment for the previous step; no action is needed".into()
            }
            Wait::Settling { hosts } => {
                format!("until the last change is applied on {}", self.list(hosts))
            }
            Wait::OtherDrain => "until another host of the network is drained of traffic".into(),
        }
    }

    /// The names of the first hosts, and the number of the others.
    fn list(&self, hosts: &[HostId]) -> String {
        /// About as many names as fit on one line.
        const MAX_NAMED_HOSTS: usize = 5;
        let shown: Vec<String> =
            hosts.iter().take(MAX_NAMED_HOSTS).map(|host| self.state.host_label(*host)).collect();
        match hosts.len().saturating_sub(MAX_NAMED_HOSTS) {
            0 => shown.join(", "),
            more => format!("{} and {more} more", shown.join(", ")),
        }
    }
}
