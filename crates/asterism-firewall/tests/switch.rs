//! A real `ovs-vswitchd` with its own dummy devices, which need no privilege.

use std::{
    collections::BTreeMap,
    io::{BufReader, Read as _, Write as _},
    os::unix::net::UnixStream,
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use asterism_firewall::{Counters, Meters, Mirror, Policy, Ports, compile, read};
use asterism_openflow::{Flow, FlowStats, Reply, Request, decode};
use asterism_testkit::ovsdb_server::{Server, daemon};
use serde_json::{Value, json};

use crate::fixture::{UPLINK, port, ports};

const PATIENCE: Duration = Duration::from_secs(60);

pub struct Switch {
    control: BufReader<UnixStream>,
    openflow: UnixStream,
    unread: Vec<u8>,
    _process: Process,
    pub server: Server,
    /// A planted bug: the flows that it selects are never installed.
    pub omits: fn(&Flow) -> bool,
}

/// A copy of a frame that leaves the switch. Its length shows whether it has a VLAN tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    pub port: u8,
    pub bytes: usize,
}

struct PortCounts {
    received: usize,
    sent: usize,
    sent_bytes: usize,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

impl Switch {
    pub fn with(policy: &Policy) -> Self {
        let server = Server::start();
        let process = daemon("ovs-vswitchd")
            .arg(String::from(server.unix_endpoint()))
            .args(["--enable-dummy=override", "--disable-system", "--disable-system-route"])
            .args(["--unixctl=switch.ctl", "-vconsole:err", "-vsyslog:off"])
            .env("OVS_RUNDIR", server.dir())
            .stdin(Stdio::null())
            .spawn()
            .map(Process)
            .expect("ovs-vswitchd is installed");
        let add = |it| format!("-- add-port br p{it} -- set interface p{it} type=dummy ofport_request={it}");
        let command = format!("add-br br {}", (1..=UPLINK).map(add).collect::<Vec<_>>().join(" "));
        server.vsctl(&command.split(' ').collect::<Vec<_>>());
        server.vsctl(&["wait-until", "interface", "p1", "ofport=1"]);
        let [control, openflow] = ["switch.ctl", "br.mgmt"].map(|name| {
            let stream = UnixStream::connect(server.dir().join(name)).unwrap();
            stream.set_read_timeout(Some(PATIENCE)).unwrap();
            stream
        });
        let mut switch = Self {
            control: BufReader::new(control),
            openflow,
            unread: Vec::new(),
            _process: process,
            server,
            omits: |_| false,
        };
        let replies = switch.ask(&[Request::Hello, Request::SetConfig, Request::Features, Request::Echo]);
        assert!(
            matches!(replies[..], [Reply::Hello, Reply::Features { .. }, Reply::EchoReply]),
            "{replies:?}"
        );
        switch.install(policy, &ports());
        switch
    }

    /// Keeps learned flows, and those that are right. The switch must then show exactly the table.
    pub fn install(&mut self, policy: &Policy, ports: &Ports) {
        self.install_flows(compile(policy, ports));
    }

    pub fn install_flows(&mut self, mut flows: Vec<Flow>) {
        flows.retain(|flow| !(self.omits)(flow));
        let (mut mirror, meters) = (Mirror::default(), self.meters());
        mirror.want(flows);
        mirror.observe(&self.dump(None));
        self.ask(&meters.needed_by(&mirror.difference()));
        self.change(&mirror.difference());
        self.ask(&meters.unused_by(mirror.table()));
        mirror.observe(&self.dump(None));
        assert!(mirror.difference().is_empty(), "{:?}", mirror.difference());
    }

    /// Makes all ports `protected`, as a firewall that fails closed has them.
    pub fn seal(&self) {
        for port in 1..=UPLINK {
            self.server.vsctl(&["set", "port", &format!("p{port}"), "protected=true"]);
        }
    }

    /// Removes all flows, connections and learned addresses.
    pub fn reset(&mut self) {
        self.change(&[Request::DeleteAll]);
        self.command(&["dpctl/flush-conntrack"]);
        self.command(&["fdb/flush"]);
    }

    pub fn meters(&mut self) -> Meters {
        let dropped =
            |reply| if let Reply::Meters { dropped, .. } = reply { dropped } else { BTreeMap::new() };
        Meters(self.ask(&[Request::DumpMeters]).into_iter().flat_map(dropped).collect())
    }

    pub fn change(&mut self, changes: &[Request<'_>]) -> Vec<Reply> {
        self.clear_cache();
        self.ask(&[&[Request::OpenBundle], changes, &[Request::CommitBundle]].concat())
    }

    pub fn dump(&mut self, table: Option<u8>) -> Vec<FlowStats> {
        let flows = |reply| if let Reply::Flows { flows, .. } = reply { flows } else { Vec::new() };
        self.ask(&[Request::Dump { table }]).into_iter().flat_map(flows).collect()
    }

    pub fn counters(&mut self, policy: &Policy) -> Counters {
        // Cached flows report their packets when they are removed.
        self.clear_cache();
        read(policy, &self.dump(None))
    }

    /// Sends a frame from the port of its source address.
    pub fn send(&mut self, frame: &[u8]) -> Vec<u8> {
        self.send_at(port(frame[11]), frame)
    }

    /// The ports that the frame leaves, once for each copy.
    pub fn send_at(&mut self, port: u8, frame: &[u8]) -> Vec<u8> {
        self.copies(port, frame).iter().map(|copy| copy.port).collect()
    }

    pub fn copies(&mut self, port: u8, frame: &[u8]) -> Vec<Sent> {
        let (before, began) = (self.frames(), Instant::now());
        self.command(&["netdev-dummy/receive", &format!("p{port}"), &hex(frame)]);
        loop {
            // One thread forwards and answers, so a received frame has also been sent.
            let after = self.frames();
            if after[&port].received > before[&port].received {
                let copies = after.iter().zip(before.values()).flat_map(|((&port, after), before)| {
                    vec![Sent { port, bytes: after.sent_bytes - before.sent_bytes }; after.sent - before.sent]
                });
                return copies.collect();
            }
            assert!(began.elapsed() < PATIENCE, "the switch takes no frame");
        }
    }

    pub fn trace(&mut self, frame: &[u8]) -> String {
        self.command(&["ofproto/trace", "br", &format!("in_port={}", port(frame[11])), &hex(frame)])
    }

    /// Does what `ovs-appctl` does, without a process for each call.
    pub fn command(&mut self, words: &[&str]) -> String {
        let request = json!({ "id": 0, "method": words[0], "params": &words[1..] });
        self.control.get_mut().write_all(request.to_string().as_bytes()).unwrap();
        let reply = serde_json::Deserializer::from_reader(&mut self.control).into_iter::<Value>().next();
        let reply = reply.unwrap().unwrap();
        reply["result"].as_str().unwrap_or_else(|| panic!("{words:?}: {reply}")).to_owned()
    }

    /// A purge skips the flows that another thread is checking.
    pub fn clear_cache(&mut self) {
        let began = Instant::now();
        while !self.command(&["dpctl/show"]).contains("flows: 0\n") {
            assert!(began.elapsed() < PATIENCE, "the switch keeps its cached flows");
            self.command(&["revalidator/purge"]);
        }
    }

    /// How many each port has received and sent.
    fn frames(&mut self) -> BTreeMap<u8, PortCounts> {
        let first = |text: &str| text.split_whitespace().next().unwrap().parse::<usize>().unwrap();
        let counts = |port: &str| {
            let [received, sent, sent_bytes] =
                ["RX packets:", "TX packets:", "TX bytes:"].map(|it| first(port.split_once(it).unwrap().1));
            PortCounts { received, sent, sent_bytes }
        };
        let shown = self.command(&["dpctl/show", "-s"]);
        shown.split(": p").skip(1).map(|port| (first(port) as u8, counts(port))).collect()
    }

    fn ask(&mut self, requests: &[Request<'_>]) -> Vec<Reply> {
        let (mut bytes, mut replies) = (Vec::new(), Vec::new());
        for (request, xid) in requests.iter().chain([&Request::Barrier]).zip(0..) {
            request.encode(xid, &mut bytes);
        }
        self.openflow.write_all(&bytes).unwrap();
        loop {
            while let Some(decoded) = decode(&self.unread).unwrap() {
                self.unread.drain(..decoded.length);
                if let Reply::Error(error) = decoded.reply {
                    panic!("{error}: {:?}", requests[decoded.xid as usize]);
                } else if decoded.reply == Reply::Barrier {
                    return replies;
                }
                replies.push(decoded.reply);
            }
            let mut chunk = [0; 16_384];
            let length = self.openflow.read(&mut chunk).unwrap();
            assert!(length > 0, "the switch has hung up");
            self.unread.extend(&chunk[..length]);
        }
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
