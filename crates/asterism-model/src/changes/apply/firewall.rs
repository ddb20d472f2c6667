//! Changes a network's firewall, and records its members.

use super::ApplyResult;
use crate::{
    base::id::{HostId, NetworkId},
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            addresses::Assignments,
            firewall::{FirewallChange, MAX_MEMBERS, MemberReport},
            network::PrivateNetwork,
        },
        records::event::EventKind,
        requests::{command::Effect, refusal::Refusal},
    },
};

impl NetworkState {
    pub(super) fn change_firewall(&mut self, change: &FirewallChange) -> ApplyResult {
        let mut network = self.find_active_network(&change.network)?.clone();
        let before = network.policy().map(|policy| &**policy);
        let after = change
            .applied_to(before, self.level)
            .map_err(|problem| Refusal::Firewall { network: network.name.clone(), problem })?;
        if after.as_ref() != before {
            network.set_policy(after, self.moment());
            network.revision = self.raise_revision();
            self.record_event(EventKind::NetworkUpdated { network: network.name.clone() });
            self.networks.insert(network.id, network);
        }
        Ok(Effect::Done)
    }

    /// Records which VM has each MAC address, and assigns IP addresses. The revision stays, since no plan and
    /// no row depends on members.
    pub(super) fn record_members(&mut self, report: &MemberReport) -> ApplyResult {
        self.require_epoch(report.epoch)?;
        let (mut moves, moment) = (Vec::new(), self.moment());
        for (id, changes) in &report.networks {
            let Some(network) = self.networks.get_mut(id) else { continue };
            let name = network.name.clone();
            let Some(firewall) = network.member_record_mut() else { continue };
            firewall.is_ready |= report.ready.contains(id);
            firewall.is_hardened = self.level >= FeatureLevel::SAFE_FIREWALLS;
            for (mac, member) in changes {
                if let (Some(old), Some(new)) = (firewall.members.remove(mac), member)
                    && old.vm != new.vm
                {
                    let (from, to) = (old.label().to_owned(), new.label().to_owned());
                    moves.push(EventKind::MacAddressMoved { network: name.clone(), mac: *mac, from, to });
                }
                if let Some(member) = member.as_ref().filter(|_| firewall.members.len() < MAX_MEMBERS) {
                    firewall.members.insert(*mac, member.clone());
                }
            }
            report.guests.get(id).into_iter().for_each(|guests| network.addresses.take_report(guests));
            let before = network.addresses.assignments.clone();
            network.assign_addresses(moment);
            moves.extend(renumberings(network, &before));
        }
        if self.level >= FeatureLevel::FIREWALL_EVENTS {
            moves.into_iter().for_each(|event| self.record_event(event));
        }
        Ok(Effect::Done)
    }

    pub(super) fn record_lost_rules(&mut self, epoch: u64, network: NetworkId, host: HostId) -> ApplyResult {
        self.require_epoch(epoch)?;
        if let (Some(network), Some(host)) = (self.networks.get(&network), self.hosts.get(&host)) {
            let pool = self.pool_name(host.pool);
            self.record_event(EventKind::FirewallRulesLost {
                network: network.name.clone(),
                pool,
                host: host.name.clone(),
            });
        }
        Ok(Effect::Done)
    }
}

/// An event for each running VM that has got another address, although no operator has changed the network.
fn renumberings(network: &PrivateNetwork, before: &Assignments) -> Vec<EventKind> {
    let Some(record) = network.member_record() else { return Vec::new() };
    let had_lease = before.iter().filter(|(mac, it)| it.offered.is_some() && record.runs(*mac));
    let events = had_lease.filter_map(|(mac, old)| {
        let (from, to) = old.address.zip(network.assigned_address(mac)).filter(|(from, to)| from != to)?;
        Some(EventKind::AddressChanged { network: network.name.clone(), vm: record.label(mac), from, to })
    });
    events.collect()
}
