//! Ports for controllers under test, which a configuration names before the controller has them.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener},
    sync::atomic::{AtomicU8, Ordering},
};

/// Distinct ports that were free a moment ago. They are on a loopback address of their own: on 127.0.0.1,
/// another test might take one meanwhile.
pub fn free(count: usize) -> Vec<SocketAddr> {
    static CALLS: AtomicU8 = AtomicU8::new(0);
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let own = Ipv4Addr::new(127, 1 + CALLS.fetch_add(1, Ordering::Relaxed) % 254, high, low);
    let held: Vec<TcpListener> = (0..count).map(|_| TcpListener::bind((own, 0)).unwrap()).collect();
    held.iter().map(|listener| listener.local_addr().unwrap()).collect()
}
