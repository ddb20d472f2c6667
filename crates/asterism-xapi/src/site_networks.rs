//! Adds to an inventory what gateways need: the networks on NICs, and what hosts have on them.

use std::collections::BTreeSet;

use asterism_model::{PoolInventory, SiteNetwork, TransportName};

use crate::records::{PifRole, Records};

/// In characters. An inventory must fit into one entry of the log.
const MAX_LABEL: usize = 255;

pub(crate) fn add(records: &Records, inventory: &mut PoolInventory) {
    // A gateway follows a NIC into a bond, so the NIC's own network still counts.
    for pif in records.pifs.values().filter(|it| it.may_carry_tunnels() || it.role == PifRole::BondSlave) {
        let Some(network) = pif.network.as_ref().and_then(|it| records.networks.get(it)) else { continue };
        let (Some(uuid), Ok(bridge)) = (network.uuid, network.bridge.parse::<TransportName>()) else {
            continue;
        };
        let label = network.label.chars().take(MAX_LABEL).map(|it| if it.is_control() { ' ' } else { it });
        let first = || SiteNetwork { uuid, label: label.collect(), tags: BTreeSet::new() };
        inventory.networks.entry(bridge.clone()).or_insert_with(first).tags.insert(pif.tag);
        let host = pif.host.as_ref().and_then(|it| records.hosts.get(it)?.uuid);
        let Some(host) = host.and_then(|uuid| inventory.hosts.get_mut(&uuid)) else { continue };
        if pif.may_carry_tunnels() && (pif.is_configured || pif.is_management) {
            host.addressed.insert(bridge.clone());
        }
        if matches!(pif.role, PifRole::Physical | PifRole::BondSlave) {
            host.nics.insert(bridge, pif.device.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{ObjectRef, XapiUuid};
    use serde_json::json;

    use crate::{
        inventory::inventory,
        records::{Class, Records},
    };

    #[test]
    fn any_configuration_counts_as_an_address_and_a_bonded_nic_keeps_its_network() {
        let mut records = Records::default();
        let mut put = |class, name: &str, record| records.put(class, ObjectRef(name.into()), &record);
        put(Class::Pool, "p", json!({ "uuid": XapiUuid(9), "master": "h" }));
        put(Class::Host, "h", json!({ "uuid": XapiUuid(1), "address": "10.0.0.1" }));
        for (bridge, mut pif) in [
            ("xapi1", json!({ "VLAN_master_of": "v", "VLAN": 7, "ipv6_configuration_mode": "Autoconf" })),
            ("xapi2", json!({ "VLAN_master_of": "v", "VLAN": 8, "ip_configuration_mode": "DHCP" })),
            ("xapi3", json!({ "VLAN_master_of": "v", "VLAN": 9, "ip_configuration_mode": "None" })),
            ("xapi4", json!({ "tunnel_access_PIF_of": ["t"] })),
            ("xenbr0", json!({ "physical": true, "VLAN": -1, "device": "eno1", "management": true })),
            ("xenbr1", json!({ "bond_slave_of": "b", "VLAN": -1, "device": "ens3f0" })),
        ] {
            put(
                Class::Network,
                bridge,
                json!({ "uuid": XapiUuid(5), "bridge": bridge, "name_label": "a\nb" }),
            );
            (pif["host"], pif["network"]) = (json!("h"), json!(bridge));
            put(Class::Pif, bridge, pif);
        }
        let inventory = inventory(&records).unwrap();
        let host = &inventory.hosts[&XapiUuid(1)];
        assert_eq!(json!(host.addressed), json!(["xapi1", "xapi2", "xenbr0"]));
        assert_eq!(json!(host.nics), json!({ "xenbr0": "eno1", "xenbr1": "ens3f0" }));
        let shown = ["xapi3", "xapi4", "xenbr1"].map(|it| inventory.network(it).map(ToString::to_string));
        assert_eq!(json!(shown), json!(["a b (VLAN 9)", null, "a b (untagged)"]));
    }
}
