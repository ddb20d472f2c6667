//! The view of a network.

use std::collections::BTreeMap;

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    Row, View,
    firewall::FirewallSummaryView,
    gateway::GatewayView,
    pool_vm::{PoolVmView, listed},
    shape::{ConversionView, shape_word},
    sharing::SharingView,
    subnet::{DeclaredInterfaceView, SubnetView},
    vm::{self, VmView},
};
use crate::output::table::{first_names, list, names, pairs};

generated!("network");

#[derive(Debug, Serialize, JsonSchema)]
pub struct AttachmentView {
    pub transport: String,
    pub preferred_host: Option<String>,
    /// The bridge to which VMs are attached in this pool; omitted if the controller does not report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bridge: Option<String>,
    /// The uuid of the network in an XCP-ng pool; omitted while the leader does not know it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub xapi_uuid: Option<String>,
}

impl NetworkView {
    fn shape(network: &v1::Network) -> String {
        shape_word(network.shape()).into()
    }

    fn conversion(network: &v1::Network) -> Option<ConversionView> {
        network.conversion.as_ref().map(|it| ConversionView::of(it, network.shape()))
    }

    fn pools(network: &v1::Network) -> BTreeMap<String, AttachmentView> {
        let view = |(pool, v1::PoolAttachment { transport, preferred_host })| {
            let [bridge, xapi_uuid] =
                [&network.bridges, &network.xapi_uuids].map(|it| it.get::<String>(&pool).cloned());
            (pool, AttachmentView { transport, preferred_host, bridge, xapi_uuid })
        };
        network.pools.clone().into_iter().map(view).collect()
    }

    /// Whether the traffic uses a mesh now.
    pub fn is_mesh(&self) -> bool {
        self.conversion.as_ref().map_or(&self.shape, |conversion| &conversion.shape_in_use) == "mesh"
    }

    /// A removed gateway counts until its host has closed it.
    pub(super) fn isolation_cell(&self) -> String {
        match (&self.gateway, self.still_open.as_slice()) {
            (_, [_, ..]) => "no: still open".into(),
            (Some(_), []) => "no: gateway".into(),
            (None, []) => "yes".into(),
        }
    }

    fn shape_cell(&self) -> String {
        if self.conversion.is_some() { format!("{} (converting)", self.shape) } else { self.shape.clone() }
    }

    /// Marks a setting that only stars use.
    fn for_stars(&self, text: &str) -> String {
        if self.is_mesh() && !text.is_empty() { format!("{text} (not used in a mesh)") } else { text.into() }
    }

    fn encryption_text(&self) -> String {
        if self.is_encrypted {
            format!("yes, by IPsec with {}", self.authentication)
        } else {
            "no".to_owned()
        }
    }

    fn vni_text(&self) -> String {
        match (self.vni, self.requested_vni) {
            (Some(vni), Some(requested)) if vni == requested => format!("{vni} (requested)"),
            (Some(vni), _) => vni.to_string(),
            (None, Some(requested)) => format!("{requested} (requested, not in use yet)"),
            (None, None) => String::new(),
        }
    }

    /// The distinct bridge names. There are several only if pools have named their own bridges.
    pub fn bridges(&self) -> Vec<&str> {
        let mut bridges: Vec<&str> =
            self.pools.values().filter_map(|attachment| attachment.bridge.as_deref()).collect();
        bridges.sort_unstable();
        bridges.dedup();
        bridges
    }

    fn bridge_text(&self) -> String {
        let bridges = self.bridges();
        if bridges.len() < 2 {
            return names(&bridges);
        }
        let bridges = self.pools.iter().filter_map(|(pool, attachment)| {
            let bridge = attachment.bridge.as_ref()?;
            Some(format!("{bridge} in {pool}"))
        });
        bridges.collect::<Vec<_>>().join("; ")
    }

    fn hosts_text(&self) -> String {
        let status = self.status.as_ref();
        status.map_or_else(String::new, |status| format!("{}/{}", status.hosts_programmed, status.hosts))
    }

    fn failover_text(&self) -> Option<String> {
        let status = self.status.as_ref()?;
        failover_text(status.failover_ms, status.failover_without_leader_ms, status.failover_inside_pools_ms)
    }

    fn links_text(&self) -> String {
        let status = self.status.as_ref();
        status.map_or_else(String::new, |status| format!("{}/{}", status.links_up, status.links))
    }
}

/// `about 0.3 s; also without controllers`, from the times of [`v1::NetworkStatus`].
pub(super) fn failover_text(
    ms: Option<u32>,
    without_leader_ms: Option<u32>,
    inside_pools_ms: Option<u32>,
) -> Option<String> {
    let about = |ms: u32| format!("about {:.1} s", f64::from(ms) / 1000.0);
    let without = match without_leader_ms {
        same if same == ms => "also".into(),
        other => other.map_or_else(|| "none".into(), about),
    };
    let inside = inside_pools_ms.map(|ms| format!(" between pools, {} inside them", about(ms)));
    Some(format!("{}{}; {without} without controllers", about(ms?), inside.unwrap_or_default()))
}

impl NetworkAdoptionView {
    fn text(&self) -> String {
        let shape = if self.is_one_star { ", one star over all pools" } else { "" };
        let end = if self.is_releasing { ", being released" } else { "" };
        format!("{} in Xen Orchestra{shape}{end}", self.uuid)
    }
}

impl Row for NetworkView {
    const COLUMNS: &'static [&'static str] = &[
        "NETWORK",
        "ENCAPSULATION",
        "VNI",
        "MTU",
        "POOLS",
        "ROOT",
        "PROGRAMMED",
        "LINKS UP",
        "BRIDGE",
        "VMS",
        "SHAPE",
        "ISOLATED",
        "FIREWALL",
    ];

    fn cells(&self) -> Vec<String> {
        let pools: Vec<&String> = self.pools.keys().collect();
        vec![
            self.name.clone(),
            self.encapsulation.clone(),
            self.vni.map(|vni| vni.to_string()).unwrap_or_default(),
            self.mtu.to_string(),
            names(&pools),
            self.root.clone().unwrap_or_default(),
            self.hosts_text(),
            self.links_text(),
            self.bridges().join(","),
            self.vm_count.map(|count| count.to_string()).unwrap_or_default(),
            self.shape_cell(),
            self.isolation_cell(),
            self.firewall.as_ref().map(|firewall| firewall.mode.clone()).unwrap_or_default(),
        ]
    }
}

impl View for NetworkView {
    const KIND: &'static str = "Network";

    fn text(&self) -> String {
        let pools = self.pools.iter().map(|(pool, attachment)| match &attachment.preferred_host {
            Some(host) => format!("{pool} over {}, prefers {}", attachment.transport, self.for_stars(host)),
            None => format!("{pool} over {}", attachment.transport),
        });
        let mut rows = vec![
            ("network", self.name.clone()),
            ("id", self.id.to_string()),
            ("bridge", self.bridge_text()),
            ("encapsulation", self.encapsulation.clone()),
            ("vni", self.vni_text()),
            ("mtu", format!("{} bytes", self.mtu)),
            ("shape", self.conversion.as_ref().map_or_else(|| self.shape.clone(), ConversionView::progress)),
            ("resilience", self.for_stars(&self.resilience)),
            ("encrypted", self.encryption_text()),
            ("pools", pools.collect::<Vec<_>>().join("; ")),
            ("preferred pool", self.for_stars(self.preferred_pool.as_deref().unwrap_or_default())),
            ("pool-center", self.pool_center.clone().unwrap_or_default()),
            ("root", self.root.clone().unwrap_or_default()),
            ("hosts programmed", self.hosts_text()),
            ("links up", self.links_text()),
            ("revision", self.revision.to_string()),
        ];
        rows.retain(|(label, _)| !(self.is_mesh() && matches!(*label, "pool-center" | "root")));
        rows.extend((!self.description.is_empty()).then(|| ("description", self.description.clone())));
        rows.extend(self.sharing.as_ref().map(|sharing| ("tunnels", sharing.text())));
        rows.extend(self.gateway.as_ref().map(|gateway| ("gateway", gateway.line())));
        rows.extend(self.subnet.iter().flat_map(SubnetView::rows));
        let declared = first_names(&Vec::from_iter(self.interfaces.keys().cloned()), 20);
        rows.extend((!declared.is_empty()).then_some(("interfaces", declared)));
        rows.extend(self.firewall.as_ref().map(|firewall| ("firewall", firewall.text.clone())));
        rows.extend(self.still_open.iter().map(|text| ("still open", text.clone())));
        rows.extend(self.failover_text().map(|text| ("failover", text)));
        rows.extend(self.failover_risks.iter().map(|text| ("failover risk", text.clone())));
        let left_out: Vec<String> =
            self.left_out.iter().map(|LeftOutView { host, why }| format!("{host}: {why}")).collect();
        rows.extend((!left_out.is_empty()).then(|| ("left out", left_out.join("; "))));
        rows.extend((!self.vms.is_empty()).then(|| ("VMs", listed(&self.vms))));
        rows.extend(self.adoption.as_ref().map(|adoption| ("adopted", adoption.text())));
        pairs(&rows) + &vm::section(&self.vm_interfaces, &format!("--network {}", self.name))
    }
}

impl Row for DeletedNetworkView {
    const COLUMNS: &'static [&'static str] = &["NETWORK", "ID", "POOLS", "VMS"];

    fn cells(&self) -> Vec<String> {
        let vms = self.vm_count.map(|count| count.to_string()).unwrap_or_default();
        vec![self.name.clone(), self.id.to_string(), names(&self.pools), vms]
    }
}

impl View for DeletedNetworkView {
    const KIND: &'static str = "DeletedNetwork";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}
