//! What the [`super::VmTracker`] reports: changes of VM interfaces, and duplicate MAC addresses.

use asterism_model::{HostId, NetworkId, NetworkState, problem::Harm};

use crate::diagnosis::verify::{Kind, Place, Problem};

/// A change of one interface of a VM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VmEvent {
    pub change: VmChange,
    pub network: NetworkId,
    pub host: HostId,
    pub port: String,
    /// The VM's id; empty if the host does not report it.
    pub vm: String,
    /// The interface's MAC address; empty if the host does not report it.
    pub mac: String,
}

/// What has happened to the interface at the host and port of a [`VmEvent`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VmChange {
    Appeared,
    Moved { from: HostId },
    Disappeared,
    DuplicateMac { other: HostId },
    DuplicateMacResolved,
}

/// A MAC address that several ports of one network use, or may use, and no migration explains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DuplicateMac {
    pub network: NetworkId,
    pub mac: String,
    pub ports: Vec<(HostId, String)>,
}

impl DuplicateMac {
    /// The problems that add to those of the firewall. If that has cut off all ports but one, the last one
    /// works, and has no problem.
    pub fn problems_beside(&self, state: &NetworkState, of_firewall: &[Problem]) -> Vec<Problem> {
        let is_cut = |own: &Problem| of_firewall.iter().any(|other| cuts_port_of(other, own));
        let (cut, sending): (Vec<_>, Vec<_>) = self.problems(state).partition(is_cut);
        if sending.len() > 1 || cut.is_empty() { [cut, sending].concat() } else { cut }
    }

    /// One problem for each port.
    pub fn problems<'a>(&'a self, state: &'a NetworkState) -> impl Iterator<Item = Problem> + 'a {
        let place = |(host, port): &(HostId, String)| format!("port {port} on {}", state.host_label(*host));
        let others = self.ports.iter().cycle().skip(1);
        self.ports.iter().zip(others).map(move |(own, other)| {
            let text = format!("{} has the same MAC address {} as {}", place(own), self.mac, place(other));
            let remedy =
                "give one VM another MAC address, or stop the copy that should not run; let a migration end";
            let mut problem = Place::network(self.network).at(own.0).problem(
                Harm::Loss,
                Kind::DuplicateMac,
                text,
                remedy.into(),
            );
            problem.limit_to([own.1.clone()]);
            problem
        })
    }
}

/// Whether `problem` says that the port of a duplicate MAC address loses its frames.
pub(crate) fn cuts_port_of(problem: &Problem, duplicate: &Problem) -> bool {
    (problem.kind, problem.harm) == (Kind::FramesLost, Harm::Loss)
        && (problem.network, problem.host, &problem.ports)
            == (duplicate.network, duplicate.host, &duplicate.ports)
}
