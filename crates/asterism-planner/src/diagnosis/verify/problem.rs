//! The result of a verification.

use std::{sync::Arc, time::Duration};

use asterism_model::{
    HostId, NetworkId, PoolId,
    problem::{Harm, Kind},
};

/// The problems that [`verify`](super::verify()) has found, and how much it has checked.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verification {
    /// Worst first.
    pub problems: Vec<Problem>,
    /// The number of checked networks.
    pub networks: usize,
    /// The number of hosts in the checked networks.
    pub hosts: usize,
    /// The number of pairs of hosts with a tunnel in a network. Shared tunnels count once.
    pub links: usize,
    /// The number of paths under these links that have a result of test packets.
    pub measured_paths: usize,
    /// The age of the oldest result of test packets.
    pub oldest_measurement: Option<Duration>,
}

impl Verification {
    pub fn count(&self, severity: Severity) -> usize {
        self.problems.iter().filter(|problem| problem.severity == severity).count()
    }

    /// Whether there is nothing worse than a note.
    pub fn is_well(&self) -> bool {
        self.problems.iter().all(|problem| problem.severity == Severity::Note)
    }
}

/// One thing that is wrong or worth a note. Problems are ordered by their fields, so the worst comes first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// The word that `verify` prints. No check chooses it; it follows from `harm` and `kind`.
    pub severity: Severity,
    /// `None` if the problem concerns the whole host.
    pub network: Option<NetworkId>,
    /// The other checked networks that have this problem, since they share tunnels with `network`.
    /// Without `network`: the only networks that a problem of `pools` affects.
    pub shared_with: Arc<[NetworkId]>,
    /// `None` if the problem concerns a whole pool or network.
    pub host: Option<HostId>,
    /// The other end of a link.
    pub peer: Option<HostId>,
    pub kind: Kind,
    /// `None` unless the problem concerns a whole pool.
    pub pool: Option<PoolId>,
    /// One sentence for the operator.
    pub text: String,
    /// What to do, if the kind alone does not say it; else empty.
    pub remedy: String,
    /// The VM ports on `host` that the problem is limited to; empty if it concerns all.
    pub ports: Vec<String>,
    /// The unreachable pool, or the two pools of a link, that this problem is about or follows from.
    pub pools: Vec<PoolId>,
    /// Whether the problem is limited to `host`'s own VMs, and spares the frames that `host` forwards between
    /// shared tunnels.
    pub is_local: bool,
    /// What the problem would do to the VMs that depend on the faulty part. [`crate::harm`] checks whether
    /// there are any.
    pub harm: Harm,
}

impl Problem {
    /// Limits the problem to some VM ports of its host. The network then still works for all others.
    pub fn limit_to(&mut self, ports: impl IntoIterator<Item = String>) {
        self.ports.extend(ports);
        self.severity = self.severity.max(Severity::Degraded);
    }

    /// The networks that have the problem; none if it concerns a whole host. A trunk is never among them.
    pub fn networks(&self) -> impl Iterator<Item = NetworkId> {
        self.network.into_iter().chain(self.shared_with.iter().copied())
    }
}

/// The released words of `verify` for the condition of the faulty part, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Frames are lost, or it is unknown whether they arrive.
    Broken,
    /// The network works, but not as it should. Redundancy is missing, rows can't be corrected, or some
    /// traffic is lost, as on a sick host or a blocked port. [`Problem::harm`] tells a risk from a loss.
    Degraded,
    /// Frames may not arrive yet. Soon this is resolved, or becomes degraded or broken.
    ComingUp,
    /// For information: the verification passes. VMs may still be harmed, as on a host that is left out of a
    /// network.
    Note,
}

impl Severity {
    fn of(harm: Harm, kind: Kind, is_on_host: bool) -> Self {
        match (harm, kind) {
            // Operators may leave a host out on purpose. `assess` looks whether it has VMs.
            (Harm::None, _) | (_, Kind::LeftOut) => Self::Note,
            // Frames pass while the leader takes these steps.
            (Harm::Pending, Kind::Moving | Kind::Detour | Kind::Changing | Kind::NotMeasured) => Self::Note,
            (Harm::Pending, _) => Self::ComingUp,
            // The leader has relaxed BFD on purpose.
            (Harm::Risk, Kind::SlowedBfd | Kind::LossyLink) => Self::Note,
            (Harm::Risk, _) => Self::Degraded,
            // Only a part of the traffic is lost.
            (_, Kind::Flapping) => Self::Degraded,
            (_, Kind::NotEncrypting) if is_on_host => Self::Degraded,
            _ if kind.is_measured() => Self::Degraded,
            (Harm::Loss | Harm::Standstill, _) => Self::Broken,
        }
    }
}

/// Where a problem is: any combination of a network, a pool, a host and the other end of its link. The
/// default is the whole cluster.
#[derive(Clone, Copy, Default)]
pub struct Place {
    pub network: Option<NetworkId>,
    pub pool: Option<PoolId>,
    pub host: Option<HostId>,
    pub peer: Option<HostId>,
}

impl Place {
    /// A problem at this place. `harm` is what VMs there would suffer, whether or not there are any.
    pub fn problem(self, harm: Harm, kind: Kind, text: String, remedy: String) -> Problem {
        let Self { network, pool, host, peer } = self;
        Problem {
            severity: Severity::of(harm, kind, host.is_some()),
            network,
            host,
            peer,
            kind,
            pool,
            text,
            remedy,
            ports: Vec::new(),
            pools: Vec::new(),
            shared_with: Arc::default(),
            is_local: false,
            harm,
        }
    }

    pub fn host(host: HostId) -> Self {
        Self { network: None, pool: None, host: Some(host), peer: None }
    }

    pub fn network(network: NetworkId) -> Self {
        Self { network: Some(network), pool: None, host: None, peer: None }
    }

    pub fn in_network(self, network: NetworkId) -> Self {
        Self { network: Some(network), ..self }
    }

    pub fn in_pool(self, pool: PoolId) -> Self {
        Self { pool: Some(pool), ..self }
    }

    pub fn at(self, host: HostId) -> Self {
        Self { host: Some(host), ..self }
    }
}
