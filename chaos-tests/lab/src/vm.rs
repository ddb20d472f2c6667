//! A virtual machine: a network namespace with one NIC, plugged into a private bridge of a host.
//!
//! The controllers do not own the VM's port. In a static pool this module creates it with `ovs-vsctl`; in a
//! XAPI pool the pool does ([`crate::xapi`]). A moved VM keeps its namespace, MAC, address and open sockets.

use std::{
    fmt,
    net::{Ipv4Addr, UdpSocket},
    str::FromStr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use crate::{
    address::{HostName, vm_mac},
    dhcp::Lease,
    error::{LabError, Result},
    host::{BridgeRef, Host},
    netns::Netns,
    nic::Nic,
};

/// Time that a private bridge may take to appear on the VM's host.
pub(crate) const BRIDGE_DEADLINE: Duration = Duration::from_secs(60);
/// Fits into VXLAN, GRE and Geneve over an underlay of 1500, with room for IPsec.
pub const MTU_DEFAULT: u16 = 1400;

/// An IPv4 address with its prefix length, `192.168.7.1/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cidr {
    pub address: Ipv4Addr,
    pub prefix: u8,
}

impl Cidr {
    pub const fn new(address: Ipv4Addr, prefix: u8) -> Self {
        Self { address, prefix }
    }

    /// The subnet's broadcast address.
    pub fn broadcast(self) -> Ipv4Addr {
        let host_bits = u32::MAX.checked_shr(u32::from(self.prefix)).unwrap_or(0);
        Ipv4Addr::from_bits(self.address.to_bits() | host_bits)
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

impl FromStr for Cidr {
    type Err = LabError;

    fn from_str(text: &str) -> Result<Self> {
        let parse = || {
            let (address, prefix) = text.split_once('/')?;
            let prefix = prefix.parse().ok().filter(|prefix| (1..=30).contains(prefix))?;
            Some(Self { address: address.parse().ok()?, prefix })
        };
        parse().ok_or_else(|| LabError::Invalid {
            what: format!(
                "invalid address {text}: expected an address with prefix length, such as 192.168.7.1/24"
            ),
        })
    }
}

/// Configuration of a VM.
#[derive(Clone, Debug)]
pub struct VmSpec {
    /// Lower-case letters, digits and dashes; at most 11 bytes.
    pub name: String,
    pub host: HostName,
    /// The private network, by its label: VMs of one label are probed with one another.
    pub network: String,
    pub bridge: BridgeRef,
    pub cidr: Cidr,
    /// IP MTU of the NIC.
    pub mtu: u16,
}

impl VmSpec {
    /// The VM `NETWORK-pPhH`. Its address follows from the host alone, so that networks share addresses.
    pub fn new(network: &str, bridge: BridgeRef, host: HostName) -> Self {
        let name = format!("{network}-{}", host.flat());
        let cidr = Cidr::new([172, 16, host.pool, host.host].into(), 16);
        Self { name, host, network: network.into(), bridge, cidr, mtu: MTU_DEFAULT }
    }
}

/// A running VM.
#[derive(Debug)]
pub struct Vm {
    spec: VmSpec,
    netns: Netns,
    nic: Arc<Nic>,
    only_answers: AtomicBool,
}

impl Vm {
    /// Creates a detached VM. Its MAC is derived from `number`.
    ///
    /// # Errors
    /// When the name is invalid.
    pub(crate) fn build(spec: VmSpec, number: u16) -> Result<Self> {
        check_name(&spec.name)?;
        let netns = Netns::create(&format!("vm-{}", spec.name))?;
        match Nic::build(&netns, vm_mac(number), spec.cidr, spec.mtu) {
            Ok(nic) => Ok(Self { spec, netns, nic: Arc::new(nic), only_answers: false.into() }),
            Err(error) => {
                netns.remove()?;
                Err(error)
            }
        }
    }

    /// Removes a detached VM and frees its name.
    ///
    /// # Errors
    /// When the namespace cannot be removed.
    pub(crate) fn discard(self) -> Result<()> {
        self.nic.discard()?;
        self.netns.remove()
    }

    pub fn name(&self) -> &str {
        &self.spec.name
    }

    pub fn spec(&self) -> &VmSpec {
        &self.spec
    }

    pub fn netns(&self) -> &Netns {
        &self.netns
    }

    pub fn host(&self) -> HostName {
        self.spec.host
    }

    pub fn address(&self) -> Ipv4Addr {
        self.spec.cidr.address
    }

    pub fn mac(&self) -> &str {
        self.nic.mac()
    }

    pub fn mac_octets(&self) -> [u8; 6] {
        let mut octets = self.mac().split(':').map(|octet| u8::from_str_radix(octet, 16));
        [(); 6].map(|()| octets.next().and_then(Result::ok).expect("the laboratory made this address"))
    }

    /// Whether it is a server that sends nothing unasked, and so repairs no switch's table by itself. Probe
    /// plans and broadcasters let it start no traffic.
    pub fn only_answers(&self) -> bool {
        self.only_answers.load(Ordering::Relaxed)
    }

    pub(crate) fn silence(&self) {
        self.only_answers.store(true, Ordering::Relaxed);
    }

    pub(crate) fn nic(&self) -> &Arc<Nic> {
        &self.nic
    }

    /// Replaces the guest's address and MTU.
    pub(crate) fn use_lease(&mut self, Lease { cidr, mtu }: Lease) -> Result<()> {
        (self.spec.cidr, self.spec.mtu) = (cidr, mtu);
        let lines =
            format!("addr flush dev eth0\naddr add {cidr} broadcast + dev eth0\nlink set eth0 mtu {mtu}\n");
        self.netns.ip("setting the address", lines)
    }

    /// Records the VM's new host.
    pub(crate) fn now_on(&mut self, host: HostName) {
        self.spec.host = host;
    }

    /// Attaches the VM on a host of a static pool, after waiting for the bridge.
    ///
    /// # Errors
    /// When the bridge is not there within 60 s.
    pub(crate) fn plug(&self, host: &Host) -> Result<()> {
        self.add_waiting_port(host)?;
        self.nic.connect(host.netns(), &self.port())
    }

    /// Like [`Vm::plug`], but the VM does not run behind the port.
    pub(crate) fn add_waiting_port(&self, host: &Host) -> Result<()> {
        let (port, bridge) = (self.port(), host.vsctl().wait_for_bridge(&self.spec.bridge, BRIDGE_DEADLINE)?);
        self.nic.add_port(host.netns(), &port, true)?;
        let identify = format!("set Interface {port} external_ids:attached-mac=\"{}\"", self.mac());
        host.vsctl().run(&format!("--may-exist add-port {bridge} {port} -- {identify}")).map(drop)
    }

    /// Removes the VM's port from a host of a static pool.
    ///
    /// # Errors
    /// When the host's database does not answer.
    pub(crate) fn unplug(&self, host: &Host) -> Result<()> {
        host.vsctl().run(&format!("--if-exists del-port {}", self.port())).map(drop)
    }

    /// Name of its port on a bridge of a static pool.
    pub fn port(&self) -> String {
        format!("vm-{}", self.spec.name)
    }

    /// Sends one broadcast, so that every switch learns where its MAC is.
    ///
    /// # Errors
    /// When the frame cannot be sent.
    pub fn announce(&self) -> Result<()> {
        const DISCARD: u16 = 9; // RFC 863: nobody answers
        let to = (self.spec.cidr.broadcast(), DISCARD);
        self.netns
            .enter(|| {
                let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
                socket.set_broadcast(true)?;
                socket.send_to(b"here", to).map(drop)
            })
            .and_then(|sent| sent)
            .map_err(|source| LabError::io(format!("announcing {}", self.spec.name), source))
    }
}

fn check_name(name: &str) -> Result<()> {
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if (1..=11).contains(&name.len()) && name.bytes().all(fits) {
        return Ok(());
    }
    Err(LabError::Invalid {
        what: format!("invalid VM name {name:?}: expected 1 to 11 lower-case letters, digits and dashes"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_knows_its_broadcast_address() {
        let cidr: Cidr = "192.168.7.1/24".parse().unwrap();
        assert_eq!(cidr.broadcast(), Ipv4Addr::new(192, 168, 7, 255));
        assert_eq!("10.1.2.3/20".parse::<Cidr>().unwrap().broadcast(), Ipv4Addr::new(10, 1, 15, 255));
    }

    #[test]
    fn a_name_too_long_for_an_interface_is_refused() {
        assert!(check_name("web-1").is_ok());
        assert!(check_name("a-very-long-name").is_err());
        assert!(check_name("Web").is_err());
    }
}
