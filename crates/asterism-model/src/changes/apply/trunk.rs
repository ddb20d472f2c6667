//! Puts each network with shared tunnels into the trunk for its pools and settings.
//!
//! Operations change only networks. Trunks follow after the whole operation, so a batch that changes all
//! members alike changes their trunk in place.

use std::collections::{BTreeMap, BTreeSet};

use super::MIN_MTU;
use crate::{
    base::{
        id::{NetworkId, PoolId},
        name::Name,
        short_ids::MAX_ID,
    },
    state::{
        NetworkState,
        networks::{
            encryption::Authentication,
            gateway::Gateway,
            network::{Detection, Encapsulation, PoolAttachment, PrivateNetwork, Resilience, Shape},
            trunk::{FIRST_TRUNK_ID, TunnelMode, block_of},
        },
    },
};

impl NetworkState {
    /// Puts each network into the right trunk or into none, and deletes the trunks without members. The
    /// networks with ids above `last_known` were created by the current operation.
    pub(super) fn regroup_trunks(&mut self, last_known: u32) {
        if self.trunks_match_networks() {
            return;
        }
        let networks = self.networks.clone();
        let mut former: BTreeMap<NetworkId, Vec<NetworkId>> = BTreeMap::new();
        let mut groups: BTreeMap<_, Vec<NetworkId>> = BTreeMap::new();
        let mut leaving = Vec::new();
        for network in networks.values() {
            if network.tunnels == TunnelMode::Shared {
                groups.entry((block_of(network.id), settings(network))).or_default().push(network.id);
                network.trunk.into_iter().for_each(|it| former.entry(it).or_default().push(network.id));
            } else if network.trunk.is_some() {
                leaving.push(network.id);
            }
        }
        let mut used = BTreeSet::new();
        for members in groups.values() {
            let records = || members.iter().filter_map(|id| networks.get(id));
            let Some(oldest) = records().next() else { continue };
            let theirs = || records().filter_map(|member| member.trunk);
            let fits =
                |id: &NetworkId| self.trunks.get(id).is_some_and(|it| settings(it) == settings(oldest));
            let has_no_others = |id: &NetworkId| {
                former.get(id).into_iter().flatten().all(|it| members.binary_search(it).is_ok())
            };
            let kept =
                theirs().find(fits).or_else(|| BTreeSet::from_iter(theirs()).into_iter().find(has_no_others));
            let trunk = self.put_trunk(kept, oldest, last_known);
            used.insert(trunk);
            members.iter().for_each(|member| self.move_network(*member, Some(trunk)));
        }
        leaving.into_iter().for_each(|network| self.move_network(network, None));
        self.trunks.retain(|id, _| used.contains(id));
        let owners = BTreeSet::from_iter(self.tunnel_owners().map(|owner| owner.id));
        self.topologies.retain(|id, _| owners.contains(id));
    }

    /// Whether each network is in the right trunk or in none, and each trunk has members.
    pub(crate) fn trunks_match_networks(&self) -> bool {
        let mut oldest = BTreeMap::new();
        let all_fit = self.networks.values().all(|network| {
            let Some(id) = network.trunk else { return network.tunnels == TunnelMode::Own };
            let oldest = *oldest.entry(id).or_insert(network);
            network.tunnels == TunnelMode::Shared
                && block_of(network.id) == block_of(oldest.id)
                && self
                    .trunks
                    .get(&id)
                    .is_some_and(|it| it.name == oldest.name && settings(it) == settings(network))
        });
        all_fit && oldest.len() == self.trunks.len()
    }

    /// Gives a trunk the name and settings of its oldest member. Without an id, the trunk is new.
    fn put_trunk(&mut self, id: Option<NetworkId>, oldest: &PrivateNetwork, last_known: u32) -> NetworkId {
        let known = id.and_then(|id| self.trunks.get(&id));
        let revision =
            known.filter(|it| settings(it) == settings(oldest)).map_or(self.revision, |it| it.revision);
        let id = id.unwrap_or_else(|| {
            // No trunk has had the number of a new network.
            let mut number = if oldest.id.0 > last_known { oldest.id } else { self.take_spare_id() };
            let id = |number: NetworkId| NetworkId(FIRST_TRUNK_ID + number.0 % (MAX_ID - FIRST_TRUNK_ID));
            while self.trunks.contains_key(&id(number)) {
                number = self.take_spare_id();
            }
            id(number)
        });
        let trunk = PrivateNetwork {
            id,
            description: String::new(),
            mtu: MIN_MTU,
            tunnels: TunnelMode::Own,
            trunk: None,
            vni_number: None,
            firewall: None,
            addresses: Default::default(),
            gateway: oldest.gateway.as_ref().map(|gateway| Gateway {
                pool: gateway.pool.clone(),
                bridge: String::new(),
                vlan: None,
                allow_unencrypted: false,
                confirmed: None,
            }),
            revision,
            ..oldest.clone()
        };
        self.trunks.insert(id, trunk);
        id
    }

    /// Puts a network into a trunk, or gives it its own tunnels and a new VNI if `trunk` is `None`.
    fn move_network(&mut self, id: NetworkId, trunk: Option<NetworkId>) {
        // A host that missed changes may still have the network's earlier tunnels, in another shape.
        let vni_number = trunk.is_none().then(|| self.take_spare_id());
        if let Some(network) = self.networks.get_mut(&id).filter(|network| network.trunk != trunk) {
            (network.trunk, network.vni_number, network.revision) = (trunk, vni_number, self.revision);
        }
    }

    /// Uses up a network id that no network will have, to derive a trunk's id or a VNI from it.
    fn take_spare_id(&mut self) -> NetworkId {
        self.last_network = self.last_network.saturating_add(1);
        NetworkId(self.last_network)
    }
}

impl PrivateNetwork {
    /// The settings that decide about the network's tunnels and centers. Networks with equal values can share
    /// tunnels.
    pub fn tunnel_settings(&self) -> impl Ord {
        settings(self)
    }
}

/// Everything that decides about a network's tunnels and centers.
///
/// No field matters more than another, but the order of the fields must stay: groups of networks get their
/// trunks in this order, so it decides the ids of new trunks, on which all controllers must agree.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct TunnelSettings<'a> {
    pools: &'a BTreeMap<PoolId, PoolAttachment>,
    preferred_pool: Option<PoolId>,
    encapsulation: Encapsulation,
    shape: Shape,
    resilience: Resilience,
    detection: Detection,
    ipsec: Option<Authentication>,
    gateway_pool: Option<&'a Name>,
}

fn settings(network: &PrivateNetwork) -> TunnelSettings<'_> {
    TunnelSettings {
        pools: &network.pools,
        preferred_pool: network.preferred_pool,
        encapsulation: network.encapsulation,
        shape: network.shape,
        resilience: network.resilience,
        detection: network.detection,
        ipsec: network.ipsec(),
        gateway_pool: network.gateway.as_ref().map(|gateway| &gateway.pool),
    }
}
