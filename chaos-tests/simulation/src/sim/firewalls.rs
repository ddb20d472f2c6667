//! Makes operators turn firewalls and subnets on and off. The simulation has their rows and bridges, but no
//! flows. `tests/addresses.rs` simulates the guests of a subnet.

use asterism_model::{
    Name, NetworkChange, NetworkState, Operation,
    addresses::SubnetChange,
    firewall::{Edit, FailMode, FirewallChange, FirewallMode},
};

use super::{Options, Rng};

/// One run in five has firewalls. Small seeds have none, since tests rely on what happens in their runs.
pub fn stream(seed: u64, operator: usize, options: &Options) -> Option<Rng> {
    let has_firewalls = seed > 1000 && seed % 5 == 4 && !options.has_own_tunnels_only;
    has_firewalls.then(|| Rng::of(seed, &format!("firewalls {operator}")))
}

/// Sometimes a change of one of these networks.
pub fn draw(rng: &mut Rng, state: &NetworkState, networks: &[Name]) -> Option<Operation> {
    let network = state.network_named(networks.get(rng.index(networks.len()))?)?;
    let (is_on, fail) = (network.active_firewall().is_some(), rng.pick(&[FailMode::Open, FailMode::Closed])?);
    let edits = match rng.below(3) {
        0 if !is_on => {
            let new = SubnetChange { prefix: "192.168.7.0/24".parse().ok(), ..SubnetChange::default() };
            let change = NetworkChange {
                subnet: Some(network.subnet().is_none().then(|| new.into())),
                ..Default::default()
            };
            return rng
                .chance(35)
                .then(|| Operation::UpdateNetwork { network: network.name.clone(), change });
        }
        0 if is_on => vec![Edit::Remove],
        1 if is_on => vec![Edit::Mode(FirewallMode::Off)],
        _ => vec![Edit::Mode(FirewallMode::Enforce), Edit::Fail(fail)],
    };
    let change = FirewallChange { network: network.name.clone(), edits };
    rng.chance(if is_on { 15 } else { 35 }).then_some(Operation::ChangeFirewall(change))
}

/// Where switches call a controller.
pub fn callback(controller: usize) -> String {
    format!("tcp:192.0.2.{}:6653", controller + 1)
}
