//! The bridge for test packets: as much of OpenFlow 1.4 as the leader uses there.

use std::{collections::BTreeSet, iter::successors, net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use anyhow::Result;
use asterism_model::path_bridge::PATH_BRIDGE;
use asterism_ovsdb::{replica::Replica, schema::Table};
use openssl::ssl::Ssl;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::sleep,
};
use tokio_openssl::SslStream;

use super::{
    Shared,
    underlay::{Mac, Underlay},
};

const HELLO: u8 = 0;
const FEATURES: u8 = 5;
const PACKET_OUT: u8 = 13;
const DUMP: u8 = 18;
const BARRIER: u8 = 20;
const BUNDLE_CONTROL: u8 = 33;
const BUNDLE_ADD: u8 = 34;
const HEADER: usize = 8;
/// The positions of a flow's table, command and first field in the body of `BUNDLE_ADD`.
const TABLE: usize = 32;
const COMMAND: usize = 33;
const FIELDS: usize = 60;
const ADD_FLOW: u8 = 0;
/// The header of the field with the destination address. The address follows.
const DESTINATION: [u8; 4] = [0x80, 0, 6, 6];
const REDIAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct TestBridge {
    controller: SocketAddr,
    datapath_id: u64,
}

/// The flows that the leader has written.
#[derive(Default)]
struct Flows {
    /// The addresses whose frames table 0 counts.
    counted: BTreeSet<Mac>,
    /// The other tables that have a flow. They count damaged frames, and this underlay damages none.
    other_tables: BTreeSet<u8>,
}

impl TestBridge {
    pub fn of(rows: &Replica) -> Option<Self> {
        let (_, bridge) = rows.rows(Table::Bridge).find(|(_, bridge)| bridge.text("name") == PATH_BRIDGE)?;
        let (_, controller) = rows.referred(bridge, "controller", Table::Controller).next()?;
        Some(Self {
            controller: controller.text("target").strip_prefix("ssl:")?.parse().ok()?,
            datapath_id: u64::from_str_radix(bridge.get("other_config", "datapath-id")?, 16).ok()?,
        })
    }

    pub(super) async fn keep_calling(self, shared: Arc<Shared>) {
        while self.call(&shared).await.is_err() {
            sleep(REDIAL).await;
        }
    }

    async fn call(self, shared: &Shared) -> Result<()> {
        let socket = TcpStream::connect(self.controller).await?;
        socket.set_nodelay(true)?;
        let mut stream = SslStream::new(Ssl::new(&shared.tls)?, BufReader::new(socket))?;
        Pin::new(&mut stream).connect().await?;
        let mut flows = Flows::default();
        loop {
            let mut header = [0; HEADER];
            stream.read_exact(&mut header).await?;
            let mut body = vec![0; short(&header[2..]) - HEADER];
            stream.read_exact(&mut body).await?;
            if let Some((kind, body)) = self.answer(header[1], body, &mut flows, &shared.underlay) {
                header[1] = kind;
                header[2..4].copy_from_slice(&u16::try_from(HEADER + body.len())?.to_be_bytes());
                stream.write_all(&[&header[..], &body].concat()).await?;
            }
        }
    }

    /// The type and the body of the reply, if the request has one.
    fn answer(
        self,
        kind: u8,
        body: Vec<u8>,
        flows: &mut Flows,
        underlay: &Underlay,
    ) -> Option<(u8, Vec<u8>)> {
        let mut frames = underlay.frames.lock().unwrap();
        match kind {
            HELLO | BUNDLE_CONTROL => return Some((kind, body)),
            BARRIER => return Some((kind + 1, body)),
            FEATURES => return Some((kind + 1, self.datapath_id.to_be_bytes().into())),
            DUMP => {
                let counted = flows.counted.iter().flat_map(|mac| flow_entry(*mac, frames[mac]));
                let entries = counted.chain(flows.other_tables.iter().flat_map(|table| idle_entry(*table)));
                return Some((kind + 1, body[..8].iter().copied().chain(entries).collect()));
            }
            BUNDLE_ADD if body[COMMAND] != ADD_FLOW => *flows = Flows::default(),
            BUNDLE_ADD if body[TABLE] != 0 => _ = flows.other_tables.insert(body[TABLE]),
            BUNDLE_ADD => {
                let mac = destination(&body[FIELDS..]).expect("a flow in table 0 matches a destination");
                flows.counted.insert(mac);
                frames.insert(mac, 0);
            }
            PACKET_OUT => {
                let (actions, frame) = body[16..].split_at(short(&body[8..]));
                *frames.entry(*frame.first_chunk()?).or_default() += count_outputs(actions);
            }
            _ => {}
        }
        None
    }
}

/// A field has a header of four bytes, of which the last is the length of its value.
fn destination(fields: &[u8]) -> Option<Mac> {
    let mut all = successors(Some(fields), |rest| rest.get(4 + usize::from(*rest.get(3)?)..));
    all.find_map(|field| field.strip_prefix(&DESTINATION)?.first_chunk().copied())
}

fn flow_entry(mac: Mac, packets: u64) -> [u8; 64] {
    let mut entry = [0; 64];
    entry[..2].copy_from_slice(&64_u16.to_be_bytes());
    entry[32..40].copy_from_slice(&packets.to_be_bytes());
    entry[48..52].copy_from_slice(&[0, 1, 0, 14]);
    entry[52..56].copy_from_slice(&DESTINATION);
    entry[56..62].copy_from_slice(&mac);
    entry
}

/// A flow of this table that has counted nothing. Its match is left out.
fn idle_entry(table: u8) -> [u8; 56] {
    let mut entry = [0; 56];
    entry[..2].copy_from_slice(&56_u16.to_be_bytes());
    entry[2] = table;
    entry[48..52].copy_from_slice(&[0, 1, 0, 4]);
    entry
}

/// An action begins with its type, which is 0 for an output, and its length.
fn count_outputs(actions: &[u8]) -> u64 {
    let all = successors(Some(actions), |rest| Some(&rest[short(&rest[2..])..]).filter(|it| !it.is_empty()));
    all.filter(|action| short(action) == 0).count() as u64
}

fn short(bytes: &[u8]) -> usize {
    u16::from_be_bytes([bytes[0], bytes[1]]).into()
}
