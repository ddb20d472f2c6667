//! The frames by which a guest or its hypervisor announces a VM after a live migration.

use std::{fmt, net::Ipv4Addr, thread, time::Duration};

use crate::{
    error::{LabError, Result},
    frames::{BROADCAST, FrameSocket, LENGTH_MIN, current_mac},
    vm::Vm,
    wait,
};

/// A pattern of announcements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announcement {
    /// Nobody announces an interface without an IP address, or the frame is lost.
    Nothing,
    /// One gratuitous ARP request, as from Xen's driver for Linux.
    GratuitousArp,
    /// Five RARP frames at once, as from a QEMU that is resumed late.
    RarpBurst,
    /// Five RARP frames in 0.8 s, as from QEMU.
    RarpSeries,
}

impl Announcement {
    pub const ALL: [Self; 4] = [Self::Nothing, Self::GratuitousArp, Self::RarpBurst, Self::RarpSeries];

    /// Sends the first frame before it returns, and the others from a thread.
    pub(crate) fn send(self, vm: &Vm) -> Result<()> {
        const ARP_REQUEST: [u16; 2] = [0x0806, 1];
        const RARP_REQUEST: [u16; 2] = [0x8035, 3];
        let socket = FrameSocket::open(vm.netns(), "eth0")?;
        // The guest knows the address that it uses, and the hypervisor only the configured one.
        let rarp = request(RARP_REQUEST, vm.mac_octets(), Ipv4Addr::UNSPECIFIED);
        let (frame, pauses_ms): (_, &[u64]) = match self {
            Self::Nothing => return Ok(()),
            Self::GratuitousArp => {
                (request(ARP_REQUEST, current_mac(vm.netns(), "eth0")?, vm.address()), &[])
            }
            Self::RarpBurst => (rarp, &[0; 4]),
            Self::RarpSeries => (rarp, &[50, 150, 250, 350]),
        };
        socket.send(&frame);
        let repeat = move || {
            for pause_ms in pauses_ms {
                wait::pause(Duration::from_millis(*pause_ms));
                socket.send(&frame);
            }
        };
        let started = thread::Builder::new().name("announcer".into()).spawn(repeat);
        started.map(drop).map_err(|source| LabError::io(format!("announcing {}", vm.name()), source))
    }
}

impl fmt::Display for Announcement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "no announcement",
            Self::GratuitousArp => "one gratuitous ARP",
            Self::RarpBurst => "five RARP at once",
            Self::RarpSeries => "five RARP in 0.8 s",
        })
    }
}

/// A broadcast in the format of RFC 826, whose sender asks about itself.
fn request([ether_type, operation]: [u16; 2], mac: [u8; 6], address: Ipv4Addr) -> Vec<u8> {
    const IPV4_OVER_ETHERNET: [u8; 6] = [0, 1, 8, 0, 6, 4];
    let header =
        [&BROADCAST[..], &mac, &ether_type.to_be_bytes(), &IPV4_OVER_ETHERNET, &operation.to_be_bytes()];
    let party = [&mac[..], &address.octets()].concat();
    let mut frame = [header.concat(), party.clone(), party].concat();
    frame.resize(LENGTH_MIN, 0);
    frame
}
