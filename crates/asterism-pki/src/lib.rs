//! The cluster's CA and certificates, and the [`tls`] client for hosts.
//!
//! [`Authority`] signs for a [`Subject`]; [`Certificate`] parses any certificate, and controllers authorise
//! by its [`Holder`]. [`Chain`] and [`PrivateKey`] read files in whatever form they are. [`files`] keeps
//! pairs of certificate and key on disk, private and never overwritten. Never reads a clock: the time is an
//! argument. Never listens or connects; the daemon decides about permissions.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod authority;
mod certificate;
mod chain;
mod error;
pub mod files;
mod host_ca;
mod initial;
mod pem;
mod signing;
mod subject;
pub mod tls;
pub mod token;

pub use authority::{Authority, Issued, Keys};
pub use certificate::{Certificate, Holder};
pub use chain::Chain;
pub use error::PkiError;
pub use host_ca::{HostCa, Replacement};
pub use initial::{CLUSTER_KEY, InitialPki, cluster_key, cluster_key_id};
pub use pem::PrivateKey;
pub use subject::{Subject, node_name};

/// The DNS name in every node's certificate, which clients verify.
pub const NODE: &str = "controller.asterism";
/// The DNS name in the certificate that controllers show to hosts' databases.
pub const OVSDB: &str = "ovsdb.asterism";
/// The DNS name beside a host's own in its certificate for IPsec.
pub const IPSEC: &str = "ipsec.asterism";

/// A day, in seconds.
pub const DAY: i64 = 24 * 3600;
/// The default lifetime of a CA.
pub const AUTHORITY_DAYS: i64 = 3650;
