//! Reads the configuration from the state, and computes the versions of its resources.

use serde_json::{Value, to_value};
use sha2::{Digest as _, Sha256};

use super::{
    AttachmentConfig, Configuration, FirewallConfig, HostConfig, NetworkConfig, PoolConfig, Resource,
    SettingsConfig, TransportConfig, TrustConfig, XapiConfig,
};
use crate::{
    base::hex,
    changes::apply::{MAX_HOSTS, MAX_NETWORKS, MAX_POOLS},
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        cluster::settings::ClusterSettings,
        networks::{
            addresses::{Subnet, interfaces},
            network::PrivateNetwork,
            options::{made_explicit, unless_default, with_options},
            trunk::TunnelMode,
        },
        pools::{
            pool::{Host, Pool, Transport},
            xapi::XapiTrust,
        },
        requests::{command::HostRef, refusal::Refusal},
    },
};

impl Configuration {
    /// The current configuration, sorted by name, without `identity`. Pools, hosts and networks that are
    /// being removed are left out.
    pub fn of(state: &NetworkState) -> Self {
        let pools = state.pools.values().filter(|it| !it.is_leaving());
        let hosts = state.hosts.values().filter(|it| it.is_participant());
        let networks = state.networks.values().filter(|it| !it.is_releasing());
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

    /// [`Self::of`] with the values that it omits while they are the default. An omitted value stays as it is
    /// when a file is applied, so only this form undoes each later change.
    pub fn explicit(state: &NetworkState) -> Self {
        let mut all = Self::of(state);
        for network in &mut all.networks {
            network.firewall.get_or_insert(FirewallConfig::NONE).make_explicit();
            network.tunnels.get_or_insert(TunnelMode::Own);
            // An older version would refuse the key.
            if state.level >= FeatureLevel::LEASES {
                network.interfaces.get_or_insert_default();
            }
            with_options!(network = made_explicit(network));
        }
        let ClusterSettings {
            bfd_budget,
            mode,
            auto_extend,
            default_tunnels,
            measure_paths,
            set_max_revalidator,
        } = state.settings;
        all.settings = Some(SettingsConfig {
            bfd_budget: Some(bfd_budget),
            mode: Some(mode),
            auto_extend: Some(auto_extend),
            default_tunnels: Some(default_tunnels),
            measure_paths: Some(measure_paths),
            set_max_revalidator: Some(set_max_revalidator),
        });
        all
    }

    /// Refuses a configuration that no cluster can hold. This only counts, and comes before all other work.
    ///
    /// # Errors
    /// There are too many pools, hosts or networks, or a firewall or a subnet is too large.
    pub fn check_limits(&self) -> Result<(), Refusal> {
        for (what, count, limit) in [
            ("pools", self.pools.len(), MAX_POOLS),
            ("hosts", self.hosts.len(), MAX_HOSTS),
            ("networks", self.networks.len(), MAX_NETWORKS),
        ] {
            if count > limit {
                return Err(Refusal::TooMany { what: what.into(), limit });
            }
        }
        self.networks.iter().try_for_each(|NetworkConfig { name, firewall, subnet, interfaces, .. }| {
            let resource = || Resource::Network(name.clone());
            if let Some(Err(problem)) = subnet.as_ref().map(Subnet::check_limits) {
                return Err(Refusal::Subnet { network: name.clone(), problem }.of(&resource()));
            }
            if let Some(Err(problem)) = interfaces.as_ref().map(interfaces::check_limits) {
                return Err(Refusal::Interfaces { network: name.clone(), problem }.of(&resource()));
            }
            let Some(policy) = firewall.as_ref().and_then(FirewallConfig::written) else { return Ok(()) };
            let refuse = |problem| Refusal::Firewall { network: name.clone(), problem };
            policy.check_limits(true).map_err(|problem| refuse(problem).of(&resource()))
        })
    }

    /// The resources that the configuration defines.
    pub fn resources(&self) -> impl Iterator<Item = Resource> {
        let settings = self.settings.iter().map(|_| Resource::Settings);
        let pools = self.pools.iter().map(|pool| Resource::Pool(pool.name.clone()));
        let hosts = self.hosts.iter().map(|host| Resource::Host(host.name.clone()));
        let networks = self.networks.iter().map(|network| Resource::Network(network.name.clone()));
        settings.chain(pools).chain(hosts).chain(networks)
    }

    /// Each of [`Self::resources`] as JSON.
    pub fn entries(&self) -> impl Iterator<Item = (Resource, Value)> {
        let values = self.settings.iter().map(to_value).chain(self.pools.iter().map(to_value));
        let values = values.chain(self.hosts.iter().map(to_value)).chain(self.networks.iter().map(to_value));
        self.resources().zip(values.map(Result::unwrap_or_default))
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
        self.get(resource).map(digest)
    }
}

impl NetworkState {
    /// What [`Configuration::get`] finds in [`Configuration::of`], at the cost of that one resource.
    pub(super) fn configuration_of(&self, resource: &Resource) -> Option<Value> {
        let value = match resource {
            Resource::Cluster => return Configuration::of(self).get(resource),
            Resource::Settings => to_value(self.settings.to_config()),
            Resource::Pool(name) => {
                to_value(PoolConfig::of(self.pool_named(name).filter(|it| !it.is_leaving())?))
            }
            Resource::Host(name) => to_value(self.host_config(name)?),
            Resource::Network(name) => {
                to_value(NetworkConfig::of(self, self.network_named(name).filter(|it| !it.is_releasing())?))
            }
        };
        value.ok()
    }

    pub(super) fn host_config(&self, name: &HostRef) -> Option<HostConfig> {
        self.host_named(name).filter(|host| host.is_participant()).map(|host| HostConfig::of(self, host))
    }

    /// The [version](Configuration::version) of a resource; `None` if it does not exist.
    pub fn version_of(&self, resource: &Resource) -> Option<String> {
        self.configuration_of(resource).map(digest)
    }
}

fn digest(mut value: Value) -> String {
    value.sort_all_objects();
    hex::encode(&Sha256::digest(value.to_string())[..16])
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
        let config = with_options!(Self {
            name: network.name.clone(),
            description: network.description.clone(),
            encapsulation: network.encapsulation,
            mtu: Some(network.mtu),
            requested_vni: network.requested_vni,
            shape: network.shape.into(),
            resilience: network.resilience,
            detection: network.detection,
            pools: pools.collect(),
            preferred_pool: network.preferred_pool.map(|pool| state.pool_name(pool)),
            gateway: network.gateway.clone(),
            // Without sharing, this is what older versions export.
            tunnels: [network.tunnels, state.settings.default_tunnels]
                .contains(&TunnelMode::Shared)
                .then_some(network.tunnels),
            subnet: network.subnet().cloned(),
            interfaces: Some(interfaces::configs(&network.addresses.interfaces)).filter(|it| !it.is_empty()),
            firewall: network.policy().map(|policy| FirewallConfig::of(policy.clone())),
            ..unless_default(network)
        });
        // The versions in stored preconditions include the defaults of these two.
        Self {
            is_encrypted: Some(network.is_encrypted),
            authentication: Some(network.authentication),
            ..config
        }
    }
}
