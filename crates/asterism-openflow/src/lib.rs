//! The part of OpenFlow 1.4, with Open vSwitch's extensions, that Asterism needs. It does no I/O.
//!
//! A [`Flow`] has two forms: bytes, and the text of `ovs-ofctl`. Tests hold them against each other.

mod action;
mod field;
mod flow;
mod reply;
mod request;
mod wire;

pub use action::{Action, Learn, Spec};
pub use field::{Field, Match};
pub use flow::{Flow, Meter};
pub use reply::{DecodeError, Decoded, FlowStats, Reply, SwitchError, decode};
pub use request::Request;
pub use wire::digest;
