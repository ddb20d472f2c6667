//! A host's ports: one thread waits for connections on each, one thread serves each connection.
//!
//! An [`Endpoint`] keeps a host's address while the simulator runs. Its pool can change, because an ejected
//! host forms its own pool.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Shutdown, TcpListener, TcpStream},
    os::fd::AsRawFd,
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::Duration,
};

use openssl::ssl::SslAcceptor;

use super::connection;
use crate::pool::Pool;

/// The stack of a thread that serves; calls are shallow, and a large simulation has thousands of threads.
const STACK_BYTES: usize = 512 * 1024;
/// How long to pause when the system has no more sockets or threads to give.
const PAUSE: Duration = Duration::from_millis(20);

/// A host's address, with the connections that are open to it.
pub(crate) struct Endpoint {
    pub(crate) address: IpAddr,
    backend: Mutex<Backend>,
    open: Mutex<Connections>,
    listeners: Mutex<Vec<TcpListener>>,
}

/// The pool and host that serve an endpoint.
#[derive(Clone)]
pub(crate) struct Backend {
    pub pool: Arc<Pool>,
    /// The reference of the host in that pool.
    pub host: String,
}

#[derive(Default)]
struct Connections {
    next: u64,
    streams: BTreeMap<u64, TcpStream>,
}

impl Endpoint {
    pub(crate) fn new(address: IpAddr, pool: Arc<Pool>, host: String) -> Arc<Endpoint> {
        let backend = Mutex::new(Backend { pool, host });
        Arc::new(Endpoint { address, backend, open: Mutex::default(), listeners: Mutex::default() })
    }

    pub(crate) fn backend(&self) -> Backend {
        self.backend.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Serves future connections from another pool.
    pub(crate) fn move_to(&self, pool: Arc<Pool>, host: String) {
        *self.backend.lock().unwrap_or_else(PoisonError::into_inner) = Backend { pool, host };
    }

    /// Serves a port, with TLS if there is an acceptor for it.
    pub(crate) fn listen(
        self: &Arc<Endpoint>,
        listener: TcpListener,
        tls: Option<SslAcceptor>,
    ) -> io::Result<()> {
        let endpoint = Arc::clone(self);
        let accepting = listener.try_clone()?;
        self.listeners.lock().unwrap_or_else(PoisonError::into_inner).push(listener);
        let accept = move || {
            let tls = tls.map(Arc::new);
            loop {
                match accepting.accept() {
                    Ok((stream, _)) => endpoint.serve(stream, tls.clone()),
                    Err(_) if endpoint.is_closed() => return,
                    Err(error) => {
                        tracing::warn!(%error, "a connection was not accepted");
                        thread::sleep(PAUSE);
                    }
                }
                if endpoint.is_closed() {
                    return;
                }
            }
        };
        thread::Builder::new().name("xapi-accept".to_owned()).stack_size(STACK_BYTES).spawn(accept)?;
        Ok(())
    }

    /// Ends all connections, as when xapi restarts.
    pub(crate) fn cut(&self) {
        for stream in self.open.lock().unwrap_or_else(PoisonError::into_inner).streams.values() {
            // The peer may have closed the connection already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    /// Stops listening and closes all connections.
    pub(crate) fn close(&self) {
        for listener in self.listeners.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            // Wakes the thread that accepts.
            if let Err(error) =
                nix::sys::socket::shutdown(listener.as_raw_fd(), nix::sys::socket::Shutdown::Both)
            {
                tracing::debug!(%error, "a listener was not shut down");
            }
        }
        self.cut();
    }

    fn is_closed(&self) -> bool {
        self.listeners.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    fn serve(self: &Arc<Endpoint>, stream: TcpStream, tls: Option<Arc<SslAcceptor>>) {
        let Ok(handle) = stream.try_clone() else { return };
        let number = {
            let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
            open.next += 1;
            let number = open.next;
            open.streams.insert(number, handle);
            number
        };
        let endpoint = Arc::clone(self);
        let work = move || {
            connection::serve(&endpoint, stream, tls.as_deref());
            endpoint.forget(number);
        };
        let spawned =
            thread::Builder::new().name("xapi-serve".to_owned()).stack_size(STACK_BYTES).spawn(work);
        if let Err(error) = spawned {
            tracing::warn!(%error, "no thread for a connection");
            self.forget(number);
        }
    }

    fn forget(&self, number: u64) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).streams.remove(&number);
    }
}
