//! Traffic that saturates a link. The receiver discards it.

use std::{
    io::{self, Read, Write},
    net::{TcpListener, TcpStream, UdpSocket},
    time::{Duration, Instant},
};

use crate::{
    error::{LabError, Result},
    vm::Vm,
    wait::pause,
    worker::Worker,
};

const DATAGRAM: usize = 1300;
/// A sender that waited longer than this for a CPU does not catch up, since a burst would hit its own switch.
const BURST: Duration = Duration::from_millis(20);

impl Vm {
    /// Sends UDP at this rate, whatever is lost, until the worker is dropped.
    ///
    /// # Errors
    /// When a socket cannot be opened.
    pub fn flood(&self, to: &Vm, rate_mbit: u16) -> Result<Worker> {
        let sink = to.open(|| UdpSocket::bind((to.address(), 0)))?;
        let socket = self.open(|| {
            let socket = UdpSocket::bind((self.address(), 0))?;
            socket.connect(sink.local_addr()?)?;
            socket.set_nonblocking(true).map(|()| socket)
        })?;
        let interval = Duration::from_micros(DATAGRAM as u64 * 8) / rate_mbit.max(1).into();
        Worker::start("flood", move |ending| {
            let (_sink, mut next) = (sink, Instant::now());
            while !ending.is_requested() {
                let now = Instant::now();
                next = next.max(now - BURST);
                while next <= now {
                    drop(socket.send(&[0; DATAGRAM]));
                    next += interval;
                }
                pause(Duration::from_millis(1));
            }
        })
    }

    /// Sends one TCP stream as fast as it goes, until the worker is dropped.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn stream(&self, to: &Vm) -> Result<Worker> {
        let listener = to.open(|| TcpListener::bind((to.address(), 0)))?;
        let (mut sender, mut receiver) = self.open(|| {
            let sender = TcpStream::connect_timeout(&listener.local_addr()?, Duration::from_secs(10))?;
            let (receiver, _) = listener.accept()?;
            sender.set_nonblocking(true)?;
            receiver.set_nonblocking(true).map(|()| (sender, receiver))
        })?;
        Worker::start("stream", move |ending| {
            let mut buffer = vec![0; 1 << 20];
            while !ending.is_requested() {
                drop((sender.write(&buffer), receiver.read(&mut buffer)));
                pause(Duration::from_millis(10));
            }
        })
    }

    fn open<T: Send>(&self, open: impl FnOnce() -> io::Result<T> + Send) -> Result<T> {
        let opened = self.netns().enter(open).and_then(|opened| opened);
        opened.map_err(|source| LabError::io(format!("opening a socket in {}", self.name()), source))
    }
}
