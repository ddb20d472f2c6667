//! Explains what shared tunnels mean for a network or a host.

use asterism_api::v1;
use asterism_model::{Host, Listing, NetworkState, PrivateNetwork};
use asterism_planner::{
    Evidence,
    verify::{guest_tags_note, is_detached},
};

use super::{finding, statement};

pub(super) fn of_network(
    state: &NetworkState,
    evidence: &Evidence,
    network: &PrivateNetwork,
) -> Option<v1::Finding> {
    let others = state.members_of(network.trunk?).filter(|it| it.id != network.id);
    let others = Listing::from_iter(others.map(|it| &it.name));
    let text = match others.is_empty() {
        true => "shared tunnels: no other network uses them yet".into(),
        false => {
            format!("shared tunnels: VNI, centers and failover are also those of {others}")
        }
    };
    let hosts = || state.participants_of(network).map(|host| host.id);
    let detached =
        hosts().filter(|host| evidence.pictures.get(host).is_some_and(|it| is_detached(it, network)));
    let detached = Listing::from_iter(detached.map(|host| state.host_label(host)));
    let detached = (!detached.is_empty())
        .then(|| statement("detached", format!("its bridge is not connected to them on {detached}")));
    let tags = guest_tags_note(state, evidence, hosts()).map(guest_tags);
    Some(finding("shared_tunnels", text, detached.into_iter().chain(tags).collect()))
}

pub(super) fn of_host(state: &NetworkState, evidence: &Evidence, host: &Host) -> Option<v1::Finding> {
    let shares = state.trunks().values().any(|trunk| trunk.spans(host));
    guest_tags_note(state, evidence, shares.then_some(host.id)).map(guest_tags)
}

fn guest_tags(note: [String; 2]) -> v1::Finding {
    statement("guest_tags", note.join("; "))
}
