//! Notifies a supervisor by sd_notify(3) that the replica is ready, alive or stopping.
//!
//! Without `NOTIFY_SOCKET`, nothing is sent. The watchdog is fed only while consensus answers. A replica
//! without a quorum or with a hung disk keeps running; a deadlocked replica is restarted.

use std::{
    env, io,
    os::{
        linux::net::SocketAddrExt as _,
        unix::{
            ffi::OsStrExt as _,
            net::{SocketAddr, UnixDatagram},
        },
    },
    process,
    sync::Arc,
    time::Duration,
};

use asterism_raft::Replica;
use tokio::time::sleep;
use tracing::warn;

/// The supervisor, if there is one.
#[derive(Debug, Clone, Default)]
pub struct Supervisor {
    socket: Option<Arc<(UnixDatagram, SocketAddr)>>,
    /// The supervisor kills the process after this long without a notification.
    watchdog_timeout: Option<Duration>,
}

impl Supervisor {
    /// From `NOTIFY_SOCKET`, `WATCHDOG_USEC` and `WATCHDOG_PID`.
    ///
    /// # Errors
    /// The socket's address is invalid, or no socket can be created.
    pub fn from_environment() -> io::Result<Self> {
        let Some(name) = env::var_os("NOTIFY_SOCKET") else { return Ok(Self::default()) };
        let address = match name.as_bytes() {
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
            path => SocketAddr::from_pathname(std::ffi::OsStr::from_bytes(path))?,
        };
        let (micros, pid) = (env::var("WATCHDOG_USEC").ok(), env::var("WATCHDOG_PID").ok());
        Ok(Self {
            socket: Some(Arc::new((UnixDatagram::unbound()?, address))),
            watchdog_timeout: watchdog_timeout(micros.as_deref(), pid.as_deref(), process::id()),
        })
    }

    /// Reports that the port is bound.
    pub fn ready(&self, status: &str) {
        self.send(&format!("READY=1\nSTATUS={status}"));
    }

    pub fn stopping(&self) {
        self.send("STOPPING=1");
    }

    /// Feeds the watchdog until the task is aborted, if there is a watchdog.
    pub async fn feed(self, replica: Replica) {
        let Some(watchdog_timeout) = self.watchdog_timeout else { return };
        // Twice per timeout, as sd_watchdog_enabled(3) advises, with time left for the answer.
        let pause = watchdog_timeout / 3;
        loop {
            match replica.is_alive(pause).await {
                true => self.send("WATCHDOG=1"),
                false => warn!("Raft does not answer: the watchdog is not notified"),
            }
            sleep(pause).await;
        }
    }

    /// A supervisor that does not listen is not waited for.
    fn send(&self, message: &str) {
        let Some(to) = &self.socket else { return };
        let (socket, address) = &**to;
        if let Err(error) = socket.send_to_addr(message.as_bytes(), address) {
            warn!(%error, message, "notifying the supervisor failed");
        }
    }
}

/// How long the watchdog waits for this process; it may wait for another one, whose environment this one was
/// given.
fn watchdog_timeout(micros: Option<&str>, pid: Option<&str>, own_pid: u32) -> Option<Duration> {
    let is_ours = pid.is_none_or(|pid| pid.parse() == Ok(own_pid));
    let micros = micros?.parse().ok().filter(|micros| is_ours && *micros > 0)?;
    Some(Duration::from_micros(micros))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watchdog_is_fed_by_the_process_that_it_waits_for() {
        let half_a_minute = Some(Duration::from_secs(30));
        assert_eq!(watchdog_timeout(Some("30000000"), Some("7"), 7), half_a_minute);
        assert_eq!(watchdog_timeout(Some("30000000"), None, 7), half_a_minute);
        assert_eq!(watchdog_timeout(Some("30000000"), Some("8"), 7), None);
        assert_eq!(watchdog_timeout(Some("0"), Some("7"), 7), None);
        assert_eq!(watchdog_timeout(None, Some("7"), 7), None);
    }
}
