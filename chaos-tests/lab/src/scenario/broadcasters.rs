//! Sends a numbered broadcast from each VM every 50 ms (less often with many VMs) and counts the received
//! copies. A VM that only answers just listens.
//!
//! A duplicate took two paths, so it reveals even a brief loop. The thread also measures its own scheduling
//! stalls, because timings during a stall are unreliable.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use super::tally::{Listener, Tally};
use crate::{
    error::Result,
    probe::{Endpoint, open, readable},
    vm::Vm,
    worker::{Ending, Worker},
};

/// UDP port on which numbered broadcasts are counted.
const PORT: u16 = 7403;
/// Shortest interval between two broadcasts of a VM.
const PERIOD: Duration = Duration::from_millis(50);
/// Limit on delivered copies per second. Copies grow with the square of the number of VMs: 32 VMs that send
/// every 50 ms would overload the switches.
const COPIES_PER_SECOND: u32 = 2000;
/// Longest sleep of the thread. An iteration that takes twice as long counts as a stall.
const SLEEP: Duration = Duration::from_millis(5);
/// `ASTC`, sender, number.
const MAGIC: [u8; 4] = *b"ASTC";
const LENGTH: usize = 12;

/// The counters that the thread updates.
#[derive(Debug)]
struct Shared {
    tally: Tally,
    stalls: Vec<(Instant, Duration)>,
}

/// Sends and counts broadcasts in a set of VMs until dropped.
#[derive(Debug)]
pub struct Broadcasters {
    shared: Arc<Mutex<Shared>>,
    _worker: Worker,
}

struct Broadcaster {
    socket: UdpSocket,
    /// `None` if the VM only answers.
    to: Option<SocketAddr>,
}

impl Broadcasters {
    /// # Errors
    /// When a socket cannot be opened in a VM.
    pub fn start<'a>(vms: impl IntoIterator<Item = &'a Vm>) -> Result<Self> {
        let (mut sockets, mut listeners) = (Vec::new(), Vec::new());
        for vm in vms {
            let to = (!vm.only_answers()).then(|| (vm.spec().cidr.broadcast(), PORT).into());
            sockets.push(Broadcaster { socket: open(&Endpoint::from(vm), PORT)?, to });
            let (name, network) = (vm.name().to_owned(), vm.spec().network.clone());
            listeners.push(Listener { name, network, sends: to.is_some() });
        }
        let shared = Arc::new(Mutex::new(Shared { tally: Tally::new(listeners), stalls: Vec::new() }));
        let held = Arc::clone(&shared);
        let worker = Worker::start("broadcasters", move |ending| run(&sockets, &held, &ending))?;
        Ok(Self { shared, _worker: worker })
    }

    /// The end and the length of each scheduling stall of the thread since the last call.
    pub fn take_stalls(&self) -> Vec<(Instant, Duration)> {
        std::mem::take(&mut self.shared.lock().unwrap_or_else(PoisonError::into_inner).stalls)
    }

    /// The counts so far.
    pub fn tally(&self) -> Tally {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner).tally.clone()
    }
}

#[expect(clippy::disallowed_methods, reason = "the hosts' databases record the time of day")]
fn run(sockets: &[Broadcaster], shared: &Mutex<Shared>, ending: &Ending) {
    let start = Instant::now();
    let period = period(sockets.len());
    let mut number = 0;
    let mut last = start;
    while !ending.is_requested() {
        let is_due = start.elapsed() >= period * number;
        if is_due {
            for (sender, broadcaster) in (0..).zip(sockets) {
                // A failed send counts as a lost frame.
                drop(broadcaster.to.map(|to| broadcaster.socket.send_to(&encode(sender, number), to)));
            }
            number += 1;
        }
        let ready = readable(sockets.iter().map(|broadcaster| &broadcaster.socket), SLEEP);
        let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
        if is_due {
            shared.tally.record_sent(SystemTime::now());
        }
        receive(sockets, &ready, &mut shared.tally);
        let stall = last.elapsed().saturating_sub(SLEEP);
        if stall >= SLEEP {
            shared.stalls.push((Instant::now(), stall));
        }
        last = Instant::now();
    }
}

/// The broadcast interval for this number of VMs.
fn period(vms: usize) -> Duration {
    let copies = u32::try_from(vms * vms.saturating_sub(1)).unwrap_or(u32::MAX);
    PERIOD.max(Duration::from_secs(1) * copies / COPIES_PER_SECOND)
}

fn receive(sockets: &[Broadcaster], ready: &[usize], tally: &mut Tally) {
    let mut buffer = [0; 64];
    for &listener in ready {
        while let Ok((length, _)) = sockets[listener].socket.recv_from(&mut buffer) {
            if let Some((sender, number)) = decode(&buffer[..length]) {
                tally.record(listener, sender, number);
            }
        }
    }
}

fn encode(sender: u32, number: u32) -> [u8; LENGTH] {
    let mut frame = [0; LENGTH];
    frame[..4].copy_from_slice(&MAGIC);
    frame[4..8].copy_from_slice(&sender.to_be_bytes());
    frame[8..].copy_from_slice(&number.to_be_bytes());
    frame
}

fn decode(frame: &[u8]) -> Option<(usize, usize)> {
    let frame: &[u8; LENGTH] = frame.try_into().ok()?;
    let (magic, rest) = frame.split_first_chunk::<4>()?;
    let (sender, number) = rest.split_first_chunk::<4>()?;
    let index = |bytes: &[u8; 4]| usize::try_from(u32::from_be_bytes(*bytes)).ok();
    (*magic == MAGIC).then_some((index(sender)?, index(number.first_chunk()?)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_vms_broadcast_less_often() {
        assert_eq!(period(9), PERIOD);
        assert_eq!(period(32), Duration::from_millis(496));
        assert_eq!(period(0), PERIOD);
    }

    #[test]
    fn a_frame_round_trips_and_foreign_frames_are_ignored() {
        assert_eq!(decode(&encode(3, 70_000)), Some((3, 70_000)));
        assert_eq!(decode(b"hello"), None);
        assert_eq!(decode(b"ASTp00000000"), None);
    }
}
