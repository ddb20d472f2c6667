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
/// How a match of the destination address begins. The address follows, and two bytes of padding.
const MATCH: [u8; 8] = [0, 1, 0, 14, 0x80, 0, 6, 6];
const REDIAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct TestBridge {
    controller: SocketAddr,
    datapath_id: u64,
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
        let mut flows = BTreeSet::new();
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
        flows: &mut BTreeSet<Mac>,
        underlay: &Underlay,
    ) -> Option<(u8, Vec<u8>)> {
        let mut frames = underlay.frames.lock().unwrap();
        match kind {
            HELLO | BUNDLE_CONTROL => return Some((kind, body)),
            BARRIER => return Some((kind + 1, body)),
            FEATURES => return Some((kind + 1, self.datapath_id.to_be_bytes().into())),
            DUMP => {
                let entries = flows.iter().flat_map(|mac| flow_entry(*mac, frames[mac]));
                return Some((kind + 1, body[..8].iter().copied().chain(entries).collect()));
            }
            // The match follows the fixed parts of both messages.
            BUNDLE_ADD => match body[56..].strip_prefix(&MATCH).and_then(|rest| rest.first_chunk()) {
                Some(&mac) => {
                    flows.insert(mac);
                    frames.insert(mac, 0);
                }
                None => flows.clear(),
            },
            PACKET_OUT => {
                let (actions, frame) = body[16..].split_at(short(&body[8..]));
                *frames.entry(*frame.first_chunk()?).or_default() += count_outputs(actions);
            }
            _ => {}
        }
        None
    }
}

fn flow_entry(mac: Mac, packets: u64) -> [u8; 64] {
    let mut entry = [0; 64];
    entry[..2].copy_from_slice(&64_u16.to_be_bytes());
    entry[32..40].copy_from_slice(&packets.to_be_bytes());
    entry[48..56].copy_from_slice(&MATCH);
    entry[56..62].copy_from_slice(&mac);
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
