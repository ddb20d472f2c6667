//! A host whose OVSDB accepts connections and never answers, like a hung management stack.

use std::{
    net::{SocketAddrV4, TcpListener},
    os::fd::AsFd,
};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::{
    address::{HostName, OVSDB_PORT},
    error::{LabError, Result},
    fabric::{Fabric, Underlay},
    netns::Netns,
    worker::{Ending, Worker},
};

/// Milliseconds after which the thread notices that it should end.
const TICK_MS: u8 = 100;

/// A mute host; it ends when dropped.
#[derive(Debug)]
pub struct MuteHost {
    name: HostName,
    netns: Netns,
    _worker: Worker,
}

impl MuteHost {
    /// # Errors
    /// When the namespace or the listener cannot be created.
    pub fn build(name: HostName, fabric: &Fabric) -> Result<Self> {
        let netns = Netns::create(&name.flat())?;
        fabric.attach(&netns, Underlay::Transport, "eth0", name.transport())?;
        fabric.attach(&netns, Underlay::Management, "mgmt0", name.management())?;
        let address = SocketAddrV4::new(name.management(), OVSDB_PORT);
        let listener = netns
            .enter(|| TcpListener::bind(address))
            .and_then(|listener| listener)
            .map_err(|source| LabError::io(format!("listening on {address} for mute host {name}"), source))?;
        let worker = Worker::start("mute host", move |ending| hold_connections(&listener, &ending))?;
        Ok(Self { name, netns, _worker: worker })
    }

    pub fn name(&self) -> HostName {
        self.name
    }

    /// Where its silent listener is reached, as OVS writes it.
    pub fn ovsdb_remote(&self) -> String {
        format!("tcp:{}:{OVSDB_PORT}", self.name.management())
    }

    pub fn netns(&self) -> &Netns {
        &self.netns
    }
}

fn hold_connections(listener: &TcpListener, ending: &Ending) {
    let mut held = Vec::new();
    while !ending.is_requested() {
        let mut ready = [PollFd::new(listener.as_fd(), PollFlags::POLLIN)];
        if poll(&mut ready, PollTimeout::from(TICK_MS)).is_ok_and(|count| count > 0)
            && let Ok((stream, _)) = listener.accept()
        {
            held.push(stream);
        }
    }
}
