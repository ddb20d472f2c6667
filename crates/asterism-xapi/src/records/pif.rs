//! Class `PIF`: a host's interface on a network.

use std::net::IpAddr;

use asterism_model::{ObjectRef, XapiUuid};

use super::{Fields, Record};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PifRecord {
    pub uuid: Option<XapiUuid>,
    pub network: Option<ObjectRef>,
    pub host: Option<ObjectRef>,
    /// The static or DHCP address of the primary family (IPv4 or IPv6), or else of the other family.
    pub address: Option<IpAddr>,
    /// The PIF has an IPv6 address but no IPv4 configuration. For tunnels, XAPI treats it as having no
    /// address.
    pub is_ipv6_only: bool,
    /// Whether the PIF's bridge exists on the host.
    pub is_attached: bool,
    pub is_management: bool,
    /// Whether the host has or awaits an address of any family on it.
    pub is_configured: bool,
    pub device: String,
    pub role: PifRole,
    /// `PIF.VLAN`; 0 without a tag.
    pub tag: u16,
}

/// The kind of a PIF.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PifRole {
    Physical,
    BondMaster,
    /// A member of a bond.
    BondSlave,
    Vlan,
    TunnelAccess,
    SriovLogical,
    /// Another kind, or a PIF that XAPI does not manage.
    Other,
}

impl PifRecord {
    /// The address that tunnels can use.
    pub fn tunnel_address(&self) -> Option<IpAddr> {
        self.address.filter(|_| !self.is_ipv6_only)
    }

    /// Whether XAPI lets a tunnel use it, when it has an address.
    pub fn may_carry_tunnels(&self) -> bool {
        match self.role {
            PifRole::Physical | PifRole::BondMaster | PifRole::Vlan => true,
            PifRole::BondSlave | PifRole::TunnelAccess | PifRole::SriovLogical | PifRole::Other => false,
        }
    }
}

impl Record for PifRecord {
    fn read(fields: &Fields<'_>) -> Self {
        Self {
            uuid: fields.uuid(),
            network: fields.reference("network"),
            host: fields.reference("host"),
            address: address(fields),
            is_ipv6_only: address(fields).is_some() && fields.text("ip_configuration_mode") == "None",
            is_attached: fields.flag("currently_attached", false),
            is_management: fields.flag("management", false),
            is_configured: ["ip_configuration_mode", "ipv6_configuration_mode"]
                .into_iter()
                .any(|mode| !matches!(fields.text(mode), "" | "None")),
            device: fields.text("device").to_owned(),
            role: role(fields),
            tag: fields.int("VLAN").and_then(|tag| tag.try_into().ok()).unwrap_or(0),
        }
    }
}

fn role(fields: &Fields<'_>) -> PifRole {
    let has_any = |name| !fields.references(name).is_empty();
    if !fields.flag("managed", true) {
        PifRole::Other
    } else if has_any("tunnel_access_PIF_of") {
        PifRole::TunnelAccess
    } else if fields.reference("bond_slave_of").is_some() {
        PifRole::BondSlave
    } else if has_any("sriov_logical_PIF_of") {
        PifRole::SriovLogical
    } else if fields.reference("VLAN_master_of").is_some() {
        PifRole::Vlan
    } else if has_any("bond_master_of") {
        PifRole::BondMaster
    } else if fields.flag("physical", false) {
        PifRole::Physical
    } else {
        PifRole::Other
    }
}

fn address(fields: &Fields<'_>) -> Option<IpAddr> {
    let v4 = fields.text("IP").parse::<IpAddr>().ok();
    // IPv6 addresses include a prefix length. Link-local ones are not routed and need a scope, so skip them.
    let v6 = fields.texts("IPv6").find_map(|text| {
        let address = text.split('/').next().unwrap_or_default().parse::<IpAddr>().ok()?;
        let is_local = matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local());
        (!is_local).then_some(address)
    });
    let usable = |address: IpAddr| !address.is_unspecified();
    let (v4, v6) = (v4.filter(|&address| usable(address)), v6.filter(|&address| usable(address)));
    if fields.text("primary_address_type") == "IPv6" { v6.or(v4) } else { v4.or(v6) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pif(record: &Value) -> PifRecord {
        PifRecord::read(&Fields::of(record))
    }

    #[test]
    fn only_physical_bond_and_vlan_pifs_carry_tunnels() {
        let may = |record: Value| pif(&record).may_carry_tunnels();
        assert!(may(json!({ "physical": true })));
        assert!(may(json!({ "bond_master_of": ["OpaqueRef:1"] })));
        assert!(may(json!({ "VLAN_master_of": "OpaqueRef:1" })));
        assert!(!may(json!({ "physical": true, "bond_slave_of": "OpaqueRef:1" })));
        assert!(!may(json!({ "tunnel_access_PIF_of": ["OpaqueRef:1"] })));
        assert!(!may(json!({ "physical": true, "managed": false })));
        assert!(!may(json!({ "VLAN_master_of": "OpaqueRef:NULL" })));
        assert!(!may(json!({})));
    }

    /// According to XAPI's sources, `PIF.plug` fails with TRANSPORT_PIF_NOT_CONFIGURED in this case.
    #[test]
    fn no_tunnel_is_carried_without_ipv4() {
        let carried = |record: Value| pif(&record).tunnel_address().map(|address| address.to_string());
        let ipv6 = |mode: &str| json!({ "ip_configuration_mode": mode, "IPv6": ["fd00::1/64"] });
        assert_eq!(carried(ipv6("None")), None);
        assert!(pif(&ipv6("None")).is_ipv6_only);
        assert_eq!(carried(ipv6("Static")).as_deref(), Some("fd00::1"));
        assert!(!pif(&json!({ "ip_configuration_mode": "None", "IPv6": [] })).is_ipv6_only);
    }

    #[test]
    fn the_primary_address_family_is_preferred() {
        let address = |record: Value| pif(&record).address.map(|address| address.to_string());
        let both =
            json!({ "IP": "10.1.0.1", "IPv6": ["fe80::1/64", "fd00::1/64"], "primary_address_type": "IPv6" });
        assert_eq!(address(both).as_deref(), Some("fd00::1"));
        assert_eq!(address(json!({ "IP": "10.1.0.1", "IPv6": [""] })).as_deref(), Some("10.1.0.1"));
        assert_eq!(address(json!({ "IP": "", "IPv6": ["fd00::1/64"] })).as_deref(), Some("fd00::1"));
        assert_eq!(address(json!({ "IP": "", "IPv6": [""] })), None);
        assert_eq!(address(json!({ "IP": "0.0.0.0" })), None);
    }
}
