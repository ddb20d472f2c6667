//! A network's gateway, with what its hosts show.

use asterism_api::{
    convert,
    v1::{self, gateway_host::State},
};
use asterism_model::{NetworkState, PrivateNetwork};
use asterism_planner::{
    gateway::{End, Proof, ends},
    links::Fabric,
    participants::Participants,
};

use crate::leader::LeadingView;

pub fn gateway(state: &NetworkState, leading: &LeadingView, network: &PrivateNetwork) -> Option<v1::Gateway> {
    let message = convert::gateway::to_proto(network.gateway.as_ref()?);
    let host = |end: End| {
        let (its, problem) = match end.vlan {
            None => (State::Unknown, String::new()),
            Some(Err(obstacle)) => (State::Down, obstacle.to_string()),
            Some(Ok(_)) if !end.is_ready => (State::Down, "it has no patch yet".into()),
            Some(Ok(vlan)) if vlan.proof == Proof::Disputed => {
                (State::Unknown, "no probe passes the VLAN".into())
            }
            Some(Ok(_)) => (if end.is_active { State::Active } else { State::Standby }, String::new()),
        };
        v1::GatewayHost { host: state.host_label(end.host), state: its.into(), problem }
    };
    let members = Participants::of(state);
    let ends = Fabric::of(&members, state.tunnel_owner(network.id)?)
        .map(|fabric| ends(&fabric, network, &leading.evidence));
    Some(v1::Gateway { hosts: ends.into_iter().flatten().map(host).collect(), ..message })
}
