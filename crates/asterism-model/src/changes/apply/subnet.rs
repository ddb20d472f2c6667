//! Changes and checks a network's subnet, and keeps its addresses through a restore.

use crate::{
    base::shared::Shared,
    state::{
        NetworkState,
        networks::{
            addresses::SubnetChange,
            deleted::DeletedNetwork,
            exclusions::{CheckedPart, NetworkOption},
            network::PrivateNetwork,
        },
        requests::refusal::Refusal,
    },
};

impl NetworkState {
    /// Checks the subnet of a new or changed network, and assigns its addresses.
    pub(super) fn admit_subnet(&self, network: &mut PrivateNetwork) -> Result<(), Refusal> {
        network.subnet().map_or(Ok(()), |it| it.check()).map_err(|problem| refusal(network, problem))?;
        self.check_option(NetworkOption::Subnet, network, CheckedPart::Settings)?;
        network.assign_addresses(self.clock);
        Ok(())
    }

    /// Gives the networks of a restored backup the addresses that their VMs have now. `networks` and
    /// `deleted` are those of the state before the restore.
    pub(super) fn keep_addresses<'a>(
        &mut self,
        networks: impl Iterator<Item = &'a PrivateNetwork>,
        deleted: &'a [DeletedNetwork],
    ) {
        let networks = networks.map(|it| (it.id, &it.addresses.assignments, it.member_record()));
        for (id, present, members) in
            networks.chain(deleted.iter().map(|it| (it.identity.id, &it.assignments, None)))
        {
            if let Some(network) = self.networks.get_mut(&id) {
                network.keep_addresses(present, members, self.clock);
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
