//! XAPI pools. The simulator listens on each host's management address and configures the host's real Open
//! vSwitch.
//!
//! Hosts of such a pool are laid out as XCP-ng lays them out: `eth0` and `xenbr0` are the transport, the
//! management network is `xenbr1`; OVSDB listens once an SDN controller is introduced, and shows the
//! certificate that XAPI shows on 443. Differences from XCP-ng: the management interface has no bridge of
//! Open vSwitch, and the firewall of UDP 4789 has no effect, since the userspace datapath takes frames before
//! it.

mod agent;
mod vms;

use std::{net::IpAddr, sync::Arc};

use asterism_xapi_sim::{HostSpec, Identity, Listen, PoolSpec, Simulator};

use crate::{
    address::{HostName, PREFIX},
    error::{LabError, Result},
    files,
    host::Host,
};
use agent::LabAgent;
pub use agent::SwitchReset;

/// Port of XAPI behind stunnel.
const HTTPS_PORT: u16 = 443;
/// The XAPI user name.
pub const XAPI_USER: &str = "root";
/// The XAPI password, used only in the laboratory.
pub const XAPI_PASSWORD: &str = "laboratory";

/// A XAPI pool.
pub struct XapiPool {
    simulator: Simulator,
    agent: Arc<LabAgent>,
}

impl XapiPool {
    /// Starts the XAPI of a pool of running hosts; the first is master.
    ///
    /// # Errors
    /// When there is no host, or an address can't be listened on.
    pub(crate) fn start<'a>(pool: u8, hosts: impl Iterator<Item = &'a Host>) -> Result<Self> {
        let agent = Arc::new(LabAgent::default());
        let mut specs = Vec::new();
        for host in hosts {
            agent.learn(host)?;
            specs.push(spec(host)?);
        }
        let spec = PoolSpec {
            user: XAPI_USER.into(),
            password: XAPI_PASSWORD.into(),
            seed: pool.into(),
            ..PoolSpec::new(&format!("p{pool}"), specs)
        };
        let binder = Arc::clone(&agent);
        let listen = Listen::https(HTTPS_PORT).with_binder(move |address| binder.bind(address));
        let simulator = Simulator::start(spec, Arc::clone(&agent) as _, listen).map_err(|error| {
            LabError::Xapi { what: format!("starting the XAPI of p{pool}"), source: Box::new(error) }
        })?;
        Ok(Self { simulator, agent })
    }

    /// The XAPI itself: its faults, its database, the calls that it served. Hosts are named `h1` and up.
    pub fn simulator(&self) -> &Simulator {
        &self.simulator
    }

    /// All resets of the pool's switches so far.
    pub fn resets(&self) -> Vec<SwitchReset> {
        self.agent.resets().clone()
    }

    /// A host joins, disabled at first.
    pub(crate) fn begin_join(&self, host: &Host) -> Result<()> {
        self.agent.learn(host)?;
        let what = || format!("{} joins its pool", host.name());
        let joined = self.simulator.begin_join(&spec(host)?);
        joined.map_err(|error| LabError::Xapi { what: what(), source: Box::new(error) })
    }
}

impl std::fmt::Debug for XapiPool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("XapiPool").finish_non_exhaustive()
    }
}

/// The URL of a host's XAPI.
pub fn url(name: HostName) -> String {
    format!("https://{}", name.management())
}

fn spec(host: &Host) -> Result<HostSpec> {
    let name = host.name();
    let address = |address| Some((IpAddr::V4(address), PREFIX));
    let spec = HostSpec::new(&name.host_name(), name.management().into())
        .with_interface("eth0", address(name.transport()))
        .with_interface("eth1", address(name.management()));
    let tls = host.xapi_identity()?;
    Ok(spec.with_identity(Identity { certificate: files::read(&tls.cert)?, key: files::read(&tls.key)? }))
}
