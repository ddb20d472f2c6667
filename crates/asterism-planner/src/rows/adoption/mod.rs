//! Finds the private networks of Xen Orchestra's plugin, and decides how they would be taken over. Pure: it
//! combines what pools and hosts show, and returns either the changes on each host, or why a network can't be
//! adopted. If a host can't be seen, nothing is assumed about it: an unknown tunnel could close a loop.

mod star;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    AdoptedNetwork, AdoptedPoolSpec, AdoptionSpec, Command, Encapsulation, Host, HostId, Name, NetworkState,
    ObservedHost, ObservedPool, Operation, PluginNetwork, PluginPort, PoolId, Reply, Shape, TransportName,
    Vni, XapiUuid,
};

use crate::{
    base::scope::Scope,
    rows::{diff::diff_within, drift::lines, target::Targets},
};
use star::{Centers, NoCenters};

/// The input of [`find`]: what pools and hosts show, and which networks the operator wants to adopt.
pub struct AdoptionInput<'a> {
    pub state: &'a NetworkState,
    /// Pools whose XAPI answers.
    pub pools: BTreeMap<PoolId, &'a ObservedPool>,
    /// Hosts whose OVSDB answers.
    pub hosts: BTreeMap<HostId, &'a ObservedHost>,
    /// The pools whose networks are to be adopted.
    pub asked: BTreeSet<PoolId>,
    /// Names that an operator chose, by the plugin's uuid.
    pub names: BTreeMap<XapiUuid, Name>,
    /// Only these networks, by label, name or the plugin's uuid. Empty: all.
    pub only: BTreeSet<String>,
}

/// One network of the plugin: its settings, and either what its adoption would change or why it can't be
/// adopted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdoptionCandidate {
    /// The uuid that the plugin gave the network.
    pub plugin: XapiUuid,
    /// The network's name in Xen Orchestra.
    pub label: String,
    /// The network's name in Asterism.
    pub name: Name,
    /// The tunnel type, as the plugin's keys in XAPI spell it.
    pub encapsulation: String,
    pub vni: Option<String>,
    pub mtu: i64,
    pub is_encrypted: bool,
    pub preferred_center: Option<HostId>,
    pub pools: Vec<FoundPool>,
    /// The operation for the log; `None` if the network can't be adopted.
    pub spec: Option<AdoptionSpec>,
    /// Why the network can't be adopted.
    pub problems: Vec<String>,
    /// Further remarks for the operator.
    pub notes: Vec<String>,
    /// The changes on each host, from the same comparison as for every change. No lines: no changes.
    pub hosts: Vec<(HostId, Vec<String>)>,
}

pub use AdoptionCandidate as Found;

/// The part of an [`AdoptionCandidate`] that is in one pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundPool {
    pub pool: PoolId,
    /// The uuid of the pool's network object (XAPI: `network.uuid`).
    pub uuid: XapiUuid,
    pub bridge: String,
    pub transport: Option<TransportName>,
}

/// Describes each sign that another SDN controller would take over the pool's hosts.
pub fn signs(pool: &ObservedPool) -> Vec<String> {
    let dialling = pool.controllers.iter().filter(|it| it.protocol != "pssl").map(|it| {
        format!(
            "SDN_controller makes the hosts connect to {} ({}) instead of listening",
            it.address, it.protocol
        )
    });
    dialling.collect()
}

/// How many of the plugin's networks in a pool are not adopted yet.
pub fn count(pool: &ObservedPool) -> usize {
    pool.plugin_networks.values().filter(|network| !network.has_our_key).count()
}

/// Finds the requested networks, in the order of the plugin's uuids. Earlier ones get their name and VNI
/// first.
pub fn find(input: &AdoptionInput<'_>) -> Vec<AdoptionCandidate> {
    let mut parts: BTreeMap<XapiUuid, Vec<(PoolId, &PluginNetwork)>> = BTreeMap::new();
    for (pool, seen) in &input.pools {
        for network in seen.plugin_networks.values().filter(|network| !network.has_our_key) {
            if !is_adopted(input.state, *pool, network.uuid) {
                parts.entry(network.plugin).or_default().push((*pool, network));
            }
        }
    }
    let mut after = input.state.clone();
    let mut found = Vec::new();
    for (plugin, parts) in parts {
        let Some((_, first)) = parts.first() else { continue };
        let name = input.names.get(&plugin).cloned().unwrap_or_else(|| free_name(&after, &first.label));
        let is_asked = parts.iter().any(|(pool, _)| input.asked.contains(pool));
        let keys = [first.label.clone(), name.to_string(), plugin.to_string()];
        let is_meant = input.only.is_empty() || keys.iter().any(|key| input.only.contains(key));
        if is_asked && is_meant {
            found.push(NetworkExaminer { input, name, plugin, parts: &parts }.examine(&mut after));
        }
    }
    found
}

fn is_adopted(state: &NetworkState, pool: PoolId, uuid: XapiUuid) -> bool {
    let mut attachments = state.networks().values().filter_map(|network| network.pools.get(&pool));
    attachments.any(|attachment| attachment.adopted.as_ref().is_some_and(|it| it.uuid == uuid))
}

/// A name that no network has, derived from a label.
fn free_name(state: &NetworkState, label: &str) -> Name {
    let spelt: String = label
        .chars()
        .map(|it| if it.is_ascii_alphanumeric() || ".-_".contains(it) { it } else { '-' })
        .skip_while(|it| !it.is_ascii_alphanumeric())
        .take(63)
        .collect();
    let name: Name = spelt
        .trim_end_matches('-')
        .parse()
        .or_else(|_| "private".parse())
        .expect("letters form a valid name");
    let others = (2..).map(|number| name.numbered(number));
    let mut names = [name.clone()].into_iter().chain(others);
    names.find(|name| state.network_named(name).is_none()).unwrap_or(name)
}

/// Decides whether and how one network of the plugin can be adopted.
struct NetworkExaminer<'a> {
    input: &'a AdoptionInput<'a>,
    name: Name,
    plugin: XapiUuid,
    /// The network's object in each pool that has one. Never empty.
    parts: &'a [(PoolId, &'a PluginNetwork)],
}

impl NetworkExaminer<'_> {
    /// `after` is the state with all earlier candidates adopted. This network is added to it if it can be
    /// adopted.
    fn examine(&self, after: &mut NetworkState) -> AdoptionCandidate {
        let (_, first) = self.parts[0];
        let pools = self.parts.iter().map(|(pool, network)| FoundPool {
            pool: *pool,
            uuid: network.uuid,
            bridge: network.bridge.clone(),
            transport: transports(network).into_iter().next(),
        });
        let mut found = AdoptionCandidate {
            plugin: self.plugin,
            label: first.label.clone(),
            name: self.name.clone(),
            encapsulation: encapsulation_of(first).to_owned(),
            vni: first.vni.clone(),
            mtu: first.mtu,
            is_encrypted: self.parts.iter().any(|(_, network)| network.is_encrypted),
            preferred_center: self.preferred(),
            pools: pools.collect(),
            spec: None,
            problems: Vec::new(),
            notes: Vec::new(),
            hosts: Vec::new(),
        };
        self.check_keys(&mut found);
        self.check_parts(&mut found);
        let Some(spec) = self.spec(&mut found) else { return found };
        self.predict(after, spec, &mut found);
        found
    }

    /// Reports the plugin's settings that are invalid or unsupported, or differ between pools.
    fn check_keys(&self, found: &mut AdoptionCandidate) {
        if found.is_encrypted {
            found.problems.push("it is encrypted, which is not supported yet".into());
        }
        for (pool, other) in self.parts {
            let (_, first) = self.parts[0];
            if encapsulation_of(other) != encapsulation_of(first) || other.vni != first.vni {
                let pool = self.input.state.pool_label(*pool);
                let problem = format!(
                    "pool {pool} uses a different encapsulation or VNI than the network's first pool"
                );
                found.problems.push(problem);
            }
        }
        if encapsulation(&found.encapsulation).is_none() {
            let problem = format!("its encapsulation, {}, is neither vxlan nor gre", found.encapsulation);
            found.problems.push(problem);
        }
        if vni(found.vni.as_deref()).is_none() {
            let text = found.vni.as_deref().unwrap_or("none");
            found.problems.push(format!("its VNI, {text}, is not between 1 and 16777215"));
        }
    }

    /// Reports pools that were not asked for or lack a single transport, and hosts that do not answer.
    fn check_parts(&self, found: &mut AdoptionCandidate) {
        for (pool, network) in self.parts {
            let label = self.input.state.pool_label(*pool);
            if !self.input.asked.contains(pool) {
                let problem = format!("it spans pool {label}, too: add --pool {label}");
                found.problems.push(problem);
            }
            let transports: Vec<String> = transports(network).iter().map(ToString::to_string).collect();
            match transports.len() {
                0 => found
                    .problems
                    .push(format!("pool {label} has no tunnel object for it, so its transport is unknown")),
                1 => {}
                _ => found.problems.push(format!(
                    "pool {label} has its tunnels on several transports, {}; one is supported",
                    transports.join(" and ")
                )),
            }
        }
        for host in self.hosts().filter(|host| !self.input.hosts.contains_key(&host.id)) {
            let host = self.input.state.host_label(host.id);
            found.problems.push(format!("host {host} does not answer, so its tunnels are unknown"));
        }
    }

    /// The hosts that the network spans.
    fn hosts(&self) -> impl Iterator<Item = &Host> {
        self.input
            .state
            .hosts()
            .values()
            .filter(|host| host.is_participant() && self.transport(host).is_some())
    }

    fn transport<'a>(&self, host: &'a Host) -> Option<&'a asterism_model::Transport> {
        let (_, network) = self.parts.iter().find(|(pool, _)| *pool == host.pool)?;
        host.transports.get(transports(network).first()?)
    }

    fn preferred(&self) -> Option<HostId> {
        let wanted = self.parts.iter().find_map(|(_, network)| network.preferred_center)?;
        self.hosts().find(|host| host.xapi.as_ref().is_some_and(|xapi| xapi.uuid == wanted)).map(|it| it.id)
    }

    /// The plugin's tunnels on a host.
    fn ports(&self, host: &Host) -> Vec<&PluginPort> {
        let network = self.parts.iter().find(|(pool, _)| *pool == host.pool).map(|(_, network)| network);
        let bridges = self.input.hosts.get(&host.id).map(|picture| picture.pool_bridges.values());
        let is_its = |name: &str, networks: &[XapiUuid]| {
            network.is_some_and(|network| network.bridge == name && networks.contains(&network.uuid))
        };
        let its = bridges.into_iter().flatten().find(|bridge| is_its(&bridge.name, &bridge.networks));
        its.map(|bridge| bridge.ports.values().collect()).unwrap_or_default()
    }

    /// The hosts to which a host has a tunnel of this network.
    fn peers(&self, host: &Host, found: &mut AdoptionCandidate) -> BTreeSet<HostId> {
        let mut peers = BTreeSet::new();
        for port in self.ports(host) {
            let option = |key| port.options.get(key).unwrap_or_default();
            if port.kind != found.encapsulation || Some(option("key")) != found.vni.as_deref() {
                continue;
            }
            let is_there = |it: &&Host| {
                self.transport(it)
                    .is_some_and(|transport| transport.address.to_string() == option("remote_ip"))
            };
            match self.hosts().find(is_there) {
                Some(peer) => drop(peers.insert(peer.id)),
                None => found.problems.push(format!(
                    "port {} of host {} leads to {}, which is not a known host: add its pool first, or remove the port",
                    port.name,
                    self.input.state.host_label(host.id),
                    option("remote_ip"),
                )),
            }
        }
        peers
    }

    /// Infers the centers from the tunnels, and describes the adoption. `None` if the network has any
    /// problem.
    fn spec(&self, found: &mut AdoptionCandidate) -> Option<AdoptionSpec> {
        let hosts: Vec<&Host> = self.hosts().collect();
        let mut tunnels: BTreeSet<(HostId, HostId)> = BTreeSet::new();
        for host in &hosts {
            tunnels.extend(self.peers(host, found).into_iter().map(|peer| (host.id, peer)));
        }
        let Centers { root, shape, centers } =
            match star::infer_centers(&hosts, &tunnels, found.preferred_center) {
                Ok(centers) => centers,
                Err(NoCenters::NoHosts) => {
                    found.problems.push("no host of its pools has its transport".into());
                    return None;
                }
                Err(NoCenters::NotAStar(links)) => {
                    let label = |host: &HostId| self.input.state.host_label(*host);
                    let links: Vec<String> = links
                        .iter()
                        .map(|(one, other)| format!("{} - {}", label(one), label(other)))
                        .collect();
                    found.problems.push(format!("its tunnels do not form a star: {}", links.join(", ")));
                    return None;
                }
            };
        if shape == Shape::OneStar {
            found.notes.push("one star over the hosts of all pools, as it is now".into());
        }
        if !found.problems.is_empty() {
            return None;
        }
        let encapsulation = encapsulation(&found.encapsulation)?;
        let mut pools = BTreeMap::new();
        for part in &found.pools {
            let center = self.input.state.hosts().get(centers.get(&part.pool)?)?;
            let spec = AdoptedPoolSpec {
                network: AdoptedNetwork { uuid: part.uuid, bridge: part.bridge.clone() },
                transport: part.transport.clone()?,
                center: center.name.clone(),
            };
            pools.insert(self.pool_name(part.pool)?, spec);
        }
        let root = self.input.state.hosts().get(&root)?;
        Some(AdoptionSpec {
            name: self.name.clone(),
            plugin: self.plugin,
            encapsulation,
            mtu: self.mtu(encapsulation, &hosts, found),
            vni: vni(found.vni.as_deref())?,
            shape,
            pools,
            pool_center: self.pool_name(root.pool)?,
        })
    }

    fn pool_name(&self, pool: PoolId) -> Option<Name> {
        self.input.state.pools().get(&pool).map(|pool| pool.name.clone())
    }

    /// The network's MTU, limited to what its transports can carry.
    fn mtu(&self, encapsulation: Encapsulation, hosts: &[&Host], found: &mut AdoptionCandidate) -> u16 {
        let asked = u16::try_from(found.mtu).unwrap_or(u16::MAX);
        let carried = hosts.iter().filter_map(|host| self.transport(host));
        let carried = carried
            .map(|it| it.mtu.saturating_sub(encapsulation.overhead(it.address)))
            .min()
            .unwrap_or(asked);
        if carried < asked {
            found.notes.push(format!(
                "MTU {asked} becomes {carried}, the most that its transports carry; running VMs keep their MTU until \
                their interfaces are plugged again"
            ));
        }
        asked.min(carried)
    }

    /// Applies the adoption to a copy of the state, and compares the hosts with their new targets.
    fn predict(&self, after: &mut NetworkState, spec: AdoptionSpec, found: &mut AdoptionCandidate) {
        let operation = Operation::AdoptNetworks { networks: vec![spec.clone()] };
        let mut tried = after.clone();
        let command = Command { caller: None, request: None, at: tried.clock(), operation };
        if let Reply::Refused(refusal) = tried.apply(&command) {
            return found.problems.push(refusal.to_string());
        }
        let Some(network) = tried.network_named(&spec.name) else { return };
        let targets = Targets::of(&tried);
        let scope = Scope::Networks([network.id].into());
        for host in self.hosts() {
            let Some(picture) = self.input.hosts.get(&host.id) else { continue };
            let target = targets.part(host.id, [network].into_iter());
            let difference = diff_within(&scope, &target, picture);
            let mut descriptions = lines(&difference.diff);
            descriptions.extend(difference.conflicts.iter().map(ToString::to_string));
            descriptions.extend(self.strays(host, &target).map(|name| {
                format!("- port {name}: it is not part of the network's star, and is removed once the star is complete")
            }));
            found.hosts.push((host.id, descriptions));
        }
        found.spec = Some(spec);
        *after = tried;
    }

    /// Ports that do not belong to any tunnel of the host's target.
    fn strays<'a>(
        &'a self,
        host: &'a Host,
        target: &'a asterism_model::HostTarget,
    ) -> impl Iterator<Item = &'a str> {
        let tunnels =
            || target.bridges.values().filter_map(|it| it.adoption.as_ref()).flat_map(|it| &it.tunnels);
        let is_known = move |port: &&PluginPort| tunnels().any(|it| it.is_at(&port.kind, &port.options));
        let ports = self.ports(host).into_iter().filter(move |port| !is_known(port));
        ports.map(|port| port.name.as_str())
    }
}

fn encapsulation_of(network: &PluginNetwork) -> &str {
    network.encapsulation.as_deref().unwrap_or("gre")
}

fn encapsulation(text: &str) -> Option<Encapsulation> {
    text.parse().ok().filter(|it: &Encapsulation| it.is_known_to_xapi())
}

fn vni(text: Option<&str>) -> Option<Vni> {
    Vni::new(text?.parse().ok()?)
}

/// The transports of a network's tunnels in one pool; exactly one in a valid network.
fn transports(network: &PluginNetwork) -> Vec<TransportName> {
    let found: BTreeSet<&TransportName> =
        network.tunnels.values().filter_map(|tunnel| tunnel.transport.as_ref()).collect();
    found.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests;
