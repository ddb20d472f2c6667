//! Metrics of the traffic of VMs' ports and of each host's tunnels.

use asterism_api::v1;
use asterism_model::NetworkState;
use asterism_planner::vms::ports;

use super::Sheet;
use crate::{leader::LeadingView, monitoring::live::Meters};

pub(super) fn fill(sheet: &mut Sheet, state: &NetworkState, leading: Option<&LeadingView>) {
    let (mut tunnels, mut vms) = (Vec::new(), Vec::new());
    if let Some(leading) = leading {
        let meters = Meters::of(leading, false);
        for lane in &leading.lanes {
            let host = state.host_label(lane.host);
            tunnels
                .extend(directions(meters.tunnels(lane.host)).map(|(way, rate)| ([host.clone(), way], rate)));
            for port in ports(lane) {
                let Some(network) = state.networks().get(&port.network) else { continue };
                let labels = |way| [host.clone(), network.name.to_string(), port.port.to_owned(), way];
                vms.extend(
                    directions(meters.vm(lane.host, port.port)).map(|(way, rate)| (labels(way), rate)),
                );
            }
        }
    }
    sheet.gauges(
        "asterism_host_tunnel_packets_per_second",
        "On the leader: packets through all of a host's tunnels in the last 5 s, including BFD",
        ["host", "direction"],
        tunnels.iter().map(|(labels, rate)| (labels.clone(), rate.packets_per_second as f64)),
    );
    sheet.gauges(
        "asterism_host_tunnel_bytes_per_second",
        "On the leader: bytes through all of a host's tunnels in the last 5 s",
        ["host", "direction"],
        tunnels.into_iter().map(|(labels, rate)| (labels, rate.bytes_per_second as f64)),
    );
    sheet.gauges(
        "asterism_vm_port_packets_per_second",
        "On the leader: packets that a VM sent or received in the last 5 s",
        ["host", "network", "port", "direction"],
        vms.iter().map(|(labels, rate)| (labels.clone(), rate.packets_per_second as f64)),
    );
    sheet.gauges(
        "asterism_vm_port_bytes_per_second",
        "On the leader: bytes that a VM sent or received in the last 5 s",
        ["host", "network", "port", "direction"],
        vms.into_iter().map(|(labels, rate)| (labels, rate.bytes_per_second as f64)),
    );
}

fn directions(traffic: Option<v1::Traffic>) -> impl Iterator<Item = (String, v1::Rate)> {
    let both = traffic.into_iter().flat_map(|it| [("sent", it.sent), ("received", it.received)]);
    both.map(|(direction, rate)| (direction.to_owned(), rate.unwrap_or_default()))
}
