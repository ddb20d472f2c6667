//! The result of a verification.

use std::{sync::Arc, time::Duration};

use asterism_model::{
    HostId, NetworkId, PoolId,
    problem::{Harm, Kind},
};

/// The findings, worst first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verification {
    pub problems: Vec<Problem>,
    pub networks: usize,
    /// The number of hosts in the checked networks.
    pub hosts: usize,
    /// The number of pairs of hosts with a tunnel in a network. Shared tunnels count once.
    pub links: usize,
    /// The paths of these links that have a result of test packets, and the age of the oldest.
    pub measured_paths: usize,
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

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    pub severity: Severity,
    /// `None` if it concerns the whole host.
    pub network: Option<NetworkId>,
    /// The other checked networks that have this problem, since they share tunnels with `network`.
    pub shared_with: Arc<[NetworkId]>,
    /// `None` if it concerns a whole pool or network.
    pub host: Option<HostId>,
    /// The other end of a link.
    pub peer: Option<HostId>,
    pub kind: Kind,
    /// `None` unless it concerns a whole pool.
    pub pool: Option<PoolId>,
    /// One sentence for the operator.
    pub text: String,
    /// What to do, if the kind alone does not say it; else empty.
    pub remedy: String,
    /// The VM ports on `host` that it is limited to; empty if it concerns all.
    pub ports: Vec<String>,
    /// The unreachable pool, or the two pools of a link, that this problem is about or follows from.
    pub pools: Vec<PoolId>,
    /// Whether it spares the frames that `host` forwards between shared tunnels.
    pub is_local: bool,
    /// What it would do to the VMs that depend on its place. [`crate::harm`] looks whether there are any.
    pub harm: Harm,
}

impl Problem {
    /// None if it concerns a whole host. Never a trunk.
    pub fn networks(&self) -> impl Iterator<Item = NetworkId> {
        self.network.into_iter().chain(self.shared_with.iter().copied())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Frames are lost, or it is unknown whether they arrive.
    Broken,
    /// Frames arrive, but the next failure costs more than it should.
    Degraded,
    /// Frames may not arrive yet. Soon this is resolved, or becomes degraded or broken.
    ComingUp,
    /// For information; no problem.
    Note,
}

/// The subject of a finding.
#[derive(Clone, Copy, Default)]
pub struct Place {
    pub network: Option<NetworkId>,
    pub pool: Option<PoolId>,
    pub host: Option<HostId>,
    pub peer: Option<HostId>,
}

impl Place {
    pub fn problem(self, severity: Severity, kind: Kind, text: String, remedy: String) -> Problem {
        let Self { network, pool, host, peer } = self;
        Problem {
            severity,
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
            harm: match severity {
                Severity::Broken => Harm::Loss,
                Severity::Degraded => Harm::Risk,
                Severity::ComingUp | Severity::Note => Harm::None,
            },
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
