//! The gateway from a private network to a VLAN, as an operator asks for it.

use std::{fmt, ops::RangeInclusive};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{NetworkId, PoolId, XapiUuid},
        name::Name,
    },
    state::{
        NetworkState,
        networks::network::{PrivateNetwork, is_default},
        pools::inventory::PoolInventory,
        requests::scalars,
    },
};

/// The valid VLAN tags. IEEE 802.1Q reserves 0 and 4095.
pub const TAGS: RangeInclusive<u16> = 1..=4094;

/// Joins a network to a VLAN. The network is then no longer isolated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Gateway {
    /// The pool of the network whose hosts have the VLAN.
    pub pool: Name,
    /// The bridge with the NIC, or the VLAN's own bridge. In an XCP-ng pool, also a network's label or uuid.
    #[serde(alias = "xapi_network")]
    pub bridge: String,
    /// If omitted: the tag of a VLAN's own bridge, or else untagged frames.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::present")]
    #[schemars(with = "u16", range(min = *TAGS.start(), max = *TAGS.end()))]
    pub vlan: Option<u16>,
    /// Required for an encrypted network, whose frames cross the VLAN in clear.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "scalars::required")]
    pub allow_unencrypted: bool,
    /// Set by the cluster: what `bridge` and `vlan` meant when they were confirmed. If given, it must hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed: Option<Box<ConfirmedVlan>>,
}

/// The only VLAN that a gateway may join. Bridges' names are reused, and their tags change.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedVlan {
    /// 0 for untagged frames. Absent if the VLAN was missing or ambiguous when the cluster first looked.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    pub tag: Option<u16>,
    /// The network of an XCP-ng pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub uuid: Option<XapiUuid>,
    /// The label of the XCP-ng network when the VLAN was confirmed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub label: String,
}

impl ConfirmedVlan {
    /// Whether both mean the same VLAN. The label does not count, since it may change.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.tag, self.uuid) == (other.tag, other.uuid)
    }
}

impl Gateway {
    /// The gateway's VLAN tag, or 0 for untagged frames. `None` if only hosts or the pool can tell.
    pub fn tag(&self) -> Option<u16> {
        self.vlan.or(self.confirmed.as_ref().and_then(|it| it.tag))
    }

    /// Whether both gateways name the same pool, bridge and VLAN.
    pub fn has_same_name(&self, other: &Self) -> bool {
        (&self.pool, &self.bridge, self.vlan) == (&other.pool, &other.bridge, other.vlan)
    }

    /// Whether both gateways lead to the same VLAN, as far as is known: they name the same pool, bridge and
    /// VLAN, and their confirmations don't differ.
    pub fn has_same_place(&self, other: &Self) -> bool {
        let confirmed = self.confirmed.as_ref().zip(other.confirmed.as_ref());
        self.has_same_name(other) && confirmed.is_none_or(|(ours, theirs)| ours.is_same(theirs))
    }

    /// Describes how the VLAN in the pool's inventory differs from the confirmed one. While it differs, no
    /// host may have the gateway's patch port. `None` if no difference is known.
    pub fn change_in(&self, inventory: Option<&PoolInventory>) -> Option<String> {
        let (bridge, confirmed) = (&self.bridge, self.confirmed.as_ref()?);
        let Some(tag) = confirmed.tag else { return Some(format!("no VLAN is confirmed for {bridge}")) };
        let Some(now) = inventory.filter(|it| it.has_networks())?.network(bridge) else {
            return Some(format!("the pool has no network {bridge} on a NIC"));
        };
        if confirmed.uuid != Some(now.uuid) {
            return Some(format!("{bridge} is now another network, {now}"));
        }
        // The network of a NIC carries all VLANs.
        let has_tag = now.tags.contains(&tag) || self.vlan.is_some() && now.tags.contains(&0);
        (!has_tag).then(|| format!("{bridge} is now {now}"))
    }

    /// The VLAN in words: `Office (VLAN 120)`, `VLAN 120 on br1`, `br1 (untagged)` or `br1`.
    pub fn vlan_text(&self) -> String {
        let label = self.confirmed.as_ref().map(|it| &it.label).filter(|it| !it.is_empty());
        match (self.tag(), label) {
            (None, _) => self.bridge.clone(),
            (Some(tag @ 1..), None) => format!("VLAN {tag} on {}", self.bridge),
            (Some(tag), _) => format!("{} ({})", label.unwrap_or(&self.bridge), tag_text(tag)),
        }
    }
}

impl fmt::Display for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in pool {}", self.vlan_text(), self.pool)
    }
}

/// A tag in words: `VLAN 120`, or `untagged` for 0.
pub fn tag_text(tag: u16) -> String {
    if tag == 0 { "untagged".into() } else { format!("VLAN {tag}") }
}

impl NetworkState {
    /// A network's gateway, and the id of its pool.
    pub fn gateway_of<'a>(&self, network: &'a PrivateNetwork) -> Option<(PoolId, &'a Gateway)> {
        let gateway = network.gateway.as_ref()?;
        Some((self.pool_named(&gateway.pool)?.id, gateway))
    }

    /// The gateways of all networks that use the tunnels of `owner`, each with its network.
    pub fn gateways_over(&self, owner: NetworkId) -> impl Iterator<Item = (NetworkId, &Gateway)> + Clone {
        let has_any = self.network_or_trunk(owner).is_some_and(|owner| owner.gateway.is_some());
        let members = has_any.then(|| self.members_of(owner)).into_iter().flatten();
        members.filter_map(|network| Some((network.id, network.gateway.as_ref()?)))
    }

    /// The recorded inventory of a gateway's pool.
    pub fn inventory_for(&self, gateway: &Gateway) -> Option<&PoolInventory> {
        self.pool_named(&gateway.pool)?.xapi()?.inventory.as_ref()
    }

    /// Describes how a gateway's VLAN differs from the confirmed one, by the recorded inventory. See
    /// [`Gateway::change_in`].
    pub fn change_of(&self, gateway: &Gateway) -> Option<String> {
        gateway.change_in(self.inventory_for(gateway))
    }
}
