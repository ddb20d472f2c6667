//! What removals leave behind: ways in that are still open, and VMs without their network.

use asterism_model::{HostId, Mode, unseen::Opening};

use super::{Harm, Inspector, Kind, Place, Problem, Severity};
use crate::{
    base::scope::Scope,
    diagnosis::{
        unseen::{still_open, way_out},
        vms::{Directory, Removal, Stranded, VmPort, ports, stranded},
    },
    reconciler::Phase,
    rows::diff::Conflict,
};

impl Inspector<'_> {
    /// Reports removed gateways and tunnels that a host may still have; see [`crate::unseen`].
    pub(super) fn inspect_openings(&mut self) {
        let (state, scope) = (self.state, self.scope);
        let is_checked =
            |it: &Opening| it.way.network().map_or(*scope == Scope::All, |id| scope.contains(id));
        for mut open in still_open(state, self.view.lanes, is_checked) {
            open.hosts.retain(|host| !self.is_closing(*host, open.opening));
            let Some(&host) = open.hosts.first() else { continue };
            let remedy = match self.view.evidence.answers(host) {
                true => format!("`asterctl explain {}` shows why it is not closed", self.label(host)),
                false => way_out(state, host),
            };
            let place = Place { network: open.opening.way.network(), ..Place::host(host) };
            self.report_with(Harm::Loss, Kind::StillOpen, place, open.sentence(state), remedy);
        }
    }

    /// Whether the leader is about to remove the rows of an opening, or the switch is about to apply that.
    fn is_closing(&self, host: HostId, opening: &Opening) -> bool {
        let Some(lane) = self.lane(host).filter(|lane| lane.evidence.answers()) else { return false };
        let is_working = match lane.lags_since {
            Some(since) => self.view.now < since + self.view.timeouts.come_up,
            None => lane.settled_at < Some(opening.revision),
        };
        is_working
            && self.state.settings().mode == Mode::Active
            && !matches!(lane.phase, Phase::Blocked { .. } | Phase::BackingOff { .. })
    }

    /// Reports VMs that a removal has disconnected. Such VMs are outside of each network, so only a
    /// verification of everything reports them.
    pub(super) fn inspect_stranded(&mut self) {
        if *self.scope != Scope::All {
            return;
        }
        let ports = self.state.hosts().keys().flat_map(|host| self.plain_ports(*host));
        let found = stranded(self.state, &Directory::default(), ports);
        for Stranded { removal, text, remedy } in found {
            let place = match removal {
                Removal::Network(network) | Removal::Pool(network, _) => Place::network(network),
                Removal::Host(host) => Place::host(host),
            };
            // The VMs are cut off, but each network that is left works.
            let problem = place.problem(Harm::Loss, Kind::Stranded, text, remedy);
            self.verification.problems.push(Problem { severity: Severity::Degraded, ..problem });
        }
    }

    /// Whether a conflict only says that stranded VMs keep their bridge.
    pub(super) fn is_about_stranded(&self, host: HostId, conflict: &Conflict) -> bool {
        matches!(conflict, Conflict::BridgeInUse { network, .. }
            if Removal::of(self.state, *network, host).is_some()
                && self.plain_ports(host).any(|port| port.network == *network))
    }

    /// The VM ports of a host that is neither in an XCP-ng pool nor blocked. An XCP-ng pool has its own
    /// alarm, with halted VMs too. A blocked host may have another cluster's VMs.
    fn plain_ports(&self, host: HostId) -> impl Iterator<Item = VmPort<'_>> {
        let is_plain = self.state.hosts().get(&host).is_some_and(|it| it.xapi.is_none());
        self.lane(host).filter(|lane| is_plain && lane.evidence.blocked.is_none()).into_iter().flat_map(ports)
    }
}
