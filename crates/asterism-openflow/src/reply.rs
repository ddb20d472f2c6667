//! Decodes what a switch sends. The input is untrusted: nothing here panics.

use std::collections::BTreeMap;

use crate::{
    Field,
    wire::{FLOW_STATS, METER_STATS, VERSION, VERSION_BITMAP, kind, number},
};

/// More than all fields of Open vSwitch take, and little enough to send back in a deletion.
const MAX_MATCH_BYTES: usize = 8192;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// The bytes that the message took.
    pub length: usize,
    pub xid: u32,
    pub reply: Reply,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    Hello,
    Error(SwitchError),
    /// The switch hangs up unless it gets these bytes back.
    Echo(Vec<u8>),
    EchoReply,
    Features {
        datapath_id: u64,
    },
    FlowRemoved {
        cookie: u64,
    },
    /// A frame that came in at this port, and that a flow sends to the controller.
    PacketIn {
        port: u16,
        frame: Vec<u8>,
    },
    /// A part of a dump.
    Flows {
        flows: Vec<FlowStats>,
        more: bool,
    },
    /// The packets that each meter has dropped.
    Meters {
        dropped: BTreeMap<u32, u64>,
        more: bool,
    },
    Barrier,
    Bundle,
    Other,
}

/// A flow in a dump. The switch encodes a match in its own way.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FlowStats {
    pub table: u8,
    pub priority: u16,
    pub cookie: u64,
    pub packets: u64,
    pub age_s: u32,
    /// Idle and hard.
    pub timeouts_s: (u16, u16),
    pub matches: Vec<u8>,
    pub instructions: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the switch refused {} (OpenFlow error type {kind}, code {code})", self.subject())]
pub struct SwitchError {
    pub kind: u16,
    pub code: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the switch does not use OpenFlow 1.4; the bridge's `protocols` must include OpenFlow14")]
    Version,
    #[error("the switch sent a malformed OpenFlow message of type {0}")]
    Malformed(u8),
}

/// Decodes the first message, or gives `None` until all its bytes are there.
pub fn decode(buffer: &[u8]) -> Result<Option<Decoded>, DecodeError> {
    let Some(&[version, kind, high, low, ref xid @ ..]) = buffer.first_chunk::<8>() else { return Ok(None) };
    if version != VERSION && kind != kind::HELLO && kind != kind::ERROR {
        return Err(DecodeError::Version);
    }
    let length = usize::from(u16::from_be_bytes([high, low]));
    let Some(message) = buffer.get(..length) else { return Ok(None) };
    let malformed = DecodeError::Malformed(kind);
    let body = message.get(8..).ok_or(malformed)?;
    if kind == kind::HELLO && !lists_our_version(body).unwrap_or(version >= VERSION) {
        return Err(DecodeError::Version);
    }
    Ok(Some(Decoded { length, xid: u32::from_be_bytes(*xid), reply: reply(kind, body).ok_or(malformed)? }))
}

impl FlowStats {
    /// The value that the flow matches, without its mask.
    pub fn value(&self, field: Field) -> Option<u128> {
        value_in(&self.matches, field)
    }

    fn decode(entry: &[u8]) -> Option<Self> {
        let match_bytes = Some(usize::from(short(entry, 50)?)).filter(|bytes| *bytes <= MAX_MATCH_BYTES)?;
        Some(Self {
            table: *entry.get(2)?,
            age_s: u32::from_be_bytes(bytes(entry, 4)?),
            priority: short(entry, 12)?,
            timeouts_s: (short(entry, 14)?, short(entry, 16)?),
            cookie: u64::from_be_bytes(bytes(entry, 24)?),
            packets: u64::from_be_bytes(bytes(entry, 32)?),
            matches: entry.get(52..48 + match_bytes)?.to_vec(),
            instructions: entry.get(48 + match_bytes.next_multiple_of(8)..)?.to_vec(),
        })
    }
}

impl SwitchError {
    pub fn is_about_meter(self) -> bool {
        self.kind == 12
    }

    fn subject(self) -> &'static str {
        match (self.kind, self.code) {
            (0, _) => "OpenFlow 1.4",
            (2 | 3, _) => "an action",
            (4, _) => "a match",
            (5, 1) => "a flow, because its table is full",
            (5, _) => "a flow",
            (0xffff, 42) => "connection tracking, which the host's kernel lacks or has without zones",
            _ if self.is_about_meter() => "a meter",
            (17, _) => "a bundle",
            _ => "a request",
        }
    }
}

fn reply(kind: u8, body: &[u8]) -> Option<Reply> {
    Some(match kind {
        kind::HELLO => Reply::Hello,
        kind::ERROR => Reply::Error(SwitchError { kind: short(body, 0)?, code: short(body, 2)? }),
        kind::ECHO => Reply::Echo(body.to_vec()),
        kind::ECHO_REPLY => Reply::EchoReply,
        kind::FEATURES_REPLY => Reply::Features { datapath_id: u64::from_be_bytes(bytes(body, 0)?) },
        kind::FLOW_REMOVED => Reply::FlowRemoved { cookie: u64::from_be_bytes(bytes(body, 0)?) },
        kind::PACKET_IN => {
            let match_bytes = usize::from(short(body, 18)?);
            let port = value_in(body.get(20..16 + match_bytes)?, Field::InPort)?;
            let frame = body.get(16 + match_bytes.next_multiple_of(8) + 2..)?.to_vec();
            // Only ports of the switch itself have larger numbers.
            port.try_into().map_or(Reply::Other, |port| Reply::PacketIn { port, frame })
        }
        kind::MULTIPART_REPLY if short(body, 0)? == u16::from(FLOW_STATS) => {
            let (mut flows, mut rest) = (Vec::new(), body.get(8..)?);
            while !rest.is_empty() {
                let (entry, after) = rest.split_at_checked(short(rest, 0)?.into())?;
                flows.push(FlowStats::decode(entry)?);
                rest = after;
            }
            Reply::Flows { flows, more: short(body, 2)? & 1 != 0 }
        }
        kind::MULTIPART_REPLY if short(body, 0)? == u16::from(METER_STATS) => {
            let (mut dropped, mut rest) = (BTreeMap::new(), body.get(8..)?);
            while !rest.is_empty() {
                let (entry, after) = rest.split_at_checked(short(rest, 4)?.into())?;
                dropped.insert(
                    u32::from_be_bytes(bytes(entry, 0)?),
                    bytes(entry, 40).map_or(0, u64::from_be_bytes),
                );
                rest = after;
            }
            Reply::Meters { dropped, more: short(body, 2)? & 1 != 0 }
        }
        kind::BARRIER_REPLY => Reply::Barrier,
        kind::BUNDLE_CONTROL => Reply::Bundle,
        _ => Reply::Other,
    })
}

fn value_in(mut matches: &[u8], field: Field) -> Option<u128> {
    // The switch answers with the standard's wider field for the port.
    let exact = if field == Field::InPort { [0x80, 0, 0, 4] } else { field.header(false) };
    loop {
        let (header, body) = matches.split_first_chunk::<4>()?;
        if *header == exact || *header == field.header(true) {
            return body.get(..exact[3].into()).map(number);
        }
        matches = body.get(header[3].into()..)?;
    }
}

/// `None` for a hello without a list, which offers all versions up to its own.
fn lists_our_version(mut elements: &[u8]) -> Option<bool> {
    while short(elements, 0)? != u16::from(VERSION_BITMAP) {
        elements = elements.get(usize::from(short(elements, 2)?).max(1).next_multiple_of(8)..)?;
    }
    Some(elements.get(7)? & (1 << VERSION) != 0)
}

fn short(data: &[u8], at: usize) -> Option<u16> {
    bytes(data, at).map(u16::from_be_bytes)
}

fn bytes<const N: usize>(data: &[u8], at: usize) -> Option<[u8; N]> {
    data.get(at..)?.first_chunk().copied()
}
