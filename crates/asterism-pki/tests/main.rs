//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod pem;
mod pki;
