//! A simulator of an XCP-ng or XenServer pool, as its clients see it: the XAPI of each host, over HTTP and
//! HTTPS.
//!
//! For tests and for the laboratory; no program of Asterism's depends on it. Start one with
//! [`Simulator::start`], talk to the URLs that it names, and inject faults through its methods. What happens
//! on hosts is left to a [`HostAgent`].
//!
//! In layers, from the inside out: [`datamodel`] (which fields and calls there are), [`database`] (rows,
//! relations, generations; pure), `calls` (what a call checks and does), `wire` (JSON-RPC, HTTP,
//! TLS), [`Simulator`] (hosts as machines, faults, time). There is no async runtime: each connection has a
//! thread.
//!
//! Tests replay the recordings of a real xapi against it (`tests/wire`). Its README lists what it does not
//! model.

mod agent;
mod calls;
mod clock;
pub mod database;
pub mod datamodel;
mod failure;
mod fault;
mod journal;
mod pool;
mod simulator;
mod value;
mod wire;

pub use agent::{
    AgentError, AgentHost, Bridge, BridgeKind, HostAgent, RecordingAgent, SdnController, SdnMode, VifPort,
};
pub use database::Database;
pub use datamodel::Version;
pub use failure::Failure;
pub use fault::{Effect, Fault};
pub use journal::{CallRecord, Outcome};
pub use simulator::{
    Arrival, Binder, ExportedVm, HostSpec, Identity, ImportOptions, InterfaceSpec, Listen, PoolSpec,
    Simulator, StartError,
};
pub use value::{NEVER, NULL, Value};
