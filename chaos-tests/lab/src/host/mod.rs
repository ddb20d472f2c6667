//! A hypervisor host: a network namespace with its own `ovsdb-server` and `ovs-vswitchd` (userspace
//! datapath).
//!
//! Laid out as XCP-ng does: the transport bridge `xenbr0` holds the transport address, the NIC `eth0` is its
//! port, and OVSDB listens on the management address. Faults of the host itself (death, freeze, reboot) live
//! here; faults of its cables in [`crate::fabric`].

mod daemons;
mod mute;
mod rpc_log;
pub(crate) mod unixctl;
mod vsctl;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, TcpStream},
    path::{Path, PathBuf},
    time::Duration,
};

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::{
    address::{HostName, OVSDB_PORT, PREFIX},
    daemon::Daemon,
    error::{LabError, Result},
    fabric::{Fabric, Underlay},
    files,
    netns::Netns,
    pki::Identity,
    process::cpu_time,
    rows::{self, Journal, RowSnapshot},
    sandbox,
};

pub use mute::MuteHost;
pub use vsctl::{BridgeRef, Vsctl};

/// The bridge that holds a host's transport address.
pub const TRANSPORT_BRIDGE: &str = "xenbr0";
/// The bridge and the NIC with the VLANs of the site, on hosts that have them.
pub const SITE_BRIDGE: &str = "xenbr2";
pub const SITE_NIC: &str = "eth2";

/// How a host's OVSDB listens on its management address.
#[derive(Clone, Debug)]
pub enum OvsdbListen {
    /// Plain TCP, as `ptcp:6640`.
    Tcp,
    /// TLS with the given files and the ciphers of XCP-ng, as `pssl:6640`.
    Tls(Identity),
    /// Listens only after the pool's XAPI introduces an SDN controller, with the pool's settings and this
    /// certificate.
    ConfiguredByPool(Identity),
}

/// Selects the daemons of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemons {
    /// Management and forwarding both stop.
    Both,
    /// Only the database stops; forwarding continues.
    Ovsdb,
    /// Only the switch stops; the database answers with the switch's last reports.
    Switch,
}

/// State of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostState {
    Running,
    Frozen(Daemons),
    Dead,
}

/// A host with real Open vSwitch.
#[derive(Debug)]
pub struct Host {
    name: HostName,
    netns: Netns,
    dir: PathBuf,
    listen: OvsdbListen,
    state: HostState,
    ovsdb: Option<Daemon>,
    vswitchd: Option<Daemon>,
    /// Transport addresses of other hosts, installed in the switch's neighbour cache.
    neighbours: BTreeMap<Ipv4Addr, HostName>,
    /// Its own transport addresses.
    addresses: BTreeSet<Ipv4Addr>,
    /// Ports of VMs that left while the host was dead or frozen.
    leftover_ports: Vec<String>,
}

impl Host {
    /// Creates the namespace, plugs it into both underlays and starts Open vSwitch. Its files are in `dir`.
    ///
    /// # Errors
    /// When a program fails or a daemon does not start within 30 s.
    pub fn build(name: HostName, fabric: &Fabric, dir: &Path, listen: OvsdbListen) -> Result<Self> {
        files::create_dir(dir)?;
        let netns = Netns::create(&name.flat())?;
        fabric.plug(&netns, Underlay::Transport, "eth0", name.transport())?;
        daemons::leave_to_the_switch(&netns, "eth0")?;
        fabric.attach(&netns, Underlay::Management, "mgmt0", name.management())?;
        let mut host = Self {
            name,
            netns,
            dir: dir.to_owned(),
            listen,
            state: HostState::Dead,
            ovsdb: None,
            vswitchd: None,
            neighbours: BTreeMap::new(),
            addresses: [name.transport()].into(),
            leftover_ports: Vec::new(),
        };
        host.install()?;
        host.start()?;
        // The switch does not always raise the MTU of a bridge to that of its NIC.
        let mtu = fabric.mtu(Underlay::Transport);
        if mtu > asterism_model::ETHERNET_MTU {
            host.vsctl().run(&format!("set Interface {TRANSPORT_BRIDGE} mtu_request={mtu}"))?;
        }
        Ok(host)
    }

    /// Adds the NIC with the VLANs of the site.
    pub(crate) fn join_site(&self, fabric: &Fabric) -> Result<()> {
        fabric.plug(
            &self.netns,
            Underlay::Vlan,
            SITE_NIC,
            Ipv4Addr::new(10, 30, self.name.pool, self.name.host),
        )?;
        self.netns.ip("bringing up a NIC", format!("link set {SITE_NIC} up\n"))?;
        self.add_site_bridge()
    }

    /// A XAPI pool makes this bridge itself.
    fn add_site_bridge(&self) -> Result<()> {
        if !self.netns.has_interface(SITE_NIC) || matches!(self.listen, OvsdbListen::ConfiguredByPool(_)) {
            return Ok(());
        }
        self.vsctl().run(&site_bridge_commands(SITE_BRIDGE)).map(drop)
    }

    pub fn name(&self) -> HostName {
        self.name
    }

    pub fn netns(&self) -> &Netns {
        &self.netns
    }

    pub fn state(&self) -> HostState {
        self.state
    }

    /// Directory of its database, sockets and logs.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Environment in which `ovs-vsctl`, `ovs-appctl` and `ovs-ofctl` talk to this host's daemons without
    /// flags.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let dirs = ["OVS_RUNDIR", "OVS_LOGDIR", "OVS_DBDIR"].map(|key| (key, self.dir.display().to_string()));
        dirs.into_iter().chain(sandbox::open_vswitch_path().map(|path| ("PATH", path))).collect()
    }

    /// Where its OVSDB is reached over the management network, as OVS writes it.
    pub fn ovsdb_remote(&self) -> String {
        let scheme = match self.listen {
            OvsdbListen::Tcp => "tcp",
            OvsdbListen::Tls(_) | OvsdbListen::ConfiguredByPool(_) => "ssl",
        };
        format!("{scheme}:{}:{OVSDB_PORT}", self.name.management())
    }

    /// The certificate that both XAPI and OVSDB show on a host of a XAPI pool.
    pub(crate) fn xapi_identity(&self) -> Result<&Identity> {
        let OvsdbListen::ConfiguredByPool(identity) = &self.listen else {
            return Err(LabError::Invalid { what: format!("{} belongs to a static pool", self.name) });
        };
        Ok(identity)
    }

    /// Talks to its database through the local socket, as an administrator on the host would.
    pub fn vsctl(&self) -> Vsctl<'_> {
        Vsctl::new(self)
    }

    /// All rows of the database, without the switch's counters and status.
    ///
    /// # Errors
    /// When the database does not answer.
    pub fn rows(&self) -> Result<RowSnapshot> {
        rows::snapshot(self.name, &self.database_socket())
    }

    /// The names of the rows that meet the conditions (RFC 7047 section 5.1), by their UUIDs. Unlike
    /// `ovs-vsctl`, this starts no process, so waits can repeat it often.
    pub(crate) fn find(&self, table: &str, conditions: Value) -> Result<BTreeMap<String, String>> {
        rows::names(&self.database_socket(), table, conditions)
    }

    /// Whether it runs, and has this port.
    pub(crate) fn has_port(&self, port: &str) -> bool {
        let find = || self.find("Port", json!([["name", "==", port]]));
        self.state == HostState::Running && find().is_ok_and(|found| !found.is_empty())
    }

    /// Removes a VM's port from its bridge, at once or when the host runs again.
    pub(crate) fn remove_port(&mut self, port: &str) -> Result<()> {
        self.leftover_ports.push(port.to_owned());
        if self.state == HostState::Running { self.remove_leftover_ports() } else { Ok(()) }
    }

    fn remove_leftover_ports(&mut self) -> Result<()> {
        let ports = std::mem::take(&mut self.leftover_ports);
        ports.iter().try_for_each(|port| self.vsctl().run(&format!("--if-exists del-port {port}")).map(drop))
    }

    /// The transactions that its database has kept so far; see [`Journal::since`].
    ///
    /// # Errors
    /// When the database file cannot be read.
    pub fn journal(&self) -> Result<Journal> {
        Journal::read(&self.database_file())
    }

    /// Installs the transport MACs of other hosts in the switch's neighbour cache.
    ///
    /// The userspace datapath resolves a tunnel neighbour only when it translates a new flow. It does not
    /// repeat an ARP request that a dead neighbour missed while traffic keeps the flow alive. Hypervisors use
    /// the kernel datapath, which does retry, so the laboratory avoids ARP on the transport.
    ///
    /// # Errors
    /// When the switch does not answer.
    pub fn introduce(&mut self, peers: impl IntoIterator<Item = HostName>) -> Result<()> {
        self.meet(peers.into_iter().map(|peer| (peer.transport(), peer)))
    }

    /// Like [`Host::introduce`], for explicit transport addresses.
    ///
    /// # Errors
    /// When the switch does not answer.
    pub(crate) fn meet(&mut self, neighbours: impl IntoIterator<Item = (Ipv4Addr, HostName)>) -> Result<()> {
        let own = self.name;
        self.neighbours.extend(neighbours.into_iter().filter(|(_, peer)| *peer != own));
        if self.state == HostState::Running { self.install_neighbours() } else { Ok(()) }
    }

    /// Adds another transport address to the host.
    ///
    /// # Errors
    /// When `ip` fails.
    pub(crate) fn add_address(&mut self, address: Ipv4Addr) -> Result<()> {
        self.addresses.insert(address);
        // As under systemd, secondary addresses stay when the primary one is removed.
        self.netns.set("ipv4/conf/all/promote_secondaries", "1")?;
        let line = format!("addr replace {address}/{PREFIX} dev {TRANSPORT_BRIDGE}\n");
        self.netns.ip("adding a transport address", line)
    }

    /// Removes a transport address.
    ///
    /// # Errors
    /// When it is not there.
    pub fn remove_address(&mut self, address: Ipv4Addr) -> Result<()> {
        self.addresses.remove(&address);
        let line = format!("addr del {address}/{PREFIX} dev {TRANSPORT_BRIDGE}\n");
        self.netns.ip("removing a transport address", line)
    }

    /// SIGKILL to both daemons. The namespace and its cables stay.
    pub fn kill(&mut self) {
        self.vswitchd = None; // dropping a daemon kills it
        self.ovsdb = None;
        self.state = HostState::Dead;
    }

    /// Starts what [`Host::kill`] killed, with the database as it was left.
    ///
    /// # Errors
    /// When a daemon does not start within 30 s.
    pub fn start(&mut self) -> Result<()> {
        self.expect(HostState::Dead, "kill it first")?;
        self.start_ovsdb()?;
        self.start_vswitchd()?;
        self.add_site_bridge()?;
        self.state = HostState::Running;
        self.remove_leftover_ports()
    }

    /// Kills the host and starts it as after a re-installation: nothing in its database but the transport
    /// bridge.
    ///
    /// # Errors
    /// As for [`Host::start`].
    pub fn reboot(&mut self) -> Result<()> {
        self.kill();
        self.forget_taps()?;
        self.install()?;
        self.start()
    }

    /// Pauses the daemons with SIGSTOP. Connections stay open but get no answers.
    ///
    /// # Errors
    /// When the host is not running.
    pub fn freeze(&mut self, which: Daemons) -> Result<()> {
        self.expect(HostState::Running, "thaw or start it first")?;
        self.signal(which, Signal::SIGSTOP)?;
        self.state = HostState::Frozen(which);
        Ok(())
    }

    /// Resumes a frozen host.
    ///
    /// # Errors
    /// When the host is not frozen.
    pub fn thaw(&mut self) -> Result<()> {
        let HostState::Frozen(which) = self.state else {
            return Err(self.wrong_state("freeze it first"));
        };
        self.signal(which, Signal::SIGCONT)?;
        self.state = HostState::Running;
        self.remove_leftover_ports()?;
        self.install_neighbours() // of hosts that came meanwhile
    }

    /// Kills the switch and starts it again on the same database, as an upgrade of the package does.
    ///
    /// # Errors
    /// When the host is not running, or the switch is not back within 30 s.
    pub fn restart_vswitchd(&mut self) -> Result<()> {
        self.expect(HostState::Running, "thaw or start it first")?;
        self.vswitchd = None;
        self.start_vswitchd()
    }

    /// CPU time that the running `ovs-vswitchd` has used.
    pub fn switch_cpu_time(&self) -> Duration {
        self.vswitchd.as_ref().map(|daemon| cpu_time(daemon.pid())).unwrap_or_default()
    }

    pub(crate) fn database_socket(&self) -> PathBuf {
        self.dir.join("db.sock")
    }

    fn database_file(&self) -> PathBuf {
        self.dir.join("conf.db")
    }

    fn signal(&mut self, which: Daemons, signal: Signal) -> Result<()> {
        let ovsdb = self.ovsdb.as_mut().filter(|_| which != Daemons::Switch);
        let vswitchd = self.vswitchd.as_mut().filter(|_| which != Daemons::Ovsdb);
        ovsdb.into_iter().chain(vswitchd).try_for_each(|daemon| daemon.signal(signal))
    }

    fn expect(&self, state: HostState, hint: &'static str) -> Result<()> {
        if self.state == state { Ok(()) } else { Err(self.wrong_state(hint)) }
    }

    fn wrong_state(&self, hint: &'static str) -> LabError {
        LabError::WrongState { what: format!("host {}", self.name), state: format!("{:?}", self.state), hint }
    }

    /// Whether its OVSDB accepts TCP from `netns` (a controller's, or the operator's).
    ///
    /// # Errors
    /// When the namespace cannot be entered.
    pub fn accepts_from(&self, netns: &Netns) -> Result<bool> {
        let address = (self.name.management(), OVSDB_PORT).into();
        netns
            .enter(|| TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok())
            .map_err(|source| LabError::io("entering a namespace", source))
    }
}

/// The arguments of `ovs-vsctl` that put the site's NIC into a bridge.
pub(crate) fn site_bridge_commands(bridge: &str) -> String {
    format!(
        "--may-exist add-br {bridge} -- set Bridge {bridge} datapath_type=netdev \
         -- --may-exist add-port {bridge} {SITE_NIC}"
    )
}
