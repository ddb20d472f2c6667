//! Converts a state to the present feature level: when an upgrade is finalized, or an older backup is
//! restored.

use crate::state::{
    NetworkState,
    cluster::level::FeatureLevel,
    networks::{
        firewall::{FailMode, Policy},
        network::Detection,
        trunk::TunnelMode,
    },
    pools::pool::{Host, Uplinks},
};

impl NetworkState {
    /// Converts what was stored at level `before`.
    pub(super) fn migrate(&mut self, before: FeatureLevel) {
        let present = self.level;
        let is_reached = |level| before < level && level <= present;
        if is_reached(FeatureLevel::SAFE_FIREWALLS) {
            self.close_firewalls();
        }
        if is_reached(FeatureLevel::LEASES) {
            self.begin_leases();
        }
        if is_reached(FeatureLevel::SHARED_BY_DEFAULT) {
            self.settings.default_tunnels = TunnelMode::Shared;
            self.end_fast_detection();
            self.forget_old_switches();
        }
    }

    /// Until level 8, firewalls failed open unless an operator said otherwise, and the state does not show
    /// who has chosen that.
    fn close_firewalls(&mut self) {
        let closed = |policy: &Policy| Policy { fail: FailMode::Closed, ..policy.clone() };
        for policy in self.deleted.iter_mut().filter_map(|deleted| deleted.firewall.as_mut()) {
            *policy = closed(policy).into();
        }
        let with_members =
            Vec::from_iter(self.networks.values().filter(|it| it.member_record().is_some()).cloned());
        if with_members.is_empty() {
            return;
        }
        let revision = self.raise_revision();
        for mut network in with_members {
            network.firewall = network.firewall.map(|it| it.with_policy(closed(it.policy())));
            network.member_record_mut().into_iter().for_each(|record| record.is_hardened = true);
            network.revision = revision;
            self.networks.insert(network.id, network);
        }
    }

    /// Guests are taken to have the addresses that are assigned to them.
    fn begin_leases(&mut self) {
        for mut network in Vec::from_iter(self.networks.values().filter(|it| it.subnet().is_some()).cloned())
        {
            network.assign_addresses(self.moment());
            self.networks.insert(network.id, network);
        }
    }

    fn end_fast_detection(&mut self) {
        for deleted in self.deleted.iter_mut() {
            deleted.spec.detection = Detection::Normal;
        }
        let fast = self.networks.values().filter(|network| network.detection == Detection::Fast);
        for mut network in Vec::from_iter(fast.cloned()) {
            network.detection = Detection::Normal;
            network.revision = self.raise_revision();
            self.networks.insert(network.id, network);
        }
    }

    /// No leader records what a switch lacks any more, so such a record would outlast the switch's upgrade.
    fn forget_old_switches(&mut self) {
        let is_old = |host: &&Host| host.uplinks == Uplinks::One || host.lacks_protected_ports;
        for host in Vec::from_iter(self.hosts.values().filter(is_old).cloned()) {
            let host = Host { uplinks: Uplinks::Several, lacks_protected_ports: false, ..host };
            self.hosts.insert(host.id, host);
        }
    }
}
