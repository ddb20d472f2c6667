//! Changes and checks a network's subnet and interfaces, and keeps its addresses through a restore.

use std::{collections::BTreeSet, net::Ipv4Addr};

use super::ApplyResult;
use crate::{
    base::{name::Name, shared::Shared},
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            addresses::{InterfaceChanges, Moment, SubnetChange, interfaces},
            deleted::DeletedNetwork,
            exclusions::{CheckedPart, NetworkOption},
            network::PrivateNetwork,
        },
        records::event::EventKind,
        requests::{command::Effect, refusal::Refusal},
    },
};

impl NetworkState {
    pub(super) fn moment(&self) -> Moment {
        Moment { now: self.clock, level: self.level }
    }

    /// Checks the subnet of a new or changed network, and assigns its addresses.
    pub(super) fn admit_subnet(&self, network: &mut PrivateNetwork) -> Result<(), Refusal> {
        if let Some(subnet) = network.addresses.pinned_subnet() {
            let fixed_server = (self.level < FeatureLevel::LEASES).then(|| subnet.last_address());
            subnet
                .check(fixed_server, &network.addresses.interfaces)
                .map_err(|problem| refusal(network, problem))?;
        } else if let Some(interface) = network.addresses.interfaces.values().find(|it| it.address.is_some())
        {
            let problem = format!("interface `{}` has an address; expected a subnet for it", interface.name);
            return Err(refusal(network, problem));
        }
        self.check_option(NetworkOption::Subnet, network, CheckedPart::Settings)?;
        if network.gateway.is_some() && network.subnet().is_some_and(|subnet| subnet.range.is_none()) {
            let problem = "range: behind a gateway, the site has addresses too; expected the ones for VMs, as in \
                `--range 192.168.7.100-192.168.7.199`";
            return Err(refusal(network, problem.into()));
        }
        network.assign_addresses(self.moment());
        Ok(())
    }

    /// Changes the declared interfaces. [`Self::admit_subnet`] must follow.
    pub(super) fn change_interfaces(
        &self,
        network: &mut PrivateNetwork,
        changes: &InterfaceChanges,
    ) -> Result<(), Refusal> {
        if changes.is_empty() {
            return Ok(());
        }
        let cluster = self.cluster.as_ref().map(|it| it.id.to_string()).unwrap_or_default();
        let changed = interfaces::changed(
            &network.addresses.interfaces,
            changes,
            &format!("{cluster} {}", network.id.0),
        );
        let refuse = |problem| Refusal::Interfaces { network: network.name.clone(), problem };
        network.addresses.interfaces = changed.map_err(refuse)?.into();
        Ok(())
    }

    pub(super) fn release_addresses(&mut self, name: &Name, addresses: &BTreeSet<Ipv4Addr>) -> ApplyResult {
        let mut network = self.find_active_network(name)?.clone();
        for &address in addresses {
            if !network.addresses.release(address) {
                let problem = format!(
                    "{address} can't be released; expected an address that `asterctl address list` shows as \
                     `absent` or `outdated`"
                );
                return Err(refusal(&network, problem));
            }
        }
        network.assign_addresses(self.moment());
        network.revision = self.raise_revision();
        self.record_event(EventKind::NetworkUpdated { network: name.clone() });
        self.networks.insert(network.id, network);
        Ok(Effect::Done)
    }

    /// Gives the networks of a restored backup the addresses that their VMs have now. `networks` and
    /// `deleted` are those of the state before the restore.
    pub(super) fn keep_addresses<'a>(
        &mut self,
        networks: impl Iterator<Item = &'a PrivateNetwork>,
        deleted: &'a [DeletedNetwork],
    ) {
        let moment = self.moment();
        let networks = networks.map(|it| (it.id, &it.addresses.assignments, it.member_record()));
        for (id, present, members) in
            networks.chain(deleted.iter().map(|it| (it.identity.id, &it.assignments, None)))
        {
            if let Some(network) = self.networks.get_mut(&id) {
                network.keep_addresses(present, members, moment);
            }
        }
    }
}

/// Changes the subnet, or removes it without a `change`. [`NetworkState::admit_subnet`] must follow.
pub(super) fn change_subnet(
    network: &mut PrivateNetwork,
    change: Option<&SubnetChange>,
) -> Result<(), Refusal> {
    let subnet = change.map(|it| it.applied_to(network.subnet())).transpose();
    network.addresses.subnet = subnet.map_err(|problem| refusal(network, problem))?.map(Shared::from);
    Ok(())
}

fn refusal(network: &PrivateNetwork, problem: String) -> Refusal {
    Refusal::Subnet { network: network.name.clone(), problem }
}
