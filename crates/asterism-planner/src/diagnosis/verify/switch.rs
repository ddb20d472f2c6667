//! Whether a host's switch runs, and has applied its rows. Its database also answers when it has stopped.

use asterism_model::HostId;

use super::{Harm, Inspector, Kind, Place};
use crate::{
    base::timing,
    evidence::{Path, SessionEvidence},
};

/// Why the reports of a switch don't count.
enum SwitchDoubt {
    /// The switch has left a transaction unconfirmed for too long.
    Stopped,
    /// The switch owed a confirmation already when this session began, for an unknown time.
    Unconfirmed,
    /// The switch changes no counter although it claims to run BFD, and the leader may not write to ask it.
    Quiet,
}

impl Inspector<'_> {
    pub(super) fn inspect_switch(&mut self, id: HostId, label: &str) {
        let (harm, what) = match self.doubt_about_switch(id) {
            Some(SwitchDoubt::Stopped) => (
                Harm::Loss,
                "ovs-vswitchd has not applied its configuration: it has stopped or hangs; restart it",
            ),
            Some(SwitchDoubt::Quiet) => {
                (Harm::Loss, "ovs-vswitchd counts no packets on its tunnels: it may have stopped or hang")
            }
            Some(SwitchDoubt::Unconfirmed) => (Harm::Pending, "ovs-vswitchd has yet to show that it runs"),
            None => return self.inspect_unapplied(id, label),
        };
        self.report(harm, Kind::InterfaceError, Place::host(id), format!("{label}: {what}"));
    }

    /// Whether the tunnel states in the host's database come from a switch that runs.
    pub(super) fn is_switch_running(&self, host: HostId) -> bool {
        self.doubt_about_switch(host).is_none()
    }

    fn doubt_about_switch(&self, host: HostId) -> Option<SwitchDoubt> {
        let (lane, now) = (self.lane(host)?, self.view.now);
        let has_tunnel = || lane.evidence.paths.values().any(|path| matches!(path, Path::Up { .. }));
        match (lane.lags_since, &lane.evidence.session) {
            (Some(since), _) if since + self.view.timeouts.come_up <= now => Some(SwitchDoubt::Stopped),
            (Some(lag), SessionEvidence::Up { since }) if lag <= *since => Some(SwitchDoubt::Unconfirmed),
            _ => {
                // The third report in a row, since an administrator may have slowed the counters down.
                let is_quiet =
                    lane.switch.quiet_since(now).is_some_and(|since| since + timing::SWITCH_QUIET * 2 <= now);
                (is_quiet && has_tunnel()).then_some(SwitchDoubt::Quiet)
            }
        }
    }

    /// Reports a switch that has yet to apply a trunk link or a firewall. BFD proves that a switch runs a
    /// network's own tunnels. For these rows, only the switch's confirmation does.
    fn inspect_unapplied(&mut self, id: HostId, label: &str) {
        let Some(picture) = self.view.evidence.pictures.get(&id).filter(|it| it.lags) else { return };
        let networks = self.checked.networks.iter().map(|network| network.id);
        let networks = Vec::from_iter(
            networks.filter(|it| picture.trunk_links.contains_key(it) || picture.firewalls.contains_key(it)),
        );
        let text = format!("{label}: its switch has not applied the change yet");
        self.report_for(
            &networks,
            Place::host(id).problem(Harm::Pending, Kind::Changing, text, String::new()),
        );
    }
}
