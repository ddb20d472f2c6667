//! The admin API: the `.proto`, its generated code, and the conversions to the model.
//!
//! [`v1`] is generated. [`convert`] reads requests and writes answers, and [`labels`] resolves XAPI
//! networks. A failure is an [`ApiError`] on the server and a [`Failure`] on the client. asterctl and
//! forwarding controllers use the [`client`]. The service itself is in asterismd.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod client;
pub mod convert;
mod error;
mod failure;
pub mod labels;
mod reason;
mod status;

pub use client::{Client, ClientConfig, Security};
pub use convert::FieldError;
pub use error::ApiError;
pub use failure::{Class, Failure};
pub use reason::Reason;

/// Messages and service as generated from `proto/asterism/admin/v1`.
#[allow(clippy::pedantic, clippy::wildcard_enum_match_arm, clippy::cast_lossless, missing_docs)]
// A controller's status is much larger than the alternative error text, but an answer has only a few of them.
#[allow(clippy::large_enum_variant)]
pub mod v1 {
    tonic::include_proto!("asterism.admin.v1");

    pub use admin_client::AdminClient;
    pub use admin_server::{Admin, AdminServer};

    impl Controller {
        /// Its own report, if it has answered.
        pub fn reachable(&self) -> Option<&ControllerStatus> {
            let Some(controller::Status::Reachable(status)) = &self.status else { return None };
            Some(status)
        }

        /// Its `data_dir`, if it reports that the disk there hangs.
        pub fn hung_disk(&self) -> Option<&str> {
            self.reachable()?.hung_disk()
        }

        /// Whether it counts for a majority: it answers, is accepted, and can store.
        pub fn takes_part(&self) -> bool {
            self.reachable().is_some() && self.refused.is_empty() && self.hung_disk().is_none()
        }
    }

    impl ControllerStatus {
        /// Its `data_dir`, if the disk there hangs.
        pub fn hung_disk(&self) -> Option<&str> {
            Some(self.vitals.as_ref()?.hung_disk.as_str()).filter(|dir| !dir.is_empty())
        }
    }

    impl std::fmt::Debug for Secret {
        /// Omits the secret.
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("Secret(..)")
        }
    }

    /// The descriptors of all messages and of the service, for gRPC reflection.
    pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/asterism.bin"));
}

/// The DNS name in every controller's certificate: what clients verify, whichever address they dial.
pub const SERVER_NAME: &str = "controller.asterism";

/// Marks a forwarded request. The receiver answers it or reports that it does not lead, so two controllers
/// that consider each other the leader do not forward in a loop.
pub const FORWARDED: &str = "asterism-forwarded";

/// In the leader's answers: the addresses of all members and invited controllers, separated by commas.
pub const MEMBERS: &str = "asterism-members";
