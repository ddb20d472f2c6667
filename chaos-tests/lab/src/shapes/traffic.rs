//! Measures TCP throughput and round-trip time in both shapes, relative to a tunnel that is set up by hand.
//!
//! Many short samples cancel more of a shared machine's noise than a few long ones.

use std::{
    io::{self, Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use asterism_lab::{
    BridgeRef, HostName, Lab, Netns, VmSpec,
    table::{median, sorted},
};

use super::{HOSTS, TIMEOUT, create_both, samples::Samples, start_testbed, vm_name};

/// `control` is a second plain tunnel. Its ratio shows the error of the method.
pub(crate) const NETWORKS: [&str; 4] = ["plain", "control", "mesh", "stars"];
pub(super) const TRANSFER_TIME: Duration = Duration::from_millis(100);
const ROUND_TRIPS: usize = 50;
const CHUNK_BYTES: usize = 1 << 16;

/// A sender and a receiver in one network.
pub(crate) struct Pair {
    pub from: Netns,
    pub to: Netns,
    pub address: Ipv4Addr,
}

/// Pairs that send at the same time, for each of the compared networks.
pub(crate) struct Case {
    pub name: &'static str,
    pub pairs: Vec<Vec<Pair>>,
}

pub(crate) fn measure(rounds: u16) -> Result<String> {
    let mut lab = start_testbed(HOSTS)?.lab;
    create_both(&mut lab)?;
    // The leaves come first in each pool.
    let (leaves, mut hosts) = (lab.leaves("stars")?, lab.host_names());
    hosts.sort_by_key(|host| (host.pool, !leaves.contains(host)));
    let across: Vec<[HostName; 2]> = (0..4).map(|index| [hosts[index], hosts[index + 4]]).collect();
    let within = [[hosts[0], hosts[1]]];
    // Each host has at most one tunnel in a plain network.
    for (key, network, pairs) in
        [(901, "a", &within[..]), (902, "b", &within), (903, "c", &across), (904, "d", &across)]
    {
        pairs.iter().try_for_each(|pair| add_plain_tunnel(&mut lab, network, key, *pair))?;
    }
    let cases = [
        case(&lab, "leaves of one pool", ["a", "b", "mesh", "stars"], &within)?,
        case(&lab, "leaves of two pools", ["c", "d", "mesh", "stars"], &across[..1])?,
        case(&lab, "four pairs at once", ["c", "d", "mesh", "stars"], &across)?,
    ];
    lab.wait_until_steered("stars")?;
    // The controller takes no part in forwarding, and would compete for the CPUs.
    lab.controller_mut(1)?.kill()?;
    compare("userspace datapath", NETWORKS, &cases, rounds, TRANSFER_TIME)
}

pub(crate) fn compare(
    title: &str,
    networks: [&'static str; 4],
    cases: &[Case],
    rounds: u16,
    transfer_time: Duration,
) -> Result<String> {
    // A balanced Latin square: each network follows each other one equally often.
    const ORDERS: [[usize; 4]; 4] = [[0, 1, 3, 2], [1, 2, 0, 3], [2, 3, 1, 0], [3, 0, 2, 1]];
    let mut samples = Samples::default();
    for case in cases {
        for index in ORDERS.into_iter().cycle().take(rounds.into()).flatten() {
            let (name, network) = (case.name, networks[index]);
            let connections = case.pairs[index].iter().map(Connection::open).collect::<io::Result<Vec<_>>>();
            let connections =
                connections.with_context(|| format!("connecting {name} in network {network}"))?;
            if let [connection] = &connections[..] {
                samples.add(format!("{name}: round trip, µs"), network, connection.round_trip_us()?);
            }
            samples.add(format!("{name}: Mbit/s"), network, total_mbit_per_s(&connections, transfer_time)?);
        }
    }
    let ratios = samples.ratios(&format!("{title}, {rounds} rounds"), &networks);
    Ok(format!("{ratios}\n{}", samples.ranges("median and range", &networks)))
}

fn add_plain_tunnel(lab: &mut Lab, network: &str, key: u32, [one, other]: [HostName; 2]) -> Result<()> {
    let bridge = format!("plain-{network}");
    for (host, peer) in [(one, other), (other, one)] {
        let vsctl = lab.host(host)?.vsctl();
        vsctl.add_bridge(&bridge)?;
        vsctl.add_tunnel(&bridge, &format!("tunnel-{network}"), "vxlan", lab.host(peer)?, key)?;
        lab.add_vm(VmSpec::new(network, BridgeRef::Named(bridge.clone()), host))?;
    }
    Ok(())
}

pub(super) fn case(
    lab: &Lab,
    name: &'static str,
    networks: [&str; 4],
    hosts: &[[HostName; 2]],
) -> Result<Case> {
    let pair = |network, [from, to]: [HostName; 2]| -> Result<Pair> {
        let (from, to) = (lab.vm(&vm_name(network, from))?, lab.vm(&vm_name(network, to))?);
        Ok(Pair { from: from.netns().clone(), to: to.netns().clone(), address: to.address() })
    };
    let pairs = networks.map(|network| hosts.iter().map(|hosts| pair(network, *hosts)).collect());
    Ok(Case { name, pairs: pairs.into_iter().collect::<Result<_>>()? })
}

/// The rate at which all receivers together get data.
fn total_mbit_per_s(connections: &[Connection], time: Duration) -> io::Result<f64> {
    let end = Instant::now() + time;
    let bytes = thread::scope(|scope| {
        let transfers =
            Vec::from_iter(connections.iter().map(|it| scope.spawn(move || it.transfer_until(end))));
        transfers.into_iter().map(|it| it.join().expect("transfers do not panic")).sum::<io::Result<usize>>()
    })?;
    Ok(bytes as f64 * 8e-6 / time.as_secs_f64())
}

/// Both ends of a TCP connection.
struct Connection {
    sender: TcpStream,
    receiver: TcpStream,
}

impl Connection {
    fn open(pair: &Pair) -> io::Result<Self> {
        let listener = pair.to.enter(|| TcpListener::bind((pair.address, 0)))??;
        let address = listener.local_addr()?;
        let sender = pair.from.enter(|| TcpStream::connect_timeout(&address, TIMEOUT))??;
        let (receiver, _) = listener.accept()?;
        for stream in [&sender, &receiver] {
            stream.set_read_timeout(Some(TIMEOUT))?;
            stream.set_write_timeout(Some(TIMEOUT))?;
        }
        Ok(Self { sender, receiver })
    }

    fn round_trip_us(&self) -> io::Result<f64> {
        let mut times = Vec::new();
        for _ in 0..ROUND_TRIPS {
            let start = Instant::now();
            for (mut from, mut to) in [(&self.sender, &self.receiver), (&self.receiver, &self.sender)] {
                from.write_all(&[0])?;
                to.read_exact(&mut [0])?;
            }
            times.push(start.elapsed().as_secs_f64() * 1e6);
        }
        Ok(median(&sorted(times)))
    }

    /// Returns the bytes that arrive before `end`. Reads the rest too, which would disturb the next sample.
    fn transfer_until(&self, end: Instant) -> io::Result<usize> {
        thread::scope(|scope| {
            let sending = scope.spawn(|| {
                while Instant::now() < end {
                    (&self.sender).write_all(&[0; CHUNK_BYTES])?;
                }
                self.sender.shutdown(std::net::Shutdown::Write)
            });
            let (mut buffer, mut bytes) = (vec![0; CHUNK_BYTES], 0);
            while let length @ 1.. = (&self.receiver).read(&mut buffer)? {
                if Instant::now() < end {
                    bytes += length;
                }
            }
            sending.join().expect("sending does not panic").map(|()| bytes)
        })
    }
}
