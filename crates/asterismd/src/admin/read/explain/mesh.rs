//! Explains a mesh, its direct tunnels, and a conversion.

use asterism_api::{convert, v1};
use asterism_model::{Host, Listing, NetworkState, PrivateNetwork, Shape, Topology};
use asterism_planner::{links::Fabric, participants::Participants};

use super::{Reader, finding, statement};
use crate::{leader::LeadingView, monitoring::live};

/// Whether the network is a mesh now, or will be one when it is first planned.
pub(super) fn is_mesh(state: &NetworkState, network: &PrivateNetwork) -> bool {
    state.topology(network.id).map_or(network.shape == Shape::Mesh, Topology::is_mesh)
}

impl Reader {
    /// The mesh, with the health and the tunnels of each host.
    pub(super) fn mesh_finding(
        &self,
        state: &NetworkState,
        leading: Option<&LeadingView>,
        network: &PrivateNetwork,
    ) -> v1::Finding {
        let members = Participants::of(state);
        let verdicts = leading.map(|leading| self.verdicts(state, leading));
        let hosts = state.participants_of(network).map(|host| {
            let mut words = Vec::from_iter(verdicts.as_ref().map(|all| all.of(host.id).to_string()));
            words.push(
                direct_tunnels(&members, leading, network, host).unwrap_or_else(|| "no tunnels".into()),
            );
            statement("mesh_host", format!("{}: {}", state.host_label(host.id), words.join("; ")))
        });
        let vni = state.topology(network.id).map(|topology| topology.vni);
        let vni = vni.map_or_else(|| "no VNI yet".to_owned(), |vni| format!("VNI {vni}"));
        finding(
            "mesh",
            format!("{vni}; mesh: a tunnel between any two hosts, and no centers"),
            hosts.collect(),
        )
    }
}

/// `direct tunnels: 4 of 5 up, not to p1/c`; `None` if the host has none.
pub(super) fn direct_tunnels(
    members: &Participants<'_>,
    leading: Option<&LeadingView>,
    network: &PrivateNetwork,
    host: &Host,
) -> Option<String> {
    let network = members.state().tunnel_owner(network.id)?;
    let fabric = Fabric::of(members, network)?;
    let mut peers = Some(fabric.direct_peers(host)).filter(|peers| !peers.is_empty())?;
    let (what, all) = (if fabric.topology().is_mesh() { "direct tunnels" } else { "probes" }, peers.len());
    let Some(seen) = leading.and_then(|leading| live::ends(leading, network.id, host.id)) else {
        return Some(format!("{what}: {all}, not seen"));
    };
    peers.retain(|peer| !seen.get(peer).is_some_and(|end| live::is_up(end.state())));
    let text = format!("{what}: {} of {all} up", all - peers.len());
    let missing: Listing<String> = peers.iter().map(|peer| members.state().host_label(*peer)).collect();
    Some(if peers.is_empty() { text } else { format!("{text}, not to {missing}") })
}

/// The stage of a conversion. While a mesh is probed, it lists the probes of each host.
pub(super) fn conversion_finding(
    state: &NetworkState,
    leading: Option<&LeadingView>,
    network: &PrivateNetwork,
) -> Option<v1::Finding> {
    let conversion = convert::conversion(state, network)?;
    let members = Participants::of(state);
    let hosts = state.participants_of(network).filter(|_| conversion.stage() == v1::ConversionStage::Probing);
    let probes = hosts.filter_map(|host| {
        let probes = direct_tunnels(&members, leading, network, host)?;
        Some(statement("probes", format!("{}: {probes}", state.host_label(host.id))))
    });
    Some(finding("conversion", conversion.describe(network.shape), probes.collect()))
}
