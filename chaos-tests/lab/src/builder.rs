//! Configures and builds a laboratory.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use asterism_model::ETHERNET_MTU;

use crate::{
    address::{HOSTS_MAX, HostName, POOLS_MAX},
    controller::{Controller, HostSessions},
    error::{LabError, Result},
    fabric::Fabric,
    files,
    host::Host,
    intruder::Intruder,
    lab::{Lab, Listening, introduce_all},
    operator::Operator,
    parallel,
    pki::{Authority, Identity, Keys},
    sandbox,
    sites::Sites,
    xapi::XapiPool,
};

/// Directory for the files of a run, on the sandbox's tmpfs.
pub(crate) const DIR: &str = "/run/asterism-lab";

/// Configuration of a laboratory. The default is one pool of two hosts, plain TCP and no controllers.
#[derive(Clone, Debug)]
pub struct LabBuilder {
    pools: u8,
    xapi_pools: u8,
    hosts: u8,
    controllers: u8,
    tls: bool,
    transport_mtu: u16,
    ovsdb_timeout: Option<Duration>,
    settings: String,
    are_controllers_stopped: bool,
    has_own_tunnels: bool,
    asterismd: Option<PathBuf>,
    dir: PathBuf,
}

impl Default for LabBuilder {
    fn default() -> Self {
        Self {
            pools: 1,
            xapi_pools: 0,
            hosts: 2,
            controllers: 0,
            tls: false,
            transport_mtu: ETHERNET_MTU,
            ovsdb_timeout: None,
            settings: String::new(),
            are_controllers_stopped: false,
            has_own_tunnels: true,
            asterismd: None,
            dir: DIR.into(),
        }
    }
}

impl LabBuilder {
    /// Number of pools, `p1` and up.
    #[must_use]
    pub fn pools(mut self, pools: u8) -> Self {
        self.pools = pools;
        self
    }

    /// Number of XAPI pools. They come first; the other pools are static.
    #[must_use]
    pub fn xapi_pools(mut self, pools: u8) -> Self {
        self.xapi_pools = pools;
        self
    }

    /// Number of hosts in each pool, `h1` and up.
    #[must_use]
    pub fn hosts(mut self, hosts: u8) -> Self {
        self.hosts = hosts;
        self
    }

    /// Number of controllers. They are started, but the cluster is not initialized.
    #[must_use]
    pub fn controllers(mut self, controllers: u8) -> Self {
        self.controllers = controllers;
        self
    }

    /// OVSDB over TLS with the ciphers of XCP-ng 8.3, instead of plain TCP.
    #[must_use]
    pub fn ovsdb_tls(mut self) -> Self {
        self.tls = true;
        self
    }

    /// The IP MTU of the network that carries the tunnels. Simulated XAPI pools report 1500 all the same.
    #[must_use]
    pub fn transport_mtu(mut self, mtu: u16) -> Self {
        self.transport_mtu = mtu;
        self
    }

    /// Starts the controllers with this program instead of the current build. The operator runs the
    /// `asterctl` beside it, until [`Lab::upgrade_asterctl`].
    #[must_use]
    pub fn asterismd(mut self, program: PathBuf) -> Self {
        self.asterismd = Some(program);
        self
    }

    /// Overrides the controllers' timeout for OVSDB replies and keepalives.
    #[must_use]
    pub fn ovsdb_timeout(mut self, timeout: Duration) -> Self {
        self.ovsdb_timeout = Some(timeout);
        self
    }

    /// Further tables of the controllers' configuration, as TOML.
    #[must_use]
    pub fn controller_settings(mut self, toml: &str) -> Self {
        toml.clone_into(&mut self.settings);
        self
    }

    /// Prepares the controllers without starting them, so that the caller can set up their disks first.
    #[must_use]
    pub fn leave_controllers_stopped(mut self) -> Self {
        self.are_controllers_stopped = true;
        self
    }

    /// Keeps the product's default, shared tunnels. Without this, a bootstrapped cluster gives each network
    /// its own, so that a test finds the tunnels on the network's bridge.
    #[must_use]
    pub fn shared_tunnels(mut self) -> Self {
        self.has_own_tunnels = false;
        self
    }

    /// Builds the laboratory and waits until every host runs.
    ///
    /// # Errors
    /// Outside the sandbox, when a size exceeds the address plan, or when a component does not start.
    pub fn build(self) -> Result<Lab> {
        sandbox::require()?;
        self.check_sizes()?;
        let pki = self.dir.join("pki");
        let fabric = Fabric::build(self.transport_mtu)?;
        let authority = Authority::create(&pki, "asterism laboratory", Keys::Ecdsa)?;
        let needs_tls = self.tls || self.xapi_pools > 0;
        let listen = Listening {
            xapi_pools: self.xapi_pools,
            is_tls: self.tls,
            authority: needs_tls.then(|| OvsdbAuthority::create(&self.dir)).transpose()?,
        };
        let mut operator = Operator::build(&fabric, &authority)?;
        operator.program = self.asterismd.as_ref().map(|program| program.with_file_name("asterctl"));
        let intruder = Intruder::build(&fabric)?;
        let hosts = self.start_hosts(&fabric, &listen)?;
        let xapi = start_pools(self.xapi_pools, &hosts)?;
        let controllers = self.start_controllers(&fabric, &authority, &listen)?;
        Ok(Lab {
            dir: self.dir,
            fabric,
            listen,
            hosts,
            xapi,
            mutes: BTreeMap::new(),
            vms: BTreeMap::new(),
            vms_made: 0,
            controllers,
            authority,
            operator,
            intruder,
            control: Default::default(),
            vlan: None,
            sites: Sites::new(),
            has_own_tunnels: self.has_own_tunnels,
        })
    }

    fn check_sizes(&self) -> Result<()> {
        let sizes = [
            ("pools", self.pools, POOLS_MAX),
            ("XAPI pools", self.xapi_pools, self.pools),
            ("hosts", self.hosts, HOSTS_MAX),
            ("controllers", self.controllers, 9),
        ];
        match sizes.into_iter().find(|(_, asked, most)| asked > most) {
            Some((what, asked, most)) => Err(LabError::Invalid {
                what: format!("{asked} {what}: a laboratory supports at most {most}"),
            }),
            None => Ok(()),
        }
    }

    fn start_hosts(&self, fabric: &Fabric, listen: &Listening) -> Result<BTreeMap<HostName, Host>> {
        let names: Vec<HostName> = (1..=self.pools)
            .flat_map(|pool| (1..=self.hosts).map(move |host| HostName::new(pool, host)))
            .collect();
        let start = |&name: &HostName| {
            Ok((name, Host::build(name, fabric, &self.dir.join(name.flat()), listen.of(name)?)?))
        };
        let mut hosts = parallel::map(&names, start).into_iter().collect::<Result<_>>()?;
        introduce_all(&mut hosts)?;
        Ok(hosts)
    }

    fn start_controllers(
        &self,
        fabric: &Fabric,
        authority: &Authority,
        listen: &Listening,
    ) -> Result<BTreeMap<u8, Controller>> {
        let identity = listen.authority.as_ref().map(|authority| authority.client.clone());
        let hosts =
            HostSessions { identity, timeout: self.ovsdb_timeout, cluster_key: cluster_key(&self.dir)? };
        let mut controllers = BTreeMap::new();
        for node in 1..=self.controllers {
            let dir = self.dir.join(format!("c{node}"));
            let mut controller = Controller::prepare(node, fabric, &dir, authority, &hosts, &self.settings)?;
            if let Some(program) = &self.asterismd {
                controller.install(program.clone());
            }
            if !self.are_controllers_stopped {
                controller.start()?;
            }
            controllers.insert(node, controller);
        }
        Ok(controllers)
    }
}

fn start_pools(count: u8, hosts: &BTreeMap<HostName, Host>) -> Result<BTreeMap<u8, XapiPool>> {
    let start = |pool: u8| {
        let hosts = hosts.values().filter(|host| host.name().pool == pool);
        Ok((pool, XapiPool::start(pool, hosts)?))
    };
    (1..=count).map(start).collect()
}

/// Writes the key with which this laboratory's controllers encrypt pool passwords.
fn cluster_key(dir: &Path) -> Result<PathBuf> {
    let file = dir.join("cluster.key");
    files::write_secret(&file, &"5a".repeat(32)).map(|()| file)
}

/// Certificates of hosts and controllers for OVSDB over TLS.
#[derive(Debug)]
pub(crate) struct OvsdbAuthority {
    authority: Authority,
    client: Identity,
}

impl OvsdbAuthority {
    fn create(dir: &Path) -> Result<Self> {
        let authority = Authority::create(&dir.join("ovsdb-pki"), "asterism laboratory hosts", Keys::Rsa)?;
        let client = authority.issue("controller", &["controller.asterism".to_owned()], &[])?;
        Ok(Self { authority, client })
    }

    pub(crate) fn issue(&self, name: HostName) -> Result<Identity> {
        let names = [format!("{}.host.asterism", name.flat())];
        self.authority.issue(&name.flat(), &names, &[name.management()])
    }
}
