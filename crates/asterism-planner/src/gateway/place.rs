//! Finds a gateway's VLAN in a host's switch, or the reason why that host must have no patch.

use asterism_model::{
    Gateway, Host, Listing, NetworkId, ObservedHost, SiteBridge, SiteInterface, TargetVlan, VlanPlace,
    gateway::{announcer_name, patch_name, vlan_port_name},
};

use crate::diff::same_datapath;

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

pub(super) fn find_bridge<'a>(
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
