//! Traces the path between two VMs or hosts, from the cluster's VM inventory, topologies and verification.

mod causes;
mod firewall;
mod path;

use std::{collections::BTreeSet, net::IpAddr};

use asterism_api::{Class, Client, Failure, v1};
use asterism_model::{HostRef, NetworkId, gateway::patch_name, gateway_bridge::BranchId, is_local_id};

use crate::{
    output::table::one_line,
    view::{index_of, trace::TraceView},
};
pub use firewall::{Connection, OneService};
use path::Path;

/// Names a gateway as an end, unless a VM has this name.
const GATEWAY: &str = "gateway";

#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    #[error(transparent)]
    Call(#[from] Failure),
    #[error("`{what}` names several VMs: give one of {vms}")]
    Ambiguous { what: String, vms: String },
    #[error("no network connects {from} and {to}{still_open}")]
    NoCommonNetwork { from: String, to: String, still_open: String },
}

/// Returns the log index, and a trace for each pair of interfaces on a common network.
///
/// # Errors
/// An end is unknown or ambiguous, the two have no network in common, or a call fails.
pub async fn trace(
    client: &mut Client,
    source: &str,
    destination: &str,
    mut connection: Connection,
) -> Result<(u64, Vec<TraceView>), TraceError> {
    connection.from_address = connection.from_address.or(source.parse().ok());
    connection.to_address = connection.to_address.or(destination.parse().ok());
    let (from, to) = (find(client, source).await?, find(client, destination).await?);
    let (index, topologies) = common_topologies(client, &from, &to).await?;
    let to_gateway = matches!(from, End::Gateway) || matches!(to, End::Gateway);
    let mut traces = Vec::new();
    for topology in &topologies {
        let pairs = pairs(topology, &from, &to);
        if !pairs.is_empty() {
            let found = client.call(v1::VerifyRequest { network: Some(topology.network.clone()) }).await?;
            for pair in pairs {
                let request = connection.request(&topology.network, [(&from, &pair.0), (&to, &pair.1)]);
                let verdict = if topology.has_firewall { Some(client.call(request).await?) } else { None };
                let waiting = [(&from, &pair.0), (&to, &pair.1)].map(|(end, used)| end.waiting_beside(used));
                let notes =
                    Vec::from_iter(waiting.into_iter().flatten().map(|it| causes::waiting(it).into()));
                let mut trace = trace_pair(topology, &found, pair, to_gateway);
                if let Some(verdict) = verdict {
                    firewall::add_verdict(&mut trace, verdict.into());
                }
                trace.problems.extend(notes);
                traces.push(trace);
            }
        }
    }
    if traces.is_empty() {
        let open = topologies
            .iter()
            .flat_map(|it| it.still_open.iter().map(|what| format!("; in {}, {what}", it.network)));
        return Err(TraceError::NoCommonNetwork {
            from: from.describe(source),
            to: to.describe(destination),
            still_open: open.collect(),
        });
    }
    Ok((index, traces))
}

/// The source or destination of a trace.
enum End {
    /// The interfaces of one VM, and the ports that wait beside them; never empty.
    Vm(Vec<v1::VmInterface>),
    Host(String),
    /// The VLAN of the other end's network.
    Gateway,
}

async fn find(client: &mut Client, what: &str) -> Result<End, TraceError> {
    let request = v1::ListVmsRequest { find: Some(what.to_owned()), ..Default::default() };
    let mut answer = client.call(request).await?;
    answer.interfaces.retain(|it| it.deleted_network.is_none());
    let id = |it: &v1::VmInterface| {
        if is_local_id(&it.vm) {
            return format!("{}/{}", it.host.split('/').next().unwrap_or_default(), it.vm);
        }
        // Only some software writes the id of the VM.
        let id = [&it.vm, &it.mac].into_iter().find(|id| !id.is_empty());
        id.cloned().unwrap_or_else(|| format!("{}/{}", it.host, it.port))
    };
    let vms: BTreeSet<String> = used(&answer.interfaces).map(id).collect();
    if vms.len() > 1 {
        let vms: Vec<String> = vms.into_iter().collect();
        return Err(TraceError::Ambiguous { what: what.into(), vms: one_line(&vms.join(", ")) });
    }
    if !answer.interfaces.is_empty() {
        return Ok(End::Vm(answer.interfaces));
    }
    if what == GATEWAY {
        return Ok(End::Gateway);
    }
    if let Ok(host) = what.parse::<HostRef>() {
        let request = v1::ListHostsRequest { host: Some(host.to_string()), ..Default::default() };
        client.call(request).await?;
        return Ok(End::Host(host.to_string()));
    }
    let unseen = match answer.silent_hosts.as_slice() {
        _ if !answer.stranded.is_empty() => one_line(&answer.stranded.join("; ")),
        _ if !answer.other_bridges_on.is_empty() => format!(
            "on {}, this port is on a bridge that belongs to no network; `asterctl network show NETWORK` names the right one",
            answer.other_bridges_on.join(", ")
        ),
        [] if what.parse::<IpAddr>().is_ok() => {
            "addresses are known only from a subnet, or from guest tools in XCP-ng pools; try its MAC address, or POOL/HOST/PORT"
                .to_owned()
        }
        [] => "if it is running, its interface is not attached to one".to_owned(),
        hosts => format!("no answer from {}, whose VMs are not known", hosts.join(", ")),
    };
    Err(Failure::local(Class::NotFound, format!("no VM `{what}` is on a private network: {unseen}")).into())
}

/// A waiting port counts only if the search has not found the one in use.
fn used(found: &[v1::VmInterface]) -> impl Iterator<Item = &v1::VmInterface> {
    let is_replaced = |port| found.iter().any(|other| !other.is_waiting && has_same_address(port, other));
    found.iter().filter(move |port| !port.is_waiting || !is_replaced(port))
}

/// A new port of Proxmox VE has only its ids at first.
fn has_same_address(one: &v1::VmInterface, other: &v1::VmInterface) -> bool {
    one.network == other.network
        && match one.mac.is_empty() || other.mac.is_empty() {
            true => (&one.vm, &one.interface) == (&other.vm, &other.interface),
            false => one.mac == other.mac,
        }
}

/// The log index, and the topologies of the networks that may connect both ends.
async fn common_topologies(
    client: &mut Client,
    from: &End,
    to: &End,
) -> Result<(u64, Vec<v1::Topology>), Failure> {
    let networks = match (from.networks(), to.networks()) {
        (Some(from), Some(to)) => from.intersection(&to).cloned().map(Some).collect(),
        (Some(networks), None) | (None, Some(networks)) => networks.into_iter().map(Some).collect(),
        (None, None) => vec![None],
    };
    let (mut index, mut topologies) = (0, Vec::new());
    for network in networks {
        let answer = client.call(v1::GetTopologyRequest { network, ..Default::default() }).await?;
        index = index_of(answer.mark);
        topologies.extend(answer.topologies);
    }
    Ok((index, topologies))
}

fn gateway_port(topology: &v1::Topology) -> String {
    let member = NetworkId(topology.network_id);
    let Some(sharing) = &topology.sharing else { return patch_name(member).into() };
    let [patch, _] = BranchId { trunk: NetworkId(sharing.tunnels_id), member }.names();
    patch.into()
}

/// All pairs of a source and a destination interface on this network.
fn pairs(topology: &v1::Topology, from: &End, to: &End) -> Vec<(v1::VmInterface, v1::VmInterface)> {
    let gateway = |other: &v1::VmInterface| {
        topology.gateway.as_ref().map(|_| v1::VmInterface {
            name: GATEWAY.into(),
            host: path::gateway_for(topology, &other.host).into(),
            port: gateway_port(topology),
            ..Default::default()
        })
    };
    let (sources, destinations) = (from.on(topology).into_iter(), to.on(topology));
    match (from, to) {
        (_, End::Gateway) => sources.filter_map(|from| gateway(&from).map(|to| (from, to))).collect(),
        (End::Gateway, _) => destinations.into_iter().filter_map(|to| Some((gateway(&to)?, to))).collect(),
        _ => sources.flat_map(|from| destinations.iter().map(move |to| (from.clone(), to.clone()))).collect(),
    }
}

fn trace_pair(
    topology: &v1::Topology,
    found: &v1::Verification,
    (from, to): (v1::VmInterface, v1::VmInterface),
    to_gateway: bool,
) -> TraceView {
    let path = Path::between(topology, &from.host, &to.host);
    let problems = causes::find(topology, &path, [&from, &to], found, to_gateway);
    TraceView {
        network: topology.network.clone(),
        from: (&from).into(),
        to: (&to).into(),
        tunnels: path.tunnels(topology),
        path: match path {
            Path::Whole(hosts) => hosts.into_iter().map(str::to_owned).collect(),
            Path::Broken(_) => Vec::new(),
        },
        problems: problems.into_iter().map(Into::into).collect(),
        mtu: topology.mtu,
        firewall: None,
    }
}

impl End {
    /// The networks of a VM; `None` for a host, which may be in any network.
    fn networks(&self) -> Option<BTreeSet<String>> {
        match self {
            Self::Vm(interfaces) => Some(interfaces.iter().map(|it| it.network.clone()).collect()),
            Self::Host(_) | Self::Gateway => None,
        }
    }

    /// The interfaces on a network. A host is represented by one without a port.
    fn on(&self, topology: &v1::Topology) -> Vec<v1::VmInterface> {
        match self {
            Self::Vm(interfaces) => {
                let here = used(interfaces).filter(|interface| interface.network == topology.network);
                here.cloned().collect()
            }
            Self::Gateway => Vec::new(),
            Self::Host(host) => {
                let mut members = topology.stars.iter().flat_map(|star| &star.members);
                members
                    .any(|member| member.host == *host)
                    .then(|| v1::VmInterface { name: host.clone(), host: host.clone(), ..Default::default() })
                    .into_iter()
                    .collect()
            }
        }
    }

    /// The waiting ports with the address of this interface, which may be one of them.
    fn waiting_beside(&self, interface: &v1::VmInterface) -> Vec<&v1::VmInterface> {
        match self {
            Self::Vm(all) => {
                all.iter().filter(|it| it.is_waiting && has_same_address(it, interface)).collect()
            }
            Self::Host(_) | Self::Gateway => Vec::new(),
        }
    }

    /// `web (on blue, green)`
    fn describe(&self, name: &str) -> String {
        self.networks().map_or_else(
            || name.to_owned(),
            |networks| format!("{name} (on {})", networks.into_iter().collect::<Vec<_>>().join(", ")),
        )
    }
}
