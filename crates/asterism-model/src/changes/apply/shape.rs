//! Checks the shape of a network, and records which hosts can be in a mesh.

use super::ApplyResult;
use crate::{
    base::id::HostId,
    state::{
        NetworkState,
        networks::{
            exclusions::{CheckedPart, NetworkOption},
            network::{PrivateNetwork, Shape},
            topology::Topology,
        },
        pools::pool::Host,
        requests::{command::Effect, refusal::Refusal},
    },
};

/// The most hosts in a mesh. Each host has a port and a BFD session for each other host, and sends each
/// broadcast to all of them.
const MAX_MESH_HOSTS: usize = 128;

impl NetworkState {
    pub(super) fn record_protected_ports(
        &mut self,
        id: HostId,
        epoch: u64,
        are_missing: bool,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        let revision = self.revision.saturating_add(1);
        if let Some(host) = self.hosts.get_mut(&id).filter(|host| host.lacks_protected_ports != are_missing) {
            host.lacks_protected_ports = are_missing;
            host.revision = revision;
            self.raise_revision();
        }
        Ok(Effect::Done)
    }

    /// Checks the shape of a new or changed network. Hosts that were in the mesh `before` are not checked, so
    /// that they block no other change.
    pub(super) fn check_shape(
        &self,
        before: Option<&PrivateNetwork>,
        network: &PrivateNetwork,
    ) -> Result<(), Refusal> {
        let unchanged = before.filter(|before| before.shape == network.shape);
        if unchanged.is_none() {
            self.check_option(NetworkOption::Mesh, network, CheckedPart::Settings)?;
        }
        match network.shape {
            Shape::OneStar | Shape::Stars if unchanged.is_none() && network.adoption.is_some() => {
                Err(Refusal::AdoptedShape { network: network.name.clone() })
            }
            Shape::OneStar if unchanged.is_none() => Err(Refusal::OneStarRequested),
            Shape::OneStar | Shape::Stars => Ok(()),
            Shape::Mesh => {
                let is_joining = |host: &&Host| unchanged.is_none_or(|before| !before.spans(host));
                let joining: Vec<&Host> = self.participants_of(network).filter(is_joining).collect();
                if !joining.is_empty() {
                    check_size(network, self.participants_of(network).count())?;
                }
                let mut unable = joining.into_iter().filter(|host| host.lacks_protected_ports).peekable();
                if unable.peek().is_none() {
                    return Ok(());
                }
                let hosts = unable.map(|host| self.host_ref(host)).collect();
                Err(Refusal::NoProtectedPorts { network: network.name.clone(), hosts })
            }
        }
    }

    /// Checks that the meshes of a new host's pool have room for it.
    pub(super) fn check_room_in_meshes(&self, host: &Host) -> Result<(), Refusal> {
        let mut meshes =
            self.networks.values().filter(|it| it.shape == Shape::Mesh && it.pools.contains_key(&host.pool));
        meshes.try_for_each(|mesh| check_size(mesh, self.participants_of(mesh).count() + 1))
    }

    /// Refuses a network that is a mesh, or is to become one.
    pub(super) fn check_has_centers(&self, network: &PrivateNetwork) -> Result<(), Refusal> {
        if network.shape == Shape::Mesh || self.topology(network.id).is_some_and(Topology::is_mesh) {
            return Err(Refusal::NetworkIsMesh { network: network.name.clone() });
        }
        Ok(())
    }
}

fn check_size(network: &PrivateNetwork, hosts: usize) -> Result<(), Refusal> {
    if hosts > MAX_MESH_HOSTS {
        return Err(Refusal::MeshTooLarge { network: network.name.clone(), hosts, limit: MAX_MESH_HOSTS });
    }
    Ok(())
}
