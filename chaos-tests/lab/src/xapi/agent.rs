//! Applies a simulated pool's host operations to laboratory hosts: bridges, VIF ports and the OVSDB listener.
//!
//! Uses `ovs-vsctl` on each host's local socket, like networkd and the XCP-ng plugin.

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, TcpListener},
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Instant,
};

use asterism_xapi_sim::{
    AgentError, AgentHost, Bridge, BridgeKind, HostAgent, SdnController, SdnMode, VifPort,
};

use crate::{
    address::HostName,
    error::Result,
    files,
    host::{Host, SITE_NIC, site_bridge_commands},
    netns::Netns,
    nic::Nic,
    pki::Identity,
    tool::Tool,
};

/// Seconds after which a database that does not answer is given up.
const TIMEOUT: &str = "--timeout=30";

/// Executes a pool's operations on its hosts.
#[derive(Debug, Default)]
pub(super) struct LabAgent {
    hosts: Mutex<BTreeMap<String, HostHandle>>,
    /// The NICs of the pool's VMs, by MAC.
    nics: Mutex<BTreeMap<String, Arc<Nic>>>,
    resets: Mutex<Vec<SwitchReset>>,
}

/// A toolstack has reset its switch, which has lost its flows and its fail modes.
#[derive(Clone, Copy, Debug)]
pub struct SwitchReset {
    pub host: HostName,
    pub began: Instant,
    /// When the switch listened for controllers again.
    pub ended: Instant,
}

/// Access to one host.
#[derive(Clone, Debug)]
struct HostHandle {
    name: HostName,
    netns: Netns,
    address: SocketAddr,
    dir: PathBuf,
    socket: PathBuf,
    tls: Identity,
}

impl LabAgent {
    pub fn learn(&self, host: &Host) -> Result<()> {
        // As on XCP-ng, each interface accepts packets for any address of the host.
        ["all", "default"]
            .iter()
            .try_for_each(|it| host.netns().set(&format!("ipv4/conf/{it}/rp_filter"), "0"))?;
        let handle = HostHandle {
            name: host.name(),
            netns: host.netns().clone(),
            address: SocketAddr::new(host.name().management().into(), 0),
            dir: host.dir().to_owned(),
            socket: host.database_socket(),
            tls: host.xapi_identity()?.clone(),
        };
        self.lock().insert(host.name().host_name(), handle);
        Ok(())
    }

    /// Registers a NIC, so that its VM can start on the hosts.
    pub fn learn_nic(&self, nic: &Arc<Nic>) {
        self.nics().insert(nic.mac().to_owned(), Arc::clone(nic));
    }

    fn nics(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, Arc<Nic>>> {
        self.nics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn resets(&self) -> std::sync::MutexGuard<'_, Vec<SwitchReset>> {
        self.resets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Listens in the namespace of the host that has the address.
    pub fn bind(&self, address: SocketAddr) -> io::Result<TcpListener> {
        let netns = self
            .lock()
            .values()
            .find(|handle| handle.address.ip() == address.ip())
            .map(|it| it.netns.clone());
        let netns = netns
            .ok_or_else(|| io::Error::new(io::ErrorKind::AddrNotAvailable, "no host has that address"))?;
        netns.enter(|| TcpListener::bind(address))?
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, HostHandle>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn handle(&self, host: &AgentHost) -> Result<HostHandle, AgentError> {
        self.lock()
            .get(&host.name)
            .cloned()
            .ok_or_else(|| AgentError(format!("there is no host {}", host.name)))
    }

    fn vsctl(&self, host: &AgentHost, line: &str) -> Result<String, AgentError> {
        self.handle(host)?.vsctl(line).map_err(|error| AgentError(error.chain()))
    }

    fn with_nic(
        &self,
        host: &AgentHost,
        vif: &VifPort,
        change: impl FnOnce(&Nic, &Netns) -> Result<()>,
    ) -> Result<(), AgentError> {
        let nic = self.nics().get(&vif.mac).cloned();
        let nic =
            nic.ok_or_else(|| AgentError(format!("no VM of the laboratory has the MAC {}", vif.mac)))?;
        change(&nic, &self.handle(host)?.netns).map_err(|error| AgentError(error.chain()))
    }

    fn add_port(&self, host: &AgentHost, vif: &VifPort) -> Result<(), AgentError> {
        let VifPort { name, bridge, vif_uuid, vm_uuid, network_uuid, mac, mtu: _ } = vif;
        let line = format!(
            "--may-exist add-port {bridge} {name} -- set Interface {name} external_ids:xs-vif-uuid={vif_uuid} \
             external_ids:xs-vm-uuid={vm_uuid} external_ids:xs-network-uuid={network_uuid} \
             external_ids:attached-mac=\"{mac}\""
        );
        self.vsctl(host, &line).map(drop)
    }
}

impl HostHandle {
    fn vsctl(&self, line: &str) -> Result<String> {
        let database = format!("--db=unix:{}", self.socket.display());
        let tool = Tool::new("ovs-vsctl").arg(database).arg(TIMEOUT).arg("--no-wait");
        tool.args(line.split_whitespace()).run(format!("ovs-vsctl in {}", self.netns.name()))
    }

    /// XAPI sets a bridge's own interface up, so it has a link-local address if the host has IPv6. The switch
    /// takes over a tap device that exists, and nothing has to wait for it then.
    fn set_up(&self, bridge: &str) -> Result<()> {
        let lines = format!("tuntap add {bridge} mode tap\nlink set {bridge} up\n");
        let made = self.netns.ip("setting a bridge up", lines);
        // An earlier plug has made it, or a concurrent one.
        if self.netns.has_interface(bridge) { Ok(()) } else { made }
    }

    /// Configures the listener like `openvswitch-config-update`, which resets the switch each time, and
    /// then restores the fail mode of the pool's own bridges.
    fn listen(&self, authority: Option<&str>) -> Result<()> {
        const MANAGER: &str = "pssl:6640";
        let file = self.keep(authority)?;
        let own = self.vsctl(
            "--bare --columns=name find Bridge fail_mode=standalone external_ids:xs-network-uuids!=none",
        )?;
        let (key, cert) = (self.tls.key.display(), self.tls.cert.display());
        self.vsctl("emer-reset")?;
        let mut line = format!(
            "del-manager -- del-ssl -- set-ssl {key} {cert} {} -- set-manager {MANAGER}",
            file.display()
        );
        line.extend(
            own.split_whitespace().map(|it| format!(" -- --if-exists set Bridge {it} fail_mode=standalone")),
        );
        self.vsctl(&line).map(drop)
    }

    /// Keeps the CA of SDN controllers where Open vSwitch looks for it.
    fn keep(&self, authority: Option<&str>) -> Result<PathBuf> {
        let file = self.dir.join("sdn-controller-ca.pem");
        if let Some(pem) = authority {
            files::write(&file, pem)?;
        }
        Ok(file)
    }

    fn stop_listening(&self) -> Result<()> {
        self.vsctl("del-manager -- del-ssl").map(drop)
    }
}

impl HostAgent for LabAgent {
    fn bridge_up(&self, host: &AgentHost, bridge: &Bridge) -> Result<(), AgentError> {
        let Bridge { name, network_uuid, hwaddr, mtu, fail_mode, kind } = bridge;
        let mark = format!("set Bridge {name} external_ids:xs-network-uuids={network_uuid}");
        let has_site = self.handle(host)?.netns.has_interface(SITE_NIC);
        // A bond replaces the bridge of its NIC, and the reverse.
        let add_site_bridge = |name: &str| {
            if let Ok(old) = self.vsctl(host, &format!("port-to-br {SITE_NIC}"))
                && old.trim() != name
            {
                self.bridge_down(host, old.trim())?;
            }
            self.vsctl(host, &site_bridge_commands(name))
        };
        match kind {
            // The transport bridge was created with the host. The management interface has no bridge.
            BridgeKind::Uplink { device } if device == "eth0" => self.vsctl(host, &format!("--if-exists {mark}")),
            BridgeKind::Uplink { device } if has_site && (device == SITE_NIC || device.starts_with("bond")) => {
                add_site_bridge(name)
            }
            BridgeKind::Vlan { parent, tag } if has_site => {
                add_site_bridge(parent)?;
                self.vsctl(host, &format!("--may-exist add-br {name} {parent} {tag}"))
            }
            // Other bonds and VLANs exist only in the pool's database.
            BridgeKind::Uplink { .. } | BridgeKind::Vlan { .. } => Ok(String::new()),
            BridgeKind::Tunnel | BridgeKind::Internal => {
                self.handle(host)?.set_up(name).map_err(|error| AgentError(error.chain()))?;
                let line = format!(
                    "--may-exist add-br {name} -- set Bridge {name} datapath_type=netdev fail_mode={fail_mode} \
                     other_config:hwaddr={hwaddr} -- {mark} -- set Interface {name} mtu_request={mtu}"
                );
                self.vsctl(host, &line)
            }
        }
        .map(drop)
    }

    fn bridge_down(&self, host: &AgentHost, bridge: &str) -> Result<(), AgentError> {
        // `bridge_up` could not create it again.
        if bridge == crate::TRANSPORT_BRIDGE {
            return Ok(());
        }
        self.vsctl(host, &format!("--if-exists del-br {bridge}")).map(drop)
    }

    fn vif_receive(&self, host: &AgentHost, vif: &VifPort) -> Result<(), AgentError> {
        self.with_nic(host, vif, |nic, netns| nic.add_port(netns, &vif.name, false))?;
        self.add_port(host, vif)
    }

    fn vif_up(&self, host: &AgentHost, vif: &VifPort) -> Result<(), AgentError> {
        self.with_nic(host, vif, |nic, netns| nic.connect(netns, &vif.name))?;
        self.add_port(host, vif)
    }

    fn vif_down(&self, host: &AgentHost, vif: &VifPort) -> Result<(), AgentError> {
        self.vsctl(host, &format!("--if-exists del-port {}", vif.name))?;
        self.with_nic(host, vif, |nic, netns| nic.remove_port(netns, &vif.name))
    }

    fn sdn_authority(&self, host: &AgentHost, pem: Option<&str>) -> Result<(), AgentError> {
        self.handle(host)?.keep(pem).map(drop).map_err(|error| AgentError(error.chain()))
    }

    fn sdn_controller(&self, host: &AgentHost, controller: Option<&SdnController>) -> Result<(), AgentError> {
        let handle = self.handle(host)?;
        let done = match controller {
            Some(SdnController { mode: SdnMode::Passive, authority }) => {
                let began = Instant::now();
                let done = handle.listen(authority.as_deref());
                self.resets().push(SwitchReset { host: handle.name, began, ended: Instant::now() });
                done
            }
            // The laboratory has no external controller to connect to.
            Some(SdnController { mode: SdnMode::Active { .. }, .. }) | None => handle.stop_listening(),
        };
        done.map_err(|error| AgentError(error.chain()))
    }
}
