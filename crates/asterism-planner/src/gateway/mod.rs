//! Finds a gateway's VLAN in a host's switch, and tells whether the gateway works there.

mod admission;

use asterism_model::{
    Gateway, Host, HostId, Listing, NetworkId, ObservedHost, PrivateNetwork, Shape, SiteBridge,
    SiteInterface, TargetVlan, Topology, VlanPlace,
    gateway::{announcer_name, patch_name, vlan_port_name},
};

use crate::{Evidence, diff::same_datapath, links::Fabric};
pub use admission::{Admission, check_move};

/// A VLAN that a gateway may join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vlan {
    pub place: VlanPlace,
    pub has_link: bool,
    pub mtu: Option<u16>,
}

/// Why a host can't be a gateway.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("it has no bridge {bridge}{}", if known.is_empty() { String::new() } else { format!(", only {known}") })]
    NoBridge { bridge: String, known: Listing<String> },
    #[error("{bridge} is the bridge of VLAN {tag}; omit the tag")]
    OtherTag { bridge: String, tag: u16 },
    #[error("bridge {bridge} is on another datapath than the host's networks")]
    OtherDatapath { bridge: String },
    #[error("no NIC of bridge {bridge} carries the VLAN")]
    NoNic { bridge: String },
    #[error("the NICs of bridge {bridge} have no carrier")]
    NoLink { bridge: String },
    #[error("its own interface {interface} is on this VLAN, which may carry management or a transport")]
    UsedByHost { interface: String },
    #[error("bridge {bridge} would accept guests' BPDUs; turn off its spanning tree and `forward-bpdu`")]
    AcceptsBpdus { bridge: String },
    #[error("the interface name {name} is taken by a row that is not Asterism's")]
    NameTaken { name: String },
}

/// The root or its standby, as one end of a gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End {
    pub host: HostId,
    /// `None` if the host does not answer.
    pub vlan: Option<Result<Vlan, Obstacle>>,
    /// Whether it has the VLAN with a link, and both patch interfaces.
    pub is_ready: bool,
    /// Whether its uplink sends into the VLAN.
    pub is_active: bool,
}

/// The hosts that should have a patch, the root first.
pub fn ends(fabric: &Fabric<'_>, evidence: &Evidence) -> Vec<End> {
    let network = fabric.network();
    let end = |host: &Host| {
        let vlan = network.gateway.as_ref().and_then(|gateway| examine(network.id, gateway, host, evidence));
        let view = evidence.view(network.id, host.id);
        let port = view.and_then(|view| view.patch_port());
        let shown = view.and_then(|view| view.picture.vlan_ports.get(&network.id)).filter(|_| port.is_some());
        let is_ready = matches!((&vlan, shown), (Some(Ok(vlan)), Some(shown)) if vlan.place == shown.place);
        End { host: host.id, vlan, is_ready, is_active: view.is_some_and(|view| view.uses_patch()) }
    };
    fabric.gateways().map(end).collect()
}

/// The BFD interval of a tunnel. A bond announces its VMs when a member fails, and no host may pass that on
/// to a frozen root (ADR 45). So the root's standby notices its failure first, and other pools' standbys
/// last: three intervals of one step are shorter than two of the next.
pub(crate) fn bfd_interval(shape: Shape, topology: &Topology, ends: [HostId; 2], usual_ms: u32) -> u32 {
    let Some(root) = topology.directed.and_then(|_| topology.root()).filter(|it| ends.contains(it)) else {
        return usual_ms;
    };
    match topology.stars.values().find(|star| star.standby.is_some_and(|it| ends.contains(&it))) {
        Some(star) if star.center.holder == root => usual_ms * 3 / 5,
        Some(_) if shape != Shape::OneStar => usual_ms * 2,
        _ => usual_ms,
    }
}

/// Whether a host has the VLAN, with a link; `None` if it does not answer.
pub(crate) fn examine(
    network: NetworkId,
    gateway: &Gateway,
    host: &Host,
    evidence: &Evidence,
) -> Option<Result<Vlan, Obstacle>> {
    Some(match locate(&wanted(network, gateway, host), evidence.pictures.get(&host.id)?) {
        Ok(vlan) if !vlan.has_link => Err(Obstacle::NoLink { bridge: vlan.place.bridge_name }),
        found => found,
    })
}

/// The problem and its remedy, if the VLAN has larger frames than the network.
pub(crate) fn mtu_shortfall(network: &PrivateNetwork, vlan: &Vlan) -> Option<[String; 2]> {
    let (name, own, mtu) = (&network.name, network.mtu, vlan.mtu.filter(|mtu| *mtu > network.mtu)?);
    Some([
        format!(
            "network {name}: its MTU is {own}, and that of its VLAN {mtu}: larger packets from there are lost"
        ),
        format!(
            "give the machines on the VLAN MTU {own}, or raise the transports' MTU by {} and run `asterctl \
             network update {name} --mtu {mtu}`",
            mtu - own
        ),
    ])
}

pub(crate) fn wanted(network: NetworkId, gateway: &Gateway, host: &Host) -> TargetVlan {
    TargetVlan {
        network,
        bridge: gateway.bridge.clone(),
        tag: gateway.vlan,
        datapath: host.datapath,
        addressed: host.xapi.as_ref().map(|_| host.transports.keys().cloned().collect()),
    }
}

/// Where the VLAN port belongs. A lost link is no obstacle, since its return must need no controller.
///
/// # Errors
/// The host must have no VLAN port.
pub(crate) fn locate(wanted: &TargetVlan, host: &ObservedHost) -> Result<Vlan, Obstacle> {
    let (site, place) = find_bridge(wanted, host)?;
    let (bridge, tag) = (site.name.clone(), place.tag);
    let internals = || site.internals.iter().filter(|it| it.tag == tag);
    // OVSDB shows no addresses, so on a plain host each interface that is up may have one.
    let is_used = |it: &&SiteInterface| match &wanted.addressed {
        Some(names) => names.iter().any(|name| name.as_str() == it.name),
        None => it.is_up == Some(true),
    };
    let nics = || site.nics.iter().filter(|nic| nic.vlans.is_empty() || nic.vlans.contains(&tag));
    let names = [patch_name, vlan_port_name, announcer_name].map(|name| name(wanted.network));
    if let Some(own) = internals().find(is_used) {
        Err(Obstacle::UsedByHost { interface: own.name.clone() })
    } else if wanted.addressed.is_none() && !same_datapath(&site.datapath_type, wanted.datapath) {
        // A XAPI pool makes both bridges, on its own datapath.
        Err(Obstacle::OtherDatapath { bridge })
    } else if site.accepts_bpdus {
        Err(Obstacle::AcceptsBpdus { bridge })
    } else if nics().next().is_none() {
        Err(Obstacle::NoNic { bridge })
    } else if let Some(name) = names.iter().find(|name| host.foreign_names.contains(name.as_str())) {
        Err(Obstacle::NameTaken { name: name.to_string() })
    } else {
        let mtu = nics().chain(internals()).filter_map(|it| it.mtu).min();
        Ok(Vlan { place, has_link: nics().any(|nic| nic.is_up != Some(false)), mtu })
    }
}

fn find_bridge<'a>(
    wanted: &TargetVlan,
    host: &'a ObservedHost,
) -> Result<(&'a SiteBridge, VlanPlace), Obstacle> {
    let TargetVlan { bridge: name, tag, .. } = wanted;
    // XAPI names a NIC's bridge after it, and replaces that bridge when the NIC joins a bond.
    let nic = wanted.addressed.as_ref().and(name.strip_prefix("xenbr")).map(|number| format!("eth{number}"));
    for (uuid, site) in &host.site_bridges {
        let found = |tag| Ok((site, VlanPlace { bridge: *uuid, bridge_name: site.name.clone(), tag }));
        if site.name == *name || site.nics.iter().any(|it| Some(&it.name) == nic.as_ref()) {
            return found(tag.unwrap_or(0));
        }
        if let Some(fake) = site.internals.iter().find(|it| it.name == *name) {
            return match tag.is_none_or(|tag| tag == fake.tag) {
                true => found(fake.tag),
                false => Err(Obstacle::OtherTag { bridge: name.clone(), tag: fake.tag }),
            };
        }
    }
    let mut known: Vec<String> = host.site_bridges.values().map(|site| site.name.clone()).collect();
    known.sort_unstable();
    Err(Obstacle::NoBridge { bridge: name.clone(), known: known.into_iter().collect() })
}
