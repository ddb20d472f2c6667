//! Numbers and padding that requests and replies share.

use sha2::{Digest as _, Sha256};

pub const VERSION: u8 = 5;
/// The element of a hello that lists versions.
pub const VERSION_BITMAP: u8 = 1;
/// The kind of multipart message that lists flows.
pub const FLOW_STATS: u8 = 1;
pub const METER_STATS: u8 = 9;
/// Our only group.
pub const GROUP_ID: u32 = 1;
pub const ALL_TABLES: u8 = 0xff;

pub mod kind {
    pub const HELLO: u8 = 0;
    pub const ERROR: u8 = 1;
    pub const ECHO: u8 = 2;
    pub const ECHO_REPLY: u8 = 3;
    pub const FEATURES: u8 = 5;
    pub const FEATURES_REPLY: u8 = 6;
    pub const SET_CONFIG: u8 = 9;
    pub const PACKET_IN: u8 = 10;
    pub const FLOW_REMOVED: u8 = 11;
    pub const PACKET_OUT: u8 = 13;
    pub const FLOW_MOD: u8 = 14;
    pub const GROUP_MOD: u8 = 15;
    pub const MULTIPART: u8 = 18;
    pub const MULTIPART_REPLY: u8 = 19;
    pub const BARRIER: u8 = 20;
    pub const BARRIER_REPLY: u8 = 21;
    pub const METER_MOD: u8 = 29;
    pub const BUNDLE_CONTROL: u8 = 33;
    pub const BUNDLE_ADD: u8 = 34;
}

/// 64 bits that identify the bytes, equal in all versions of Asterism.
pub fn digest(bytes: &[u8]) -> u64 {
    number(&Sha256::digest(bytes)[..8]) as u64
}

pub fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |number, byte| (number << 8) | u128::from(*byte))
}

/// Writes a type, the length of the whole, and a body: the form of messages, matches and actions.
pub fn sized(out: &mut Vec<u8>, kind: [u8; 2], body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend([kind[0], kind[1], 0, 0]);
    body(out);
    let length = u16::try_from(out.len() - start).expect("callers limit the actions of a flow");
    out[start + 2..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// Fills what begins at `start` to a multiple of 8 bytes.
pub fn pad(out: &mut Vec<u8>, start: usize) {
    out.resize(start + (out.len() - start).next_multiple_of(8), 0);
}

/// Writes a match around its fields. Its length excludes the padding.
pub fn matching(out: &mut Vec<u8>, fields: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    sized(out, [0, 1], fields);
    pad(out, start);
}
