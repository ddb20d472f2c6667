//! The running laboratory and lookup of its nodes. See [`faults`] for faults, [`vms`] and
//! [`migration`] for VMs, and [`watch`] for measurements.
//!
//! A sandbox holds one laboratory. Every wait has a deadline, and every error names the operation and the
//! node. Dropping the laboratory kills its daemons; the rest ends with the sandbox.

mod faults;
mod migration;
mod vlan;
mod vms;
mod watch;

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use crate::{
    address::HostName,
    builder::{LabBuilder, OvsdbAuthority},
    control::ControlPair,
    controller::Controller,
    error::{LabError, Result},
    fabric::Fabric,
    files,
    host::{Host, HostState, MuteHost, OvsdbListen},
    intruder::Intruder,
    netns::Netns,
    operator::Operator,
    pki::Authority,
    sites::Sites,
    tool::{Output, Tool},
    vm::Vm,
    xapi::XapiPool,
};

pub use migration::{Migrated, Migrating, Migration};
pub use vlan::{OFFICE, TAG as OFFICE_TAG};
pub use watch::AllRows;

/// A running laboratory.
#[derive(Debug)]
pub struct Lab {
    pub(crate) dir: PathBuf,
    pub(crate) fabric: Fabric,
    pub(crate) listen: Listening,
    pub(crate) hosts: BTreeMap<HostName, Host>,
    /// By the pool's number.
    pub(crate) xapi: BTreeMap<u8, XapiPool>,
    pub(crate) mutes: BTreeMap<HostName, MuteHost>,
    pub(crate) vms: BTreeMap<String, Vm>,
    pub(crate) vms_made: u16,
    pub(crate) controllers: BTreeMap<u8, Controller>,
    /// The CA of the controllers and the operator.
    pub(crate) authority: Authority,
    pub(crate) operator: Operator,
    pub(crate) intruder: Intruder,
    /// Built for the first probes that need it.
    pub(crate) control: OnceLock<ControlPair>,
    pub(crate) vlan: Option<vlan::Vlan>,
    pub(crate) sites: Sites,
    /// See [`LabBuilder::shared_tunnels`].
    pub(crate) has_own_tunnels: bool,
}

/// How the OVSDBs of hosts listen.
#[derive(Debug)]
pub(crate) struct Listening {
    /// Number of XAPI pools, starting at `p1`.
    pub xapi_pools: u8,
    /// Whether hosts of static pools use TLS.
    pub is_tls: bool,
    pub authority: Option<OvsdbAuthority>,
}

impl Lab {
    /// Starts configuring a laboratory.
    pub fn builder() -> LabBuilder {
        LabBuilder::default()
    }

    /// Directory of all files of this run, in the sandbox's own memory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Copies configurations, logs and databases out of the sandbox.
    ///
    /// # Errors
    /// When they cannot be copied.
    pub fn keep_files(&self, to: &Path) -> Result<()> {
        files::create_dir(to)?;
        let from = format!("{}/.", self.dir.display());
        Tool::new("cp").args(["--recursive", "--no-dereference"]).arg(from).arg(to).run("copying").map(drop)
    }

    /// Prints the end of each controller's log to standard error.
    pub fn show_logs(&self) {
        for controller in self.controllers() {
            eprintln!("--- c{}:\n{}", controller.node(), controller.log_tail(15));
        }
    }

    pub fn fabric(&self) -> &Fabric {
        &self.fabric
    }

    pub fn intruder(&self) -> &Intruder {
        &self.intruder
    }

    // Hosts.

    pub fn hosts(&self) -> impl Iterator<Item = &Host> {
        self.hosts.values()
    }

    pub fn host_names(&self) -> Vec<HostName> {
        self.hosts.keys().copied().collect()
    }

    /// The hosts that are neither dead nor frozen.
    pub fn running_hosts(&self) -> impl Iterator<Item = &Host> {
        self.hosts().filter(|host| host.state() == HostState::Running)
    }

    /// The hosts that are dead or frozen.
    pub fn stopped_hosts(&self) -> Vec<HostName> {
        self.hosts().filter(|host| host.state() != HostState::Running).map(Host::name).collect()
    }

    /// # Errors
    /// [`LabError::Unknown`] with the valid names.
    pub fn host(&self, name: HostName) -> Result<&Host> {
        self.hosts.get(&name).ok_or_else(|| unknown("host", name, self.hosts.keys()))
    }

    /// Mutable access, for faults that involve only this host.
    ///
    /// # Errors
    /// [`LabError::Unknown`] with the valid names.
    pub fn host_mut(&mut self, name: HostName) -> Result<&mut Host> {
        let known: Vec<HostName> = self.hosts.keys().copied().collect();
        self.hosts.get_mut(&name).ok_or_else(|| unknown("host", name, known))
    }

    /// Where the OVSDB of a host, mute or not, is reached over the management network, as OVS writes it.
    ///
    /// # Errors
    /// [`LabError::Unknown`] with the valid names.
    pub fn ovsdb_remote(&self, name: HostName) -> Result<String> {
        match self.mutes.get(&name) {
            Some(mute) => Ok(mute.ovsdb_remote()),
            None => Ok(self.host(name)?.ovsdb_remote()),
        }
    }

    /// Whether a pool's hosts are listed by a XAPI, and not by the operator.
    pub fn is_behind_xapi(&self, pool: u8) -> bool {
        self.xapi.contains_key(&pool)
    }

    /// The XAPI of a pool.
    ///
    /// # Errors
    /// [`LabError::Unknown`] with the pools that have one.
    pub fn xapi(&self, pool: u8) -> Result<&XapiPool> {
        let known = self.xapi.keys().map(|pool| format!("p{pool}"));
        self.xapi.get(&pool).ok_or_else(|| unknown("XAPI pool", format!("p{pool}"), known))
    }

    /// Starts a host with the next free number in a new or existing pool. The host joins the pool's XAPI, if
    /// any.
    ///
    /// # Errors
    /// When it does not start.
    pub fn add_host(&mut self, pool: u8) -> Result<HostName> {
        let name = self.add_starting_host(pool)?;
        if let Some(xapi) = self.xapi.get(&pool) {
            xapi.simulator().finish_join(&name.host_name());
        }
        Ok(name)
    }

    /// Like [`Lab::add_host`], but a XAPI host stays disabled, and has not copied its master's tunnels yet.
    ///
    /// # Errors
    /// When it cannot be created.
    pub fn add_starting_host(&mut self, pool: u8) -> Result<HostName> {
        let name = self.free_name(pool)?;
        let listen = self.listen.of(name)?;
        let host = Host::build(name, &self.fabric, &self.dir.join(name.flat()), listen)?;
        self.hosts.insert(name, host);
        self.join_site_of_pool(name)?;
        introduce_all(&mut self.hosts)?;
        if let Some(xapi) = self.xapi.get(&pool) {
            xapi.begin_join(self.host(name)?)?;
        }
        Ok(name)
    }

    /// Adds another transport address to the host.
    ///
    /// # Errors
    /// When there is no such host, or `ip` fails.
    pub fn add_address(&mut self, name: HostName, address: Ipv4Addr) -> Result<()> {
        self.host_mut(name)?.add_address(address)?;
        self.hosts.values_mut().try_for_each(|host| host.meet([(address, name)]))
    }

    /// Adds a host whose OVSDB accepts connections and never answers.
    ///
    /// # Errors
    /// When it cannot be created.
    pub fn add_mute_host(&mut self, pool: u8) -> Result<&MuteHost> {
        let name = self.free_name(pool)?;
        let mute = MuteHost::build(name, &self.fabric)?;
        self.mutes.insert(name, mute);
        self.join_site_of_pool(name)?;
        Ok(&self.mutes[&name])
    }

    // Controllers.

    pub fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.controllers.values()
    }

    pub fn controllers_mut(&mut self) -> impl Iterator<Item = &mut Controller> {
        self.controllers.values_mut()
    }

    /// # Errors
    /// [`LabError::Unknown`] with the valid numbers.
    pub fn controller_mut(&mut self, node: u8) -> Result<&mut Controller> {
        let known: Vec<String> = self.controllers.keys().map(|node| format!("c{node}")).collect();
        self.controllers.get_mut(&node).ok_or_else(|| unknown("controller", format!("c{node}"), known))
    }

    /// Runs `asterctl` on the operator's machine against all controllers, whatever its exit code.
    ///
    /// # Errors
    /// When it is not built, or does not end.
    pub fn asterctl(&self, args: &[&str]) -> Result<Output> {
        self.operator.asterctl(&self.endpoints())?.args(args).output("asking the controllers")
    }

    /// Runs `asterctl` and returns its standard output. A non-zero exit code is an error.
    ///
    /// # Errors
    /// As [`Lab::asterctl`], and when it fails.
    pub fn asterctl_ok(&self, args: &[&str]) -> Result<String> {
        self.operator.asterctl(&self.endpoints())?.args(args).run("asking the controllers")
    }

    /// Like [`Lab::asterctl_ok`], with arguments that are separated by spaces.
    ///
    /// # Errors
    /// As [`Lab::asterctl_ok`].
    pub fn ctl(&self, line: &str) -> Result<String> {
        self.asterctl_ok(&line.split_whitespace().collect::<Vec<_>>())
    }

    /// Gives the operator the `asterctl` of the current build.
    pub fn upgrade_asterctl(&mut self) {
        self.operator.program = None;
    }

    /// The CA of the controllers and the operator.
    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Environment in which `asterctl` reaches the controllers without flags.
    pub fn operator_environment(&self) -> Vec<(&'static str, String)> {
        self.operator.environment(&self.endpoints())
    }

    /// The operator's namespace and certificate.
    pub fn operator(&self) -> &Operator {
        &self.operator
    }

    /// Addresses of all controllers.
    pub fn endpoints(&self) -> Vec<std::net::SocketAddrV4> {
        self.controllers.values().map(Controller::endpoint).collect()
    }

    // Names.

    /// Namespace of anything that has one: `p1/h1`, `c1`, `operator`, `outsider`, `fabric`, or a VM's name.
    ///
    /// # Errors
    /// [`LabError::Unknown`] with all names.
    pub fn netns(&self, node: &str) -> Result<Netns> {
        let host = node.parse::<HostName>().ok();
        let of_host = host.and_then(|name| self.hosts.get(&name).map(Host::netns));
        let of_mute = || host.and_then(|name| self.mutes.get(&name).map(MuteHost::netns));
        let of_vm = || self.vm(node).ok().map(Vm::netns);
        let of_controller = || {
            let number = node.strip_prefix('c')?.parse().ok()?;
            self.controllers.get(&number).map(Controller::netns)
        };
        let of_other = || match node {
            "operator" => Some(self.operator.netns()),
            "outsider" => Some(self.intruder.netns()),
            "fabric" => Some(self.fabric.netns()),
            _ => None,
        };
        let found = of_host.or_else(of_mute).or_else(of_vm).or_else(of_controller).or_else(of_other);
        found.cloned().ok_or_else(|| {
            let hosts = self.hosts.keys().chain(self.mutes.keys()).map(ToString::to_string);
            let controllers = self.controllers.keys().map(|node| format!("c{node}"));
            let others = ["operator", "outsider", "fabric"].map(str::to_owned);
            unknown("node", node, hosts.chain(controllers).chain(self.vms.keys().cloned()).chain(others))
        })
    }

    /// Name of a node in the fabric, once it is known to exist.
    fn node(&self, node: &str) -> Result<String> {
        Ok(self.netns(node)?.name().to_owned())
    }

    fn free_name(&self, pool: u8) -> Result<HostName> {
        let taken = |name: &HostName| self.hosts.contains_key(name) || self.mutes.contains_key(name);
        let mut names = (1..=crate::address::HOSTS_MAX).map(|host| HostName::new(pool, host));
        let free = names.find(|name| !taken(name));
        // The parser checks the limits of the address plan.
        free.ok_or_else(|| LabError::Invalid { what: format!("pool p{pool} is full") })?.to_string().parse()
    }
}

/// Fills each host's neighbour cache with all other hosts.
pub(crate) fn introduce_all(hosts: &mut BTreeMap<HostName, Host>) -> Result<()> {
    let names: Vec<HostName> = hosts.keys().copied().collect();
    hosts.values_mut().try_for_each(|host| host.introduce(names.iter().copied()))
}

impl Listening {
    pub(crate) fn of(&self, name: HostName) -> Result<OvsdbListen> {
        let is_xapi = name.pool <= self.xapi_pools;
        match &self.authority {
            Some(authority) if is_xapi => Ok(OvsdbListen::ConfiguredByPool(authority.issue(name)?)),
            Some(authority) if self.is_tls => Ok(OvsdbListen::Tls(authority.issue(name)?)),
            Some(_) | None => Ok(OvsdbListen::Tcp),
        }
    }
}

pub(crate) fn unknown<T: ToString>(
    kind: &'static str,
    name: impl ToString,
    known: impl IntoIterator<Item = T>,
) -> LabError {
    let known: Vec<_> = known.into_iter().map(|name| name.to_string()).collect();
    LabError::Unknown { kind, name: name.to_string(), known: known.join(", ") }
}
