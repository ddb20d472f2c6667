//! The requests that the log holds, and their answers. The state keeps both, for retries and for the audit
//! trail.

pub(crate) mod arguments;
pub mod batch;
pub mod command;
pub mod identity;
pub mod refusal;
pub mod resource;
pub mod scalars;
