//! Translates the wanted configuration of each resource into operations.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use super::{
    ConfigError, HostConfig, NetworkConfig, NetworkIdentity, PoolConfig, Request, Resource, SettingsConfig,
    Step, TransportConfig,
};
use crate::{
    base::{name::Name, shared::Shared},
    state::{
        NetworkState,
        cluster::settings::SettingsChange,
        networks::{
            addresses::{SubnetChange, interfaces},
            deleted::DeletedNetwork,
            firewall::{Edit, FirewallChange, Policy},
            network::{PrivateNetwork, Shape},
            options::{difference, or_default, updated, with_options},
            trunk::TunnelMode,
        },
        pools::pool::{Host, Standing, Transport},
        requests::{
            command::{
                HostChange, HostSpec, NetworkChange, NetworkSpec, Operation, PoolAttachmentSpec,
                TransportChange,
            },
            refusal::Refusal,
        },
    },
};

/// The order of steps. Each phase frees or creates what later phases need.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Cluster,
    RemoveNetworks,
    RenameNetworks,
    RemoveHosts,
    UpdateHosts,
    Pools,
    AddHosts,
    Drain,
    RemoveGateways,
    UpdateNetworks,
    CreateNetworks,
    Firewalls,
    RemovePools,
}

/// Collects the steps for a request, by phase.
struct StepCollector<'a> {
    state: &'a NetworkState,
    request: &'a Request,
    phases: BTreeMap<Phase, Vec<Step>>,
    /// The resources to remove. A network is taken off this list if it turns out to be renamed.
    removed: BTreeSet<Resource>,
}

/// The operations that bring the state to the wanted configuration, ordered by [`Phase`].
pub(super) fn steps(
    state: &NetworkState,
    request: &Request,
    removed: BTreeSet<Resource>,
) -> Result<Vec<Step>, ConfigError> {
    let mut steps = StepCollector { state, request, phases: BTreeMap::new(), removed };
    if let Some(secret) = request.tunnel_secret.clone() {
        steps.push(Phase::Cluster, &Resource::Cluster, Operation::TurnTunnelKeys { secret, is_first: true });
    }
    let wanted = &request.wanted;
    steps.settings(wanted.settings.unwrap_or_default());
    wanted.pools.iter().try_for_each(|pool| steps.pool(pool))?;
    wanted.hosts.iter().try_for_each(|host| steps.host(host))?;
    wanted.networks.iter().try_for_each(|network| steps.network(network))?;
    std::mem::take(&mut steps.removed).iter().try_for_each(|resource| steps.remove(resource))?;
    Ok(steps.phases.into_values().flatten().collect())
}

impl StepCollector<'_> {
    fn push(&mut self, phase: Phase, resource: &Resource, operation: Operation) {
        self.phases.entry(phase).or_default().push(Step { resource: resource.clone(), operation });
    }

    fn settings(&mut self, wanted: SettingsConfig) {
        let change = self.state.settings().change_to(wanted);
        if change != SettingsChange::default() {
            self.push(Phase::Cluster, &Resource::Settings, Operation::ChangeSettings(change));
        }
    }

    fn pool(&mut self, wanted: &PoolConfig) -> Result<(), ConfigError> {
        let name = wanted.name.clone();
        let resource = &Resource::Pool(name.clone());
        let current = self.state.pool_named(&name);
        if let Some(current) = current {
            if self.state.pool_to_keep(&name).is_some() {
                self.push(Phase::Pools, resource, Operation::AddPool { name: name.clone() });
            } else if current.is_leaving() {
                return Err(Refusal::PoolIsLeaving { pool: name }.of(resource).into());
            }
            let kind = |is_xapi| if is_xapi { "an XCP-ng pool" } else { "a static pool" };
            immutable(resource, "xapi", kind(current.xapi().is_some()), kind(wanted.xapi.is_some()))?;
        }
        let operation = match (current, self.request.accesses.get(&name)) {
            (Some(_), None) => return Ok(()),
            (Some(_), Some(tested)) => {
                Operation::ChangeXapiAccess { pool: name, access: tested.access.clone().into() }
            }
            (None, Some(tested)) => Operation::AddXapiPool {
                name,
                uuid: tested.inventory.uuid,
                access: tested.access.clone().into(),
            },
            (None, None) if wanted.xapi.is_some() => {
                return Err(ConfigError::invalid(resource, "xapi", "the access was not tested"));
            }
            (None, None) => Operation::AddPool { name },
        };
        self.push(Phase::Pools, resource, operation);
        Ok(())
    }

    fn host(&mut self, wanted: &HostConfig) -> Result<(), ConfigError> {
        let host = wanted.name.clone();
        let resource = &Resource::Host(host.clone());
        let current = self.state.host_named(&host);
        let is_xapi = self.request.accesses.contains_key(&host.pool)
            || self.state.pool_named(&host.pool).is_some_and(|pool| pool.xapi().is_some());
        if !is_xapi {
            self.static_host(resource, wanted, current)?;
        } else if wanted.ovsdb.is_some() || wanted.datapath.is_some() || !wanted.transports.is_empty() {
            return Err(Refusal::HostOfXapi { host }.of(resource).into());
        }
        // A leaving host is kept by the steps that add it or its pool.
        let before = current.map_or(Standing::Enabled, Host::standing_if_kept);
        let after = wanted.standing.unwrap_or(before);
        let leaves_alone = current.is_some_and(|current| !current.is_participant())
            && self.state.pool_to_keep(&host.pool).is_none();
        if is_xapi && leaves_alone && after == Standing::Drained {
            // No step adds a host to an XCP-ng pool, and a drain does not keep it.
            self.push(Phase::Drain, resource, Operation::UndrainHost { host: host.clone() });
        }
        let operation = match after {
            Standing::Enabled => Operation::UndrainHost { host },
            Standing::Drained => Operation::DrainHost { host },
            Standing::Leaving => {
                let problem = "`leaving` can't be set; expected enabled or disabled";
                return Err(ConfigError::invalid(resource, "standing", problem));
            }
        };
        // The step also checks that an XCP-ng pool lists a host that is not known yet.
        if after != before || (is_xapi && !current.is_some_and(Host::is_participant)) {
            self.push(Phase::Drain, resource, operation);
        }
        Ok(())
    }

    fn static_host(
        &mut self,
        resource: &Resource,
        wanted: &HostConfig,
        current: Option<&Host>,
    ) -> Result<(), ConfigError> {
        let Some(ovsdb) = wanted.ovsdb.clone() else {
            let problem = "it is missing; expected tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH";
            return Err(ConfigError::invalid(resource, "ovsdb", problem));
        };
        if wanted.transports.is_empty() {
            let problem = "there are none; expected at least one, such as `storage: {address: 10.20.1.1}`";
            return Err(ConfigError::invalid(resource, "transports", problem));
        }
        let transports = wanted.transports.iter();
        let transports = transports.map(|(name, &TransportConfig { address, mtu, outside })| {
            (name.clone(), Transport { address, mtu, outside })
        });
        let datapath = wanted.datapath.or(current.map(|it| it.datapath)).unwrap_or_default();
        immutable(resource, "datapath", current.map_or(datapath, |it| it.datapath), datapath)?;
        let Some(current) = current.filter(|current| current.is_participant()) else {
            let host = HostSpec {
                name: wanted.name.host.clone(),
                ovsdb,
                datapath,
                transports: transports.collect(),
            };
            self.push(Phase::AddHosts, resource, Operation::AddHost { pool: wanted.name.pool.clone(), host });
            return Ok(());
        };
        let change = HostChange {
            has_new_key: false,
            ovsdb: changed(&current.ovsdb, &ovsdb),
            set_transports: transports
                .filter(|(name, transport)| current.transports.get(name) != Some(transport))
                .map(|(name, it)| {
                    let outside =
                        changed(&current.transports.get(&name).and_then(|known| known.outside), &it.outside);
                    (name, TransportChange { address: Some(it.address), mtu: Some(it.mtu), outside })
                })
                .collect(),
            remove_transports: removed_keys(&current.transports, &wanted.transports),
        };
        if change != HostChange::default() {
            self.push(
                Phase::UpdateHosts,
                resource,
                Operation::UpdateHost { host: wanted.name.clone(), change },
            );
        }
        Ok(())
    }

    fn network(&mut self, wanted: &NetworkConfig) -> Result<(), ConfigError> {
        let resource = &Resource::Network(wanted.name.clone());
        if let Some(current) = self.state.network_named(&wanted.name) {
            return self.update_network(resource, wanted, current);
        }
        let (state, network) = (self.state, wanted.name.clone());
        let exported = self.exported(wanted)?;
        let deleted =
            state.deleted.iter().find(|it| exported.as_ref().is_some_and(|ids| ids.id == it.identity.id));
        let mut spec = wanted.spec()?;
        if let Some(DeletedNetwork { spec: former, .. }) = deleted {
            with_options!(spec = updated(former, wanted));
            spec.authentication = wanted.authentication_after(former.is_encrypted, former.authentication);
        }
        // An export omits `tunnels` if they are own, and so is the cluster's default.
        if self.request.wanted.identity.as_ref().is_some_and(|it| it.networks.contains_key(&wanted.name)) {
            spec.tunnels.get_or_insert(TunnelMode::Own);
        }
        let operation = match exported.map(|identity| (state.networks().get(&identity.id), identity)) {
            Some((None, identity)) => {
                self.firewall(resource, wanted, state.deleted_policy(identity.id))?;
                Operation::RestoreNetwork { network, from: Some(DeletedNetwork::new(spec, identity).into()) }
            }
            // If the other name stays, the file is a copy that defines a further network.
            Some((Some(other), _)) if self.removed.remove(&Resource::Network(other.name.clone())) => {
                self.push(
                    Phase::RenameNetworks,
                    resource,
                    Operation::RenameNetwork { network: other.name.clone(), to: network },
                );
                return self.update_network(resource, wanted, other);
            }
            Some((Some(_), _)) | None => {
                self.firewall(resource, wanted, None)?;
                Operation::CreateNetwork(spec)
            }
        };
        self.push(Phase::CreateNetworks, resource, operation);
        Ok(())
    }

    fn firewall(
        &mut self,
        resource: &Resource,
        wanted: &NetworkConfig,
        current: Option<&Shared<Policy>>,
    ) -> Result<(), ConfigError> {
        let Some(firewall) = &wanted.firewall else { return Ok(()) };
        let current = current.map(|policy| &**policy);
        let policy = firewall.applied_to(resource, current)?;
        if policy.as_ref() != current {
            let edits = vec![policy.map_or(Edit::Remove, Edit::Replace)];
            let change = FirewallChange { network: wanted.name.clone(), edits };
            self.push(Phase::Firewalls, resource, Operation::ChangeFirewall(change));
        }
        Ok(())
    }

    /// The ids that this cluster had for the network when the configuration was exported.
    fn exported(&self, wanted: &NetworkConfig) -> Result<Option<NetworkIdentity>, ConfigError> {
        let Self { state, request, .. } = self;
        let ours = state.cluster().map(|cluster| cluster.id);
        let Some(identity) = request.wanted.identity.as_ref().filter(|it| Some(it.cluster_id) == ours) else {
            return Ok(None);
        };
        let Some(found) = identity.networks.get(&wanted.name).filter(|it| state.has_known(it.id)) else {
            return Ok(None);
        };
        if let Some(adoption) = &found.adoption
            && [adoption.shape, wanted.shape.into()].contains(&Shape::Mesh)
        {
            return Err(Refusal::AdoptedShape { network: wanted.name.clone() }.into());
        }
        // An adopted network that was not deleted has been released.
        let is_ours = state.networks().contains_key(&found.id)
            || state.deleted.iter().any(|it| it.identity.id == found.id);
        Ok((found.adoption.is_none() || is_ours).then(|| found.clone()))
    }

    fn update_network(
        &mut self,
        resource: &Resource,
        wanted: &NetworkConfig,
        current: &PrivateNetwork,
    ) -> Result<(), ConfigError> {
        let network = wanted.name.clone();
        if current.is_releasing() {
            return Err(Refusal::NetworkReleasing { network }.of(resource).into());
        }
        immutable(resource, "encapsulation", current.encapsulation, wanted.encapsulation)?;
        if let Some(vni) = wanted.requested_vni {
            let in_use = self.state.vni_of(current).map_or_else(|| "automatic".into(), |it| it.to_string());
            immutable(resource, "requested_vni", in_use, vni.to_string())?;
        }
        self.firewall(resource, wanted, current.policy())?;
        wanted.check_omissions(resource, current)?;
        let authentication = wanted.authentication_after(current.is_encrypted, current.authentication);
        let current = NetworkConfig::of(self.state, current);
        let mut set_pools = attachments(resource, wanted)?;
        set_pools.retain(|pool, _| current.pools.get(pool) != wanted.pools.get(pool));
        // Removing a pool drops the preference for it. Setting it again makes the state refuse that.
        let dangling = wanted.preferred_pool.clone().filter(|pool| !wanted.pools.contains_key(pool));
        let mut change = NetworkChange {
            description: changed(&current.description, &wanted.description),
            mtu: changed(&current.mtu, &wanted.mtu).flatten(),
            resilience: changed(&current.resilience, &wanted.resilience),
            detection: changed(&current.detection, &wanted.detection),
            shape: changed(&current.shape, &wanted.shape).map(Into::into),
            set_pools,
            remove_pools: removed_keys(&current.pools, &wanted.pools),
            prefer_pool: changed(&current.preferred_pool, &wanted.preferred_pool).or(dangling.map(Some)),
            gateway: changed(&current.gateway, &wanted.gateway).filter(Option::is_some),
            tunnels: wanted.tunnels.filter(|it| *it != current.tunnels.unwrap_or_default()),
            subnet: changed(&current.subnet, &wanted.subnet)
                .map(|subnet| subnet.map(|it| SubnetChange::between(current.subnet.as_ref(), &it).into())),
            interfaces: (wanted.interfaces.as_ref())
                .map(|new| interfaces::changes_between(&current.interfaces.clone().unwrap_or_default(), new))
                .unwrap_or_default(),
            ..NetworkChange::default()
        };
        with_options!(change = difference(current, wanted));
        change.authentication = difference(current.authentication, Some(authentication));
        // Another network of the file may take its VLAN.
        if current.gateway.is_some() && current.gateway != wanted.gateway {
            let (network, change) =
                (network.clone(), NetworkChange { gateway: Some(None), ..Default::default() });
            self.push(Phase::RemoveGateways, resource, Operation::UpdateNetwork { network, change });
        }
        if change != NetworkChange::default() {
            self.push(Phase::UpdateNetworks, resource, Operation::UpdateNetwork { network, change });
        }
        Ok(())
    }

    fn remove(&mut self, resource: &Resource) -> Result<(), ConfigError> {
        let force = self.request.force;
        let (phase, operation) = match resource.clone() {
            Resource::Network(network) => (Phase::RemoveNetworks, Operation::DeleteNetwork { network }),
            Resource::Host(host) => (Phase::RemoveHosts, Operation::RemoveHost { host, force }),
            Resource::Pool(pool) => (Phase::RemovePools, Operation::RemovePool { pool, force }),
            Resource::Cluster | Resource::Settings => {
                return Err(ConfigError::invalid(resource, "remove", "expected a pool, a host or a network"));
            }
        };
        self.push(phase, resource, operation);
        Ok(())
    }
}

impl NetworkConfig {
    pub(crate) fn spec(&self) -> Result<NetworkSpec, ConfigError> {
        Ok(with_options!(NetworkSpec {
            name: self.name.clone(),
            description: self.description.clone(),
            encapsulation: self.encapsulation,
            mtu: self.mtu,
            vni: self.requested_vni,
            resilience: self.resilience,
            detection: self.detection,
            shape: self.shape.into(),
            pools: attachments(&Resource::Network(self.name.clone()), self)?,
            preferred_pool: self.preferred_pool.clone(),
            gateway: self.gateway.clone(),
            tunnels: self.tunnels,
            subnet: self.subnet.clone().map(Box::new),
            interfaces: self.interfaces.clone().unwrap_or_default(),
            ..or_default(self)
        }))
    }
}

/// The pools of a network, each with its transport. The leader has replaced each `xapi_network` with its
/// transport, unless both were given, which is an error.
fn attachments(
    resource: &Resource,
    network: &NetworkConfig,
) -> Result<BTreeMap<Name, PoolAttachmentSpec>, ConfigError> {
    let specs = network.pools.iter().map(|(pool, wanted)| {
        let (Some(transport), None) = (wanted.transport.clone(), &wanted.xapi_network) else {
            let problem = "expected either `transport` or `xapi_network`";
            return Err(ConfigError::invalid(resource, format!("pools.{pool}"), problem));
        };
        Ok((pool.clone(), PoolAttachmentSpec { transport, preferred_host: wanted.preferred_host.clone() }))
    });
    specs.collect()
}

/// Refuses a new value for a field that can't be changed.
fn immutable<T: PartialEq + Display>(
    resource: &Resource,
    field: &str,
    current: T,
    wanted: T,
) -> Result<(), ConfigError> {
    if current == wanted {
        return Ok(());
    }
    let problem =
        format!("it can't be changed from {current} to {wanted}; keep it, or remove {resource} first");
    Err(ConfigError::invalid(resource, field, problem))
}

/// The wanted value, if it differs from the current one.
fn changed<T: PartialEq + Clone>(current: &T, wanted: &T) -> Option<T> {
    (current != wanted).then(|| wanted.clone())
}

fn removed_keys<K: Ord + Clone, A, B>(current: &BTreeMap<K, A>, wanted: &BTreeMap<K, B>) -> Vec<K> {
    current.keys().filter(|key| !wanted.contains_key(key)).cloned().collect()
}
