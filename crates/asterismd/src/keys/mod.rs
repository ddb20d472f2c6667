//! Certificates, cluster keys, and the secrets that these protect.

pub(crate) mod bfd_secret;
pub mod credentials;
pub mod secrets;
pub mod tunnel_keys;
