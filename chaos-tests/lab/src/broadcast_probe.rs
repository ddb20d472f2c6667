//! Counts broadcasts in VMs, to check that each arrives once and that an intruder's never arrives.

use std::{
    collections::BTreeMap,
    net::UdpSocket,
    time::{Duration, Instant},
};

use crate::{
    error::{LabError, Result},
    probe::{Endpoint, open, readable},
    vm::Vm,
};

/// UDP port on which broadcasts are counted.
pub const BROADCAST_PORT: u16 = 7402;
/// Counting stops at this many frames, which indicates a broadcast storm.
const STORM: usize = 100_000;

/// Number of received copies, by VM and payload.
pub type Received = BTreeMap<String, BTreeMap<Vec<u8>, usize>>;

/// Listening sockets in a set of VMs.
#[derive(Debug)]
pub struct BroadcastProbe {
    sockets: Vec<(String, UdpSocket)>,
    received: Received,
}

impl BroadcastProbe {
    /// # Errors
    /// When a socket cannot be opened in a VM.
    pub fn open<'a>(vms: impl IntoIterator<Item = &'a Vm>) -> Result<Self> {
        let sockets = vms
            .into_iter()
            .map(|vm| Ok((vm.name().to_owned(), open(&Endpoint::from(vm), BROADCAST_PORT)?)))
            .collect::<Result<Vec<_>>>()?;
        let received = sockets.iter().map(|(name, _)| (name.clone(), BTreeMap::new())).collect();
        Ok(Self { sockets, received })
    }

    /// Broadcasts `payload` from one of the VMs.
    ///
    /// # Errors
    /// When the VM is not part of this probe, or the frame cannot be sent.
    pub fn broadcast(&self, from: &Vm, payload: &[u8]) -> Result<()> {
        let socket = self.sockets.iter().find(|(name, _)| name == from.name()).map(|(_, socket)| socket);
        let socket = socket.ok_or_else(|| LabError::Unknown {
            kind: "probed VM",
            name: from.name().into(),
            known: self.sockets.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", "),
        })?;
        let sent = socket.send_to(payload, (from.spec().cidr.broadcast(), BROADCAST_PORT));
        sent.map(drop).map_err(|source| LabError::io(format!("broadcasting from {}", from.name()), source))
    }

    /// Receives until nothing has arrived for `quiet`, at most for `deadline`. Returns everything received so
    /// far.
    ///
    /// # Errors
    /// [`LabError::Deadline`] when frames keep arriving, as in a broadcast storm.
    pub fn listen(&mut self, quiet: Duration, deadline: Duration) -> Result<&Received> {
        let start = Instant::now();
        let mut last = start;
        let mut count = 0;
        while last.elapsed() < quiet {
            if start.elapsed() >= deadline || count > STORM {
                let last = format!("{count} frames in {:?}", start.elapsed());
                return Err(LabError::Deadline {
                    what: "quiet on the private network".into(),
                    deadline,
                    last,
                });
            }
            let arrived = self.read_all(quiet.saturating_sub(last.elapsed()));
            if arrived > 0 {
                (last, count) = (Instant::now(), count + arrived);
            }
        }
        Ok(&self.received)
    }

    fn read_all(&mut self, at_most: Duration) -> usize {
        readable(self.sockets.iter().map(|(_, socket)| socket), at_most);
        let mut arrived = 0;
        let mut buffer = [0; 2048];
        for (name, socket) in &self.sockets {
            while let Ok((length, _)) = socket.recv_from(&mut buffer) {
                let copies = self.received.entry(name.clone()).or_default().entry(buffer[..length].to_vec());
                *copies.or_default() += 1;
                arrived += 1;
            }
        }
        arrived
    }
}
