//! The addresses at which a controller listens.
//!
//! The ports are bound before the data directory is opened, so that an unavailable port changes nothing.
//! Listening starts when the server can answer; until then, clients are refused at once.

use std::{fs, io, net::SocketAddr, path::Path};

use tokio::net::{TcpListener, TcpSocket};

use crate::config::Config;

/// Connections that wait to be accepted.
const BACKLOG: u32 = 1024;

/// Addresses that are taken.
pub struct Ports {
    replica: TcpSocket,
    metrics: Option<TcpSocket>,
}

/// The listening sockets.
pub struct Listeners {
    pub replica: TcpListener,
    pub metrics: Option<TcpListener>,
}

/// Why a port can't be bound.
#[derive(Debug, thiserror::Error)]
#[error("{key}: binding {address}; expected a free address of this machine")]
pub struct PortError {
    key: &'static str,
    address: SocketAddr,
    #[source]
    source: io::Error,
}

impl Ports {
    /// # Errors
    /// One is in use, or not this machine's.
    pub fn take(config: &Config) -> Result<Self, PortError> {
        let metrics = config.metrics.map(|address| bind("metrics.listen", address)).transpose()?;
        Ok(Self { replica: bind("listen", config.listen)?, metrics })
    }

    /// Within a runtime.
    ///
    /// # Errors
    /// Another process has started to listen on the port.
    pub fn listen(self) -> io::Result<Listeners> {
        let metrics = self.metrics.map(|socket| socket.listen(BACKLOG)).transpose()?;
        Ok(Listeners { replica: self.replica.listen(BACKLOG)?, metrics })
    }
}

/// For a port that is open only at times. Within a runtime.
pub fn listen_at(key: &'static str, address: SocketAddr) -> Result<TcpListener, PortError> {
    bind(key, address)?.listen(BACKLOG).map_err(|source| PortError { key, address, source })
}

fn bind(key: &'static str, address: SocketAddr) -> Result<TcpSocket, PortError> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
    let bound = socket.and_then(|socket| {
        // Connections of the previous process may still be in TIME_WAIT.
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        Ok(socket)
    });
    bound.map_err(|source| PortError { key, address, source })
}

impl PortError {
    /// Whether that process owns the port. It is assumed to if its file descriptors can't be read.
    pub fn is_of(&self, process: u32) -> bool {
        if self.source.kind() != io::ErrorKind::AddrInUse {
            return false;
        }
        let Ok(open) = fs::read_dir(format!("/proc/{process}/fd")) else { return true };
        let sockets = sockets_at(self.address.port());
        let links = open.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
        links.into_iter().any(|link| sockets.iter().any(|socket| Path::new(socket) == link))
    }
}

/// The sockets that listen on a port, as `/proc/PID/fd` names them (proc_net(5)).
fn sockets_at(port: u16) -> Vec<String> {
    const LISTEN: &str = "0A";
    let tables =
        ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| fs::read_to_string(table).unwrap_or_default());
    let end = format!(":{port:04X}");
    let rows = tables.iter().flat_map(|table| table.lines().skip(1));
    let found = rows.filter_map(|row| {
        let fields: Vec<&str> = row.split_whitespace().collect();
        let is_meant = fields.get(1)?.ends_with(&end) && *fields.get(3)? == LISTEN;
        is_meant.then(|| fields.get(9).map(|inode| format!("socket:[{inode}]")))?
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use std::{net, process};

    use super::*;

    #[test]
    fn the_listening_process_is_identified() {
        let listener = net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let refused = bind("listen", address).err().unwrap();
        assert!(refused.to_string().contains(&format!("listen: binding {address}")), "{refused}");
        assert!(refused.is_of(process::id()));
        drop(listener);
        assert!(bind("listen", address).is_ok());
        assert!(!refused.is_of(process::id()));
        let elsewhere = bind("listen", "192.0.2.1:7400".parse().unwrap()).err().unwrap();
        assert!(!elsewhere.is_of(process::id()), "{elsewhere}");
    }
}
