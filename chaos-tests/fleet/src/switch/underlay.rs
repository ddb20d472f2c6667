//! What switches would learn of each other from packets. Nothing is lost or delayed.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    sync::{Arc, Mutex},
};

use tokio::sync::Notify;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tunnel {
    pub peer: Ipv4Addr,
    /// The key of the packets that it sends.
    pub key: u32,
}

/// What the BFD packets of a tunnel say.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    Forwarding,
    Drained,
}

pub type Mac = [u8; 6];

#[derive(Default)]
pub struct Underlay {
    hosts: Mutex<BTreeMap<Ipv4Addr, Host>>,
    /// The test packets that were sent to each address.
    pub frames: Mutex<BTreeMap<Mac, u64>>,
}

#[derive(Default)]
struct Host {
    signals: BTreeMap<Tunnel, Signal>,
    news: Arc<Notify>,
}

impl Underlay {
    /// Tells a host that a peer sends other signals.
    pub fn news(&self, host: Ipv4Addr) -> Arc<Notify> {
        Arc::clone(&self.hosts.lock().unwrap().entry(host).or_default().news)
    }

    pub fn publish(&self, host: Ipv4Addr, signals: BTreeMap<Tunnel, Signal>) {
        let mut hosts = self.hosts.lock().unwrap();
        let old = std::mem::replace(&mut hosts.entry(host).or_default().signals, signals.clone());
        for tunnel in old.keys().chain(signals.keys()).filter(|it| old.get(it) != signals.get(it)) {
            hosts.entry(tunnel.peer).or_default().news.notify_one();
        }
    }

    pub fn signal(&self, host: Ipv4Addr, tunnel: Tunnel) -> Option<Signal> {
        self.hosts.lock().unwrap().get(&host)?.signals.get(&tunnel).copied()
    }
}
