//! Networks: what operators have asked for, and the centers that leaders have chosen.

pub mod addresses;
pub mod adoption;
pub mod bfd_address;
mod bridges;
pub mod deleted;
pub mod encryption;
pub mod exclusions;
pub mod firewall;
pub mod gateway;
pub mod guest;
pub mod left_out;
pub mod network;
pub(crate) mod options;
pub mod secret_keys;
pub mod topology;
pub mod trunk;
pub mod unseen;
