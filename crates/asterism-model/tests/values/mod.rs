//! The value types, each in a module with the name of its source file.

mod address;
mod backoff;
mod backup;
mod clocks;
mod endpoint;
mod error_text;
mod fence;
mod firewall;
mod hex;
mod id;
mod name;
mod network;
mod ovs_version;
mod pasted;
mod pool_objects;
mod secret_keys;
mod shared;
mod state_version;
mod target;
mod text;
mod text_map;
mod trunk;
mod tunnel_kind;
mod xapi;
