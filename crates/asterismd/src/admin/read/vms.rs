//! VMs on networks: the interfaces that hosts show on the networks' bridges, with names from XCP-ng pools.
//! Nothing of this is replicated.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::{ApiError, convert, v1};
use asterism_model::{HostId, NetworkState, ObservedGuest};
use asterism_planner::{LaneStatus, SessionEvidence};
use asterism_raft::View;

use super::Reader;
use crate::leader::LeadingView;

impl Reader {
    pub fn vms(&self, view: &View, request: &v1::ListVmsRequest) -> Result<v1::ListVmsResponse, ApiError> {
        let state = &view.state;
        if let Some(network) = &request.network {
            convert::find_network(state, &convert::parse_name("network", network)?)?;
        }
        if request.host.is_some() {
            let host = v1::ListHostsRequest { host: request.host.clone(), ..Default::default() };
            convert::list_hosts(state, &host)?;
        }
        let shown = self.view.borrow().clone();
        let leading = shown.leading.as_ref();
        let lanes = || leading.into_iter().flat_map(|leading| &leading.lanes);
        let names = leading.map(names).unwrap_or_default();
        let asked = |lane: &&LaneStatus| {
            request.host.as_ref().is_none_or(|host| state.host_label(lane.host) == *host)
        };
        let (answering, silent): (Vec<_>, Vec<_>) = lanes()
            .filter(asked)
            .partition(|lane| matches!(lane.evidence.session, SessionEvidence::Up { .. }));
        let mut interfaces: Vec<v1::VmInterface> =
            answering.iter().flat_map(|lane| interfaces(state, lane, &names)).collect();
        interfaces.retain(|it| request.network.as_ref().is_none_or(|network| it.network == *network));
        interfaces.retain(|it| request.find.as_ref().is_none_or(|text| is_called(it, text)));
        interfaces.sort_by(|a, b| {
            (&a.name, &a.vm, &a.network, &a.host, &a.port)
                .cmp(&(&b.name, &b.vm, &b.network, &b.host, &b.port))
        });
        let silent =
            silent.into_iter().filter(|lane| is_concerned(state, lane.host, request.network.as_deref()));
        Ok(v1::ListVmsResponse {
            mark: Some(self.mark(view)),
            interfaces,
            silent_hosts: silent.map(|lane| state.host_label(lane.host)).collect(),
        })
    }
}

/// The names of VMs by uuid, as far as XCP-ng pools report them.
fn names(leading: &LeadingView) -> BTreeMap<String, String> {
    let pictures = leading.pools.values().filter_map(|health| health.picture.as_ref());
    let vms = pictures.flat_map(|picture| picture.networks.values()).flat_map(|network| network.vms.values());
    vms.filter_map(|vm| Some((vm.uuid?.to_string(), vm.label.clone()))).collect()
}

/// The interfaces on one host. XCP-ng plugs two devices for one interface of a VM: `vif1.0`, and `tap1.0`
/// until the VM has loaded its drivers.
fn interfaces(
    state: &NetworkState,
    lane: &LaneStatus,
    names: &BTreeMap<String, String>,
) -> Vec<v1::VmInterface> {
    let host = state.host_label(lane.host);
    let mut found = Vec::new();
    for bridge in lane.picture.iter().flat_map(|picture| picture.bridges.values()) {
        let Some(network) = bridge.network.and_then(|network| state.networks().get(&network)) else {
            continue;
        };
        let devices: BTreeSet<&str> = bridge
            .guests
            .iter()
            .filter(|(port, _)| port.starts_with("vif"))
            .map(|(_, guest)| guest.interface.as_str())
            .collect();
        let is_stand_in = |port: &str, guest: &ObservedGuest| {
            port.starts_with("tap")
                && !guest.interface.is_empty()
                && devices.contains(guest.interface.as_str())
        };
        let guests = bridge.guests.iter().filter(|(port, guest)| !is_stand_in(port, guest));
        found.extend(guests.map(|(port, guest)| v1::VmInterface {
            network: network.name.to_string(),
            host: host.clone(),
            port: port.clone(),
            mac: guest.mac.clone(),
            vm: guest.vm.clone(),
            name: names.get(&guest.vm).cloned().unwrap_or_default(),
            interface: guest.interface.clone(),
            vlan: guest.vlan.map(u32::from),
        }));
    }
    found
}

/// Whether the text is the name, an id, the MAC address or the port of an interface.
fn is_called(interface: &v1::VmInterface, text: &str) -> bool {
    let v1::VmInterface { port, mac, vm, name, interface, .. } = interface;
    let is_mac = !mac.is_empty() && text.replace('-', ":").eq_ignore_ascii_case(mac);
    is_mac || [port, vm, name, interface].into_iter().any(|it| it == text)
}

/// Whether the host may have VMs on the network, or on any.
fn is_concerned(state: &NetworkState, host: HostId, network: Option<&str>) -> bool {
    let Some(host) = state.hosts().get(&host) else { return false };
    let mut networks = state.networks().values().filter(|it| it.pools.contains_key(&host.pool));
    networks.any(|it| network.is_none_or(|network| it.name.as_str() == network))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interface_is_found_by_all_that_people_know_of_it() {
        let interface = v1::VmInterface {
            network: "blue".into(),
            port: "vif1.0".into(),
            mac: "0a:00:00:00:00:01".into(),
            vm: "5c1a".into(),
            name: "web".into(),
            interface: "77".into(),
            ..Default::default()
        };
        for text in ["vif1.0", "0A-00-00-00-00-01", "0a:00:00:00:00:01", "5c1a", "web", "77"] {
            assert!(is_called(&interface, text), "{text}");
        }
        for text in ["blue", "we", "Web", ""] {
            assert!(!is_called(&interface, text), "{text}");
        }
        assert!(!is_called(&v1::VmInterface::default(), "x"));
    }
}
