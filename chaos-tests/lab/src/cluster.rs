//! Initializes the cluster, registers hosts and queries status through the real `asterctl`.
//!
//! Reads only the stable JSON output (`api: asterism/v1`).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde::de::DeserializeOwned;

use crate::{
    address::HostName,
    answers::{
        ClusterStatus, ControllerProgress, ControllerStatus, Event, Fence, HostAnswer, HostStatus,
        NetworkStatus, Reactions, TopologyStatus,
    },
    builder::LabBuilder,
    controller::Controller,
    error::{LabError, Result},
    fabric::Underlay,
    files,
    host::TRANSPORT_BRIDGE,
    lab::Lab,
    wait::until,
    xapi::{self, XAPI_PASSWORD, XAPI_USER},
};

/// Name of the hosts' transport, as in `--pool p1:storage`.
pub const TRANSPORT: &str = "storage";
/// Time for new controllers to start listening, with a margin for a busy machine.
const READY: Duration = Duration::from_secs(30);

impl LabBuilder {
    /// # Errors
    /// As [`Self::build`] and [`Lab::bootstrap_cluster`], which it calls.
    pub fn bootstrap(self) -> Result<Lab> {
        let lab = self.build()?;
        lab.bootstrap_cluster().map(|()| lab)
    }
}

impl Lab {
    /// Initializes the cluster and registers all pools and hosts.
    ///
    /// # Errors
    /// When the controllers do not listen within 30 s, or refuse something.
    pub fn bootstrap_cluster(&self) -> Result<()> {
        self.bootstrap_cluster_of(&self.controllers().map(Controller::node).collect::<Vec<_>>())
    }

    /// Like [`Lab::bootstrap_cluster`], with only these controllers as members.
    ///
    /// # Errors
    /// When the controllers do not listen within 30 s, or refuse something.
    pub fn bootstrap_cluster_of(&self, nodes: &[u8]) -> Result<()> {
        self.init_cluster_of(nodes)?;
        if self.has_own_tunnels {
            self.asterctl_ok(&["settings", "--default-tunnels", "own"])?;
        }
        let is_static = |name: &HostName| !self.xapi.contains_key(&name.pool);
        let names = || self.hosts().map(|host| host.name());
        let static_pools: BTreeSet<String> = names().filter(is_static).map(HostName::pool_name).collect();
        for pool in static_pools {
            self.asterctl_ok(&["pool", "add", &pool, "--wait", "committed"])?;
        }
        names().filter(is_static).try_for_each(|name| self.register_host(name))?;
        self.xapi.keys().try_for_each(|pool| self.register_xapi_pool(*pool))
    }

    /// Registers a XAPI pool by its master's address and waits until the controllers list its hosts.
    ///
    /// # Errors
    /// When the controllers refuse, or do not list the hosts within 30 s.
    pub fn register_xapi_pool(&self, pool: u8) -> Result<()> {
        let (name, url) = (format!("p{pool}"), xapi::url(HostName::new(pool, 1)));
        let password = self.dir.join("xapi-password");
        files::write(&password, XAPI_PASSWORD)?;
        let (password, user) = (password.display().to_string(), XAPI_USER);
        let words = ["pool", "add", &name, "--xapi", &url, "--user", user, "--password-file", &password];
        self.asterctl_ok(&[words.as_slice(), &["--trust-on-first-use", "--wait", "committed"]].concat())?;
        let own = self.hosts().map(|host| host.name()).filter(|host| host.pool == pool);
        let own: BTreeSet<String> = own.map(|host| host.to_string()).collect();
        until(format!("the hosts of {name} are listed"), READY, || {
            let hosts: Vec<NamedHost> = self.ask_json_list(&["host", "list"])?;
            let listed: BTreeSet<String> = hosts.into_iter().map(|host| host.name).collect();
            if own.is_subset(&listed) { Ok(()) } else { Err(format!("listed: {listed:?}")) }
        })
    }

    /// The pool's `--pool` argument for `network create`: `p1:xenbr0`, `p3:storage`.
    pub fn attachment(&self, pool: u8) -> String {
        let transport = if self.xapi.contains_key(&pool) { TRANSPORT_BRIDGE } else { TRANSPORT };
        format!("p{pool}:{transport}")
    }

    /// Creates a network over these pools, with further options, and returns its id.
    ///
    /// # Errors
    /// When the controllers refuse.
    pub fn create_network(&self, name: &str, pools: &[u8], options: &[&str]) -> Result<u32> {
        let pools: Vec<String> = pools.iter().map(|pool| self.attachment(*pool)).collect();
        let pools: Vec<&str> = pools.iter().flat_map(|pool| ["--pool", pool]).collect();
        self.asterctl_ok(&[["network", "create", name].as_slice(), &pools, options].concat())?;
        Ok(self.network(name)?.id)
    }

    /// Initializes an empty cluster.
    ///
    /// # Errors
    /// When the controllers do not listen within 30 s, or refuse.
    pub fn init_cluster(&self) -> Result<()> {
        self.init_cluster_of(&self.controllers().map(Controller::node).collect::<Vec<_>>())
    }

    fn init_cluster_of(&self, nodes: &[u8]) -> Result<()> {
        // A fixed id lets the controllers recognize a retry.
        let id = random_cluster_id()?;
        let members: Vec<String> = self
            .controllers()
            .filter(|controller| nodes.contains(&controller.node()))
            .map(Controller::as_member)
            .collect();
        let members = members.iter().flat_map(|member| ["--controller", member.as_str()]);
        let words: Vec<&str> = ["cluster", "init", "--cluster-id", &id].into_iter().chain(members).collect();
        until("the controllers become a cluster", READY, || {
            self.asterctl_ok(&words).map_err(|error| error.chain())
        })?;
        self.wait_for_leader(READY).map(drop)
    }

    /// Registers a host. Its pool must be registered already.
    ///
    /// # Errors
    /// When the controllers refuse.
    pub fn register_host(&self, name: HostName) -> Result<()> {
        self.register_host_at(name, &self.ovsdb_remote(name)?)
    }

    /// Registers a host whose OVSDB is at `remote`.
    ///
    /// # Errors
    /// When the controllers refuse.
    pub fn register_host_at(&self, name: HostName, remote: &str) -> Result<()> {
        let mtu = self.fabric.mtu(Underlay::Transport);
        let transport = format!("{TRANSPORT}={},mtu={mtu}", name.transport());
        let words = ["host", "add", &name.to_string(), "--ovsdb", remote, "--transport", &transport];
        self.asterctl_ok(&[words.as_slice(), &["--datapath", "netdev", "--wait", "committed"]].concat())
            .map(drop)
    }

    /// Waits until a controller leads, and returns its number.
    ///
    /// # Errors
    /// [`LabError::Deadline`] with the last status of the controllers.
    pub fn wait_for_leader(&self, deadline: Duration) -> Result<u8> {
        until("a leader", deadline, || {
            let status = self.cluster_status()?;
            let leads = |controller: &&ControllerStatus| {
                controller.status.as_ref().is_some_and(|state| state.role == "leader")
            };
            let leader = status.replicas.iter().find(leads).map(|controller| controller.node);
            leader
                .and_then(|node| u8::try_from(node).ok())
                .ok_or_else(|| format!("no controller leads: {status:?}"))
        })
    }

    /// Waits until all controllers answer and have applied the same log to the same state; returns that
    /// state's revision.
    ///
    /// # Errors
    /// [`LabError::Deadline`] with the progress of each controller.
    pub fn wait_for_all_controllers(&self, deadline: Duration) -> Result<u64> {
        until("all controllers hold the same state", deadline, || {
            let status = self.cluster_status()?;
            let states: Vec<&ControllerProgress> =
                status.replicas.iter().filter_map(|controller| controller.status.as_ref()).collect();
            let equal = |pair: &[&ControllerProgress]| {
                (pair[0].applied_index, &pair[0].digest) == (pair[1].applied_index, &pair[1].digest)
            };
            let all = states.len() == status.replicas.len() && states.windows(2).all(equal);
            all.then(|| states.first().map(|state| state.revision))
                .flatten()
                .ok_or_else(|| format!("{states:?}"))
        })
    }

    /// The role that a controller reports; `None` while it is unreachable.
    ///
    /// # Errors
    /// When no controller answers.
    pub fn role_of(&self, node: u8) -> Result<Option<String>> {
        let status = self.cluster_status()?;
        let controller = status.replicas.into_iter().find(|controller| controller.node == u64::from(node));
        Ok(controller.and_then(|controller| controller.status).map(|state| state.role))
    }

    /// The leader's view of a host.
    ///
    /// # Errors
    /// When no controller answers, or there is no such host.
    pub fn host_status(&self, name: HostName) -> Result<HostStatus> {
        let answer: HostAnswer = self.ask_json(&["host", "show", &name.to_string()])?;
        answer.status.ok_or_else(|| LabError::Unreadable {
            what: format!("asterctl host show {name}"),
            problem: "the status is missing".into(),
        })
    }

    /// # Errors
    /// When no controller answers.
    pub fn cluster_status(&self) -> Result<ClusterStatus> {
        self.ask_json(&["controller", "status"])
    }

    /// # Errors
    /// When no controller answers, or there is no such network.
    pub fn network(&self, name: &str) -> Result<NetworkStatus> {
        self.ask_json(&["network", "show", name])
    }

    /// # Errors
    /// When no controller answers, or there is no such network.
    pub fn topology(&self, network: &str) -> Result<TopologyStatus> {
        self.ask_json(&["topology", network])
    }

    /// # Errors
    /// When no controller answers, or the network has no root.
    pub fn root(&self, network: &str) -> Result<HostName> {
        let missing = || LabError::Invalid { what: format!("{network} has no root") };
        self.topology(network)?.root.ok_or_else(missing)?.parse()
    }

    /// The star-centers of a network, by pool name.
    ///
    /// # Errors
    /// When no controller answers, or a host name is invalid.
    pub fn star_centers(&self, network: &str) -> Result<BTreeMap<String, HostName>> {
        let stars = self.topology(network)?.stars.into_iter();
        stars
            .filter_map(|star| Some((star.pool, star.center?.holder.parse())))
            .map(|(pool, host)| Ok((pool, host?)))
            .collect()
    }

    /// All star-centers and standbys of a network.
    ///
    /// # Errors
    /// As [`Lab::star_centers`].
    pub fn role_holders(&self, network: &str) -> Result<BTreeSet<HostName>> {
        let stars = self.topology(network)?.stars.into_iter();
        let role_holders = stars.flat_map(|star| [star.center.map(|center| center.holder), star.standby]);
        role_holders.flatten().map(|host| host.parse()).collect()
    }

    /// The hosts that are neither a star-center nor a standby of a network, ordered by name.
    ///
    /// # Errors
    /// As [`Lab::star_centers`].
    pub fn leaves(&self, network: &str) -> Result<Vec<HostName>> {
        let role_holders = self.role_holders(network)?;
        Ok(self.hosts.keys().copied().filter(|host| !role_holders.contains(host)).collect())
    }

    /// What leaders have done inside pools so far. Unlike the roles, this shows a center that moved and
    /// returned.
    ///
    /// # Errors
    /// When no controller answers.
    pub fn reactions_in_pools(&self) -> Result<Reactions> {
        let mut reactions = Reactions::default();
        for line in self.ctl("events -o json")?.lines() {
            let Event { event, text } = serde_json::from_str(line)
                .map_err(|error| unreadable(&["events"], &format!("{error}: {line}")))?;
            match event.as_str() {
                "star_center_elected" => reactions.centers.push(text),
                "host_bfd_limited" => reactions.bfd.push(text),
                _ => {}
            }
        }
        Ok(reactions)
    }

    /// The fence of each running host that has one.
    ///
    /// # Errors
    /// When a host's database does not answer.
    pub fn fences(&self) -> Result<BTreeMap<HostName, Fence>> {
        let mut fences = BTreeMap::new();
        for host in self.running_hosts() {
            let fence = host.vsctl().fence()?.as_deref().and_then(Fence::parse);
            fences.extend(fence.map(|fence| (host.name(), fence)));
        }
        Ok(fences)
    }

    /// Waits until a new leader has claimed every running host in `before`, which raises the fence's epoch.
    ///
    /// # Errors
    /// [`LabError::Deadline`] with the unclaimed hosts.
    pub fn wait_for_new_epoch(&self, before: &BTreeMap<HostName, Fence>, deadline: Duration) -> Result<()> {
        until("a new leader claims every host", deadline, || {
            let after = self.fences()?;
            let behind = after
                .iter()
                .filter(|(name, fence)| before.get(name).is_some_and(|old| fence.epoch <= old.epoch));
            let behind: Vec<String> =
                behind.map(|(name, fence)| format!("{name} at epoch {}", fence.epoch)).collect();
            if behind.is_empty() { Ok(()) } else { Err(behind.join(", ")) }
        })
    }

    pub(crate) fn ask_json<T: DeserializeOwned>(&self, words: &[&str]) -> Result<T> {
        let mut document = self.ask_document(words)?;
        // A single object is printed either directly or as a list of one.
        let alone = document.get_mut("items").and_then(|items| items.get_mut(0)).map(serde_json::Value::take);
        parse_answer(words, alone.unwrap_or(document))
    }

    /// Runs a list command and parses its items.
    pub(crate) fn ask_json_list<T: DeserializeOwned>(&self, words: &[&str]) -> Result<Vec<T>> {
        let mut document = self.ask_document(words)?;
        let items = document.get_mut("items").map(serde_json::Value::take);
        parse_answer(words, items.unwrap_or_else(|| vec![document].into()))
    }

    fn ask_document(&self, words: &[&str]) -> Result<serde_json::Value> {
        let text = self.asterctl_ok(&[words, &["-o", "json"]].concat())?;
        serde_json::from_str(&text).map_err(|error| unreadable(words, &format!("{error}: {text}")))
    }
}

fn parse_answer<T: DeserializeOwned>(words: &[&str], document: serde_json::Value) -> Result<T> {
    let text = document.to_string();
    serde_json::from_value(document).map_err(|error| unreadable(words, &format!("{error}: {text}")))
}

fn unreadable(words: &[&str], problem: &str) -> LabError {
    LabError::Unreadable { what: format!("asterctl {} -o json", words.join(" ")), problem: problem.into() }
}

/// An item of the host list.
#[derive(serde::Deserialize)]
struct NamedHost {
    name: String,
}

/// 32 random hexadecimal digits.
fn random_cluster_id() -> Result<String> {
    let uuid = std::fs::read_to_string("/proc/sys/kernel/random/uuid")
        .map_err(|source| LabError::io("reading a random id", source))?;
    Ok(uuid.chars().filter(char::is_ascii_hexdigit).collect())
}
