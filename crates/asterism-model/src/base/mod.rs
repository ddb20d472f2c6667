//! Ids, names, addresses and text: values that know nothing of the state.

pub mod address;
pub mod backoff;
pub mod endpoint;
pub mod error_text;
pub mod hex;
pub mod id;
pub mod name;
pub mod ovs_version;
pub mod pasted;
pub mod problem;
pub mod shared;
pub mod short_ids;
pub mod text;
pub mod text_map;
