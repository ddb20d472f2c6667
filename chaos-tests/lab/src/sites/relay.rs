//! The relay: a thread that carries frames between the sites' bridges, since many kernels lack netem.
//!
//! It learns addresses as a switch does, so a frame takes only the link to its destination.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    io,
    os::fd::{AsFd, AsRawFd, OwnedFd},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use nix::{
    poll::{PollFd, PollFlags, ppoll},
    sys::socket::{self, MsgFlags},
};

use super::{SITES_MAX, link::Direction};
use crate::frames;
use crate::{
    error::Result,
    worker::{Ending, Worker},
};

/// How often an idle relay checks whether it should end.
const IDLE: Duration = Duration::from_millis(20);
/// Frames that one port may send before the others have their turn.
const BATCH: usize = 64;

#[derive(Debug)]
pub(super) struct Relay {
    since: Instant,
    ports: Vec<Arc<Port>>,
    state: Arc<Mutex<State>>,
    worker: Option<Worker>,
}

/// The relay's connection to one bridge.
#[derive(Debug)]
pub(super) struct Port {
    site: u8,
    lane: usize,
    socket: OwnedFd,
}

#[derive(Debug, Default)]
pub(super) struct State {
    directions: [[Direction; SITES_MAX as usize]; SITES_MAX as usize],
    /// The port behind which each MAC address is.
    pub learned: BTreeMap<u64, usize>,
    /// Frames and their ports, by time of arrival and number.
    in_flight: BTreeMap<(Duration, u64), (usize, Vec<u8>)>,
    frames: u64,
    random: RandomState,
}

impl Relay {
    pub fn new() -> Self {
        Self { since: Instant::now(), ports: Vec::new(), state: Arc::default(), worker: None }
    }

    /// Restarts the thread with one more port. No frame is lost.
    pub fn add(&mut self, port: Port) -> Result<()> {
        self.worker = None;
        self.ports.push(Arc::new(port));
        let (ports, state, since) = (self.ports.clone(), Arc::clone(&self.state), self.since);
        self.worker = Some(Worker::start("relay", move |ending| run(&ports, &state, since, &ending))?);
        Ok(())
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Port {
    /// Opens an interface of the calling thread's namespace.
    pub fn open(interface: &str, site: u8, lane: usize) -> io::Result<Self> {
        let socket = frames::open(interface)?;
        Ok(Self { site, lane, socket })
    }
}

impl State {
    pub fn direction(&mut self, from: u8, to: u8) -> &mut Direction {
        &mut self.directions[usize::from(from - 1)][usize::from(to - 1)]
    }

    fn accept(&mut self, ports: &[Arc<Port>], from: usize, frame: &[u8], now: Duration) {
        let ([destination, source, ..], _) = frame.as_chunks() else { return };
        let key = |&[a, b, c, d, e, f]: &[u8; 6]| u64::from_be_bytes([0, 0, a, b, c, d, e, f]);
        self.learned.insert(key(source), from);
        let Port { site, lane, .. } = *ports[from];
        for to in self.learned.get(&key(destination)).map_or(0..ports.len(), |&port| port..port + 1) {
            if to == from || ports[to].lane != lane {
                continue;
            }
            self.frames += 1;
            let random = self.random.hash_one(self.frames);
            if let Some(arrival) = self.direction(site, ports[to].site).send(lane, frame.len(), now, random) {
                self.in_flight.insert((arrival, self.frames), (to, frame.to_vec()));
            }
        }
    }

    /// Delivers the frames that are due, and returns the time until the next one.
    fn deliver(&mut self, ports: &[Arc<Port>], now: Duration) -> Duration {
        while let Some(first) = self.in_flight.first_entry() {
            if first.key().0 > now {
                return IDLE.min(first.key().0 - now);
            }
            let (to, frame) = first.remove();
            // A frame that the kernel refuses is lost, as on any link.
            socket::send(ports[to].socket.as_raw_fd(), &frame, MsgFlags::empty()).ok();
        }
        IDLE
    }
}

fn run(ports: &[Arc<Port>], state: &Mutex<State>, since: Instant, ending: &Ending) {
    let mut polled: Vec<_> =
        ports.iter().map(|port| PollFd::new(port.socket.as_fd(), PollFlags::POLLIN)).collect();
    let (mut buffer, mut pause) = (vec![0; 1 << 16], Duration::ZERO);
    while !ending.is_requested() {
        let is_readable = ppoll(&mut polled, Some(pause.into()), None).is_ok_and(|ready| ready > 0);
        let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
        for from in (0..ports.len()).filter(|&port| is_readable && polled[port].any() == Some(true)) {
            for _ in 0..BATCH {
                let socket = ports[from].socket.as_raw_fd();
                let Ok(length) = socket::recv(socket, &mut buffer, MsgFlags::empty()) else { break };
                state.accept(ports, from, &buffer[..length], since.elapsed());
            }
        }
        pause = state.deliver(ports, since.elapsed());
    }
}
