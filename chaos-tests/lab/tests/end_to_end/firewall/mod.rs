//! Firewalls under allowed and forbidden traffic.

mod changes;
mod failures;
mod forged;
mod guests;
mod migration;
mod waiting_port;
mod xapi;

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use asterism_lab::probe::{DEVICE_CHANGE_GAP, LeakProbe, Probe, ProbePlan};
use asterism_lab::{Cidr, HostName, Lab, Result, VmSpec, wait};

use super::stage::{self, CALM, PATIENCE};

/// The bridge of the VMs.
const BRIDGE: &str = "ast1";
/// `web` may open this TCP and UDP port of `db`.
const SQL: u16 = 5432;
/// No rule allows this port.
const SSH: u16 = 22;
/// What has not arrived after this time counts as refused.
const REFUSED: Duration = Duration::from_millis(300);
/// Only the first pair is on one host, where no second check hides a leak.
const FORBIDDEN: [(&str, &str); 4] = [("near", "web"), ("near", "db"), ("web", "db"), ("db", "web")];

/// The network `blue` with an enforced firewall. Each VM is in a group of its name.
struct Guarded {
    /// From `web` to the two others, whose answers need no rule.
    allowed: Probe,
    forbidden: LeakProbe,
    /// Leaks count from this time on.
    since: Instant,
    lab: Lab,
    /// The first host of `web` and `near`.
    home: HostName,
    /// The first host of `db`.
    away: HostName,
}

impl Guarded {
    /// Puts the VMs on leaves as far as there are any. `options` are those of `network create`.
    fn new(mut lab: Lab, options: &str, fail: &str) -> Result<Self> {
        let mut hosts = lab.host_names();
        let pools = Vec::from_iter(BTreeSet::from_iter(hosts.iter().map(|host| host.pool)));
        let id = lab.create_network("blue", &pools, &Vec::from_iter(options.split_whitespace()))?;
        lab.ctl(&format!(
            "firewall set blue --mode audit --default deny --fail {fail} --yes --wait verified"
        ))?;
        let role_holders = lab.role_holders("blue")?;
        hosts.sort_by_key(|host| role_holders.contains(host));
        let (home, away) = (hosts[0], hosts[1]);
        lab.add_vms([("web", home, 1), ("near", home, 2), ("db", away, 3)].map(|(name, host, number)| {
            VmSpec {
                name: name.into(),
                cidr: Cidr::new([192, 168, 7, number].into(), 24),
                ..stage::vm("blue", id, host)
            }
        }))?;
        for vm in lab.vms() {
            lab.ctl(&format!("firewall group blue {} {} --yes", vm.name(), lab.selector(vm)))?;
        }
        lab.ctl(&format!("firewall allow blue sql --from web --to db tcp/{SQL} udp/{SQL} --yes"))?;
        lab.ctl("firewall allow blue probes --from web udp/32768-60999 --yes")?;

        let pairs = FORBIDDEN.iter().map(|(from, to)| Ok((lab.vm(from)?, lab.vm(to)?)));
        let forbidden = LeakProbe::start(&pairs.collect::<Result<Vec<_>>>()?, stage::interval() / 5)?;
        let plan = ProbePlan::new().with_control().pair("web", "db", stage::interval());
        let allowed = lab.probe(&plan.pair("web", "near", stage::interval()))?;
        let mut guarded = Self { allowed, forbidden, since: Instant::now(), lab, home, away };
        // An audit refuses nothing, which also shows that the probes would find a leak.
        guarded.wait_for_leaks(&FORBIDDEN)?;
        guarded.change("set blue --mode enforce")?;
        guarded.forget_leaks()?;
        guarded.lab.pin_neighbours("blue")?;
        guarded.lab.wait_until_steered("blue")?;
        guarded.check().map(|()| guarded)
    }

    /// Runs `asterctl firewall`, and waits until all hosts have the result.
    fn change(&self, words: &str) -> Result<()> {
        self.lab.ctl(&format!("firewall {words} --yes --wait verified")).map(drop)
    }

    /// Waits until the allowed traffic flows, and asserts that no other has passed.
    fn check(&self) -> Result<()> {
        self.wait_until_calm()?;
        assert_eq!(self.leaking(), []);
        Ok(())
    }

    fn wait_until_calm(&self) -> Result<()> {
        let calm = self.allowed.wait_until_calm(self.allowed.mark(), CALM, PATIENCE, |_| true);
        calm.map(drop).inspect_err(|_| self.print_datapaths())
    }

    /// Shows whether a cached flow or a tracked connection drops what the table allows.
    fn print_datapaths(&self) {
        let command = "ovs-appctl -T 5 dpctl/dump-flows; ovs-appctl -T 5 dpctl/dump-conntrack";
        for host in self.lab.running_hosts() {
            let dump = stage::shell(host, command).run("reading the datapath");
            eprintln!("== datapath of {}\n{}", host.name(), dump.unwrap_or_else(|error| error.to_string()));
        }
    }

    fn leaking(&self) -> Vec<(&'static str, &'static str)> {
        let leaks = self.forbidden.since(self.since);
        FORBIDDEN
            .into_iter()
            .filter(|(from, to)| leaks.iter().any(|it| it.from == *from && it.to == *to))
            .collect()
    }

    /// Waits until exactly these pairs have leaked.
    fn wait_for_leaks(&self, pairs: &[(&str, &str)]) -> Result<()> {
        wait::until(format!("{pairs:?} leak"), PATIENCE, || {
            let leaking = self.leaking();
            if leaking == pairs { Ok(()) } else { Err(format!("{leaking:?}")) }
        })
    }

    /// Waits until the leaks have ended, and returns the time from the first to the last.
    fn wait_for_repair(&mut self) -> Result<Duration> {
        let leaks = wait::until("the leaks end", PATIENCE, || {
            let from = Instant::now();
            self.wait_until_calm()?;
            self.forbidden.since(from).last().map_or(Ok(()), |leak| Err(format!("{leak:?}")))?;
            Ok(self.forbidden.since(self.since))
        })?;
        assert!(self.leaking().iter().all(|pair| *pair == FORBIDDEN[0]), "{:?}", self.leaking());
        self.since = Instant::now();
        Ok(leaks.first().zip(leaks.last()).map_or(Duration::ZERO, |(first, last)| last.sent - first.sent))
    }

    fn forget_leaks(&mut self) -> Result<()> {
        self.lab.wait_for_revalidation()?;
        self.since = Instant::now();
        Ok(())
    }

    /// Asserts that each flow of each host is older than this. Ignores the records of refusals, which expire.
    fn assert_no_flow_written(&self, since: Instant) -> Result<()> {
        for host in self.lab.running_hosts() {
            let elapsed_s = since.elapsed().as_secs_f64();
            let dump = host.ofctl("dump-flows", BRIDGE, "")?;
            let flows = Vec::from_iter(dump.lines().filter_map(|line| line.split_once("duration=")));
            assert!(flows.len() > 1, "{}: {dump}", host.name());
            for (_, flow) in flows.into_iter().filter(|(_, flow)| !flow.contains("_timeout=")) {
                let age_s: f64 = flow.split('s').next().and_then(|age| age.parse().ok()).expect("a duration");
                assert!(age_s >= elapsed_s, "{}, within {elapsed_s} s: {flow}", host.name());
            }
        }
        Ok(())
    }

    fn address(&self, vm: &str, port: u16) -> Result<SocketAddr> {
        Ok((self.lab.vm(vm)?.address(), port).into())
    }

    /// The client's and the server's end.
    fn connect(&self, from: &str, to: &str, port: u16) -> Result<[TcpStream; 2]> {
        let ends = self.lab.netns(from)?.connect(&self.lab.netns(to)?, self.address(to, port)?, PATIENCE)?;
        Ok(ends.unwrap_or_else(|| panic!("{from} can't open tcp/{port} of {to}")))
    }

    fn refuses(&self, from: &str, to: &str, port: u16) -> Result<bool> {
        Ok(self.lab.netns(from)?.connect(&self.lab.netns(to)?, self.address(to, port)?, REFUSED)?.is_none())
    }

    fn socket(&self, vm: &str, port: u16) -> Result<UdpSocket> {
        let socket = self.lab.netns(vm)?.enter(|| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)));
        Ok(socket.and_then(|bound| bound).expect("the port is free"))
    }

    /// Whether a datagram from this VM reaches the port of `db` that only `web` may use.
    fn reaches_db(&self, vm: &str, within: Duration) -> Result<bool> {
        Ok(arrives(&self.socket(vm, 0)?, self.address("db", SQL)?, &self.socket("db", SQL)?, within))
    }

    /// Makes a guest use the MAC address of this VM.
    fn use_mac_of(&self, guest: &str, owner: &str) -> Result<()> {
        let line = format!("link set eth0 address {}\n", self.lab.vm(owner)?.mac());
        self.lab.netns(guest)?.ip("changing the MAC address", line)?;
        self.lab.pin_neighbours("blue")
    }

    /// Repeats the announcement of a moved VM as hypervisors do, since a switch may lose the first.
    fn announce(&self, vm: &str) -> Result<()> {
        (0..3).try_for_each(|_| {
            wait::pause(DEVICE_CHANGE_GAP);
            self.lab.vm(vm)?.announce()
        })
    }
}

/// Repeats a datagram until it arrives.
fn arrives(sender: &UdpSocket, to: SocketAddr, receiver: &UdpSocket, within: Duration) -> bool {
    sender.set_broadcast(true).and(receiver.set_nonblocking(true)).expect("the sockets are open");
    let attempt = || sender.send_to(b"x", to).and(receiver.recv(&mut [0])).map_err(|error| error.to_string());
    wait::until("a datagram arrives", within, attempt).is_ok()
}

/// Whether data of several segments gets from one end of a connection to the other.
fn carries(mut sender: &TcpStream, mut receiver: &TcpStream, within: Duration) -> bool {
    let mut data = [0; 8000];
    sender.write_all(&data).and(receiver.set_read_timeout(Some(within))).expect("the connection is open");
    receiver.read_exact(&mut data).is_ok()
}
