//! Reads the configuration from the state, and computes the versions of its resources.

use std::collections::BTreeSet;

use serde_json::{Value, to_value};
use sha2::{Digest as _, Sha256};

use super::{
    AttachmentConfig, Configuration, FirewallConfig, HostConfig, NetworkConfig, PoolConfig, Resource,
    TransportConfig, TrustConfig, XapiConfig,
};
use crate::{
    base::{hex, name::Name},
    state::{
        NetworkState,
        networks::{network::PrivateNetwork, trunk::TunnelMode},
        pools::{
            pool::{Host, Pool, Transport},
            xapi::XapiTrust,
        },
    },
};

impl Configuration {
    /// The current configuration, sorted by name, without `identity`. Pools, hosts and networks that are
    /// being removed are left out.
    pub fn of(state: &NetworkState) -> Self {
        Self::with_names(state, |_| true)
    }

    /// A part of [`Self::of`] that contains at least these resources. It is much cheaper than the whole
    /// configuration of a large cluster.
    pub(super) fn covering<'a>(
        state: &NetworkState,
        resources: impl IntoIterator<Item = &'a Resource>,
    ) -> Self {
        let mut names = BTreeSet::new();
        for resource in resources {
            names.insert(match resource {
                Resource::Cluster => return Self::of(state),
                Resource::Settings => continue,
                Resource::Pool(name) | Resource::Network(name) => name,
                Resource::Host(name) => &name.host,
            });
        }
        Self::with_names(state, |name| names.contains(name))
    }

    fn with_names(state: &NetworkState, is_wanted: impl Fn(&Name) -> bool) -> Self {
        let pools = state.pools.values().filter(|it| is_wanted(&it.name) && !it.is_leaving());
        let hosts = state.hosts.values().filter(|it| is_wanted(&it.name) && it.is_participant());
        let networks = state.networks.values().filter(|it| is_wanted(&it.name) && !it.is_releasing());
        let mut all = Self {
            settings: Some(state.settings.to_config()),
            pools: pools.map(PoolConfig::of).collect(),
            hosts: hosts.map(|host| HostConfig::of(state, host)).collect(),
            networks: networks.map(|network| NetworkConfig::of(state, network)).collect(),
            identity: None,
        };
        all.pools.sort_by(|a, b| a.name.cmp(&b.name));
        all.hosts.sort_by(|a, b| a.name.cmp(&b.name));
        all.networks.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    /// The resources that the configuration defines.
    pub fn resources(&self) -> impl Iterator<Item = Resource> {
        let settings = self.settings.iter().map(|_| Resource::Settings);
        let pools = self.pools.iter().map(|pool| Resource::Pool(pool.name.clone()));
        let hosts = self.hosts.iter().map(|host| Resource::Host(host.name.clone()));
        let networks = self.networks.iter().map(|network| Resource::Network(network.name.clone()));
        settings.chain(pools).chain(hosts).chain(networks)
    }

    /// One resource as JSON.
    pub fn get(&self, resource: &Resource) -> Option<Value> {
        let value = match resource {
            Resource::Cluster => to_value((&self.settings, &self.pools, &self.hosts, &self.networks)),
            Resource::Settings => to_value(self.settings?),
            Resource::Pool(name) => to_value(self.pools.iter().find(|pool| pool.name == *name)?),
            Resource::Host(name) => to_value(self.hosts.iter().find(|host| host.name == *name)?),
            Resource::Network(name) => to_value(self.networks.iter().find(|network| network.name == *name)?),
        };
        value.ok()
    }

    /// A digest of one resource's configuration. Elections and changes of other resources don't affect it.
    pub fn version(&self, resource: &Resource) -> Option<String> {
        let mut value = self.get(resource)?;
        value.sort_all_objects();
        Some(hex::encode(&Sha256::digest(value.to_string())[..16]))
    }
}

impl PoolConfig {
    pub(super) fn of(pool: &Pool) -> Self {
        let xapi = pool.xapi().map(|xapi| XapiConfig {
            addresses: xapi.access.addresses.clone(),
            user: xapi.access.user.clone(),
            trust: match xapi.access.trust.clone() {
                XapiTrust::Authority(pem) => TrustConfig::Authority(pem),
                // A pool that was added over plain HTTP may have presented no certificate.
                XapiTrust::Fingerprints(known) if known.is_empty() => TrustConfig::FirstUse,
                XapiTrust::Fingerprints(known) => TrustConfig::Fingerprints(known),
            },
            password_file: None,
            password_env: None,
        });
        Self { name: pool.name.clone(), xapi }
    }
}

impl HostConfig {
    pub(super) fn of(state: &NetworkState, host: &Host) -> Self {
        let configured = host.xapi.is_none().then_some(host);
        let transports = configured.iter().flat_map(|host| &host.transports);
        Self {
            name: state.host_ref(host),
            ovsdb: configured.map(|host| host.ovsdb.clone()),
            datapath: configured.map(|host| host.datapath),
            transports: transports
                .map(|(name, &Transport { address, mtu, outside })| {
                    (name.clone(), TransportConfig { address, mtu, outside })
                })
                .collect(),
            standing: Some(host.standing),
        }
    }
}

impl NetworkConfig {
    pub(crate) fn of(state: &NetworkState, network: &PrivateNetwork) -> Self {
        let pools = network.pools.iter().map(|(pool, attachment)| {
            let attachment = AttachmentConfig {
                transport: Some(attachment.transport.clone()),
                xapi_network: None,
                preferred_host: attachment.preferred_host.map(|host| state.host_name(host)),
            };
            (state.pool_name(*pool), attachment)
        });
        Self {
            name: network.name.clone(),
            description: network.description.clone(),
            encapsulation: network.encapsulation,
            mtu: Some(network.mtu),
            requested_vni: network.requested_vni,
            shape: network.shape.into(),
            resilience: network.resilience,
            detection: network.detection,
            is_encrypted: network.is_encrypted,
            authentication: network.authentication,
            pools: pools.collect(),
            preferred_pool: network.preferred_pool.map(|pool| state.pool_name(pool)),
            gateway: network.gateway.clone(),
            // Without sharing, this is what older versions export.
            tunnels: [network.tunnels, state.settings.default_tunnels]
                .contains(&TunnelMode::Shared)
                .then_some(network.tunnels),
            firewall: network.policy().map(|policy| FirewallConfig(Some(policy.clone()))),
        }
    }
}
