//! Warns of shared tunnels whose tag makes the kernel cut each TCP segment itself.

use asterism_model::{Encapsulation, Listing, NetworkState, PrivateNetwork};

/// Names the networks that begin to share such tunnels.
pub fn warning(state: &NetworkState, next: &NetworkState) -> Option<String> {
    let loses_offload =
        |network: &PrivateNetwork| network.trunk.is_some() && network.encapsulation != Encapsulation::Vxlan;
    let new = next.networks().values().filter(|network| {
        loses_offload(network) && !state.networks().get(&network.id).is_some_and(loses_offload)
    });
    let names = Listing::from_iter(new.map(|network| &network.name));
    (!names.is_empty()).then(|| {
        format!(
            "{names}: shared GRE and Geneve tunnels lose segmentation offload, so large transfers cost the hosts \
             more CPU time; VXLAN and own tunnels keep it"
        )
    })
}
