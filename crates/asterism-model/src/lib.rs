//! Asterism's data types, and `apply`, which changes them.
//!
//! Pure: no I/O, no clock, no randomness, no hash order. Everything here is a value that can be compared,
//! ordered and stored. [`NetworkState`] is what the controllers agree on through Raft;
//! [`NetworkState::apply`] is the only way to change it, and gives the same answer on every controller.
//!
//! Each folder imports only from those before it in this table, and never through this file.
//! `tests/layers.rs` checks that.
//!
//! | folder | content | start at |
//! |---|---|---|
//! | `base` | ids, names, addresses and text | [`HostId`] |
//! | `state` | what is replicated: pools, networks, chosen centers, history, commands | [`NetworkState`], [`PrivateNetwork`] |
//! | `changes` | how a command or a configuration file changes the state | [`apply`] |
//! | `storage` | the bytes of the log, of snapshots and of backups | [`stored`] |
//! | `switch` | the rows that a host should have, those it has, and the difference | [`HostTarget`] |
//! | `pool_objects` | the objects that an XCP-ng pool should have and has, and the calls | [`PoolTarget`] |

mod base;
mod changes;
mod pool_objects;
mod state;
mod storage;
mod switch;

/// A gateway from a private network to a VLAN: what an operator asks for, and its rows on a host.
pub mod gateway {
    pub use crate::{state::networks::gateway::*, switch::gateway_rows::*};
}

/// Shared tunnels (ADR 50). A *trunk* is a hidden network that has the tunnels, and its *members* are VLANs
/// in it.
pub mod trunk {
    pub use crate::{state::networks::trunk::*, switch::trunk_link::*};
}

// Each name has one path in other crates: through one of these modules, or at the root.
pub use base::{hex, pasted, problem, text};
pub use changes::{apply, config};
pub use state::{
    cluster::{clocks, host_access, session},
    invariant,
    networks::{addresses, exclusions, firewall, unseen},
    pools::pool_report,
    records::{alarms, history, host_record, role_text},
};
pub use storage::{backup, stored};
pub use switch::{
    barriers, firewall_rows, gateway_bridge, path_bridge, state_version, switch_settings, vlan_probe,
};

pub use base::{
    address::*, backoff::*, endpoint::*, error_text::*, id::*, name::*, ovs_version::*, shared::*,
    text_map::*,
};
pub use compact_str::CompactString;
pub use pool_objects::{pool_call::*, *};
pub use state::{
    ClusterIdentity, NetworkState, Timestamp,
    cluster::{access::*, caller::*, level::*, membership::*, secret::*, settings::*},
    networks::{
        adoption::*, bfd_address::*, deleted::*, encryption::*, guest::*, left_out::*, network::*,
        secret_keys::*, topology::*,
    },
    pools::{inventory::*, pool::*, pool_link::*, xapi::*},
    records::{audit::*, event::*},
    requests::{command::*, refusal::*},
};
pub use switch::{diff::*, fence::*, observed::*, target::*, tunnel_kind::*};
