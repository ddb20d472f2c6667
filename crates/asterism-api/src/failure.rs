//! A failed call on the client.

use std::fmt;

use tonic::{Code, Status};

use crate::{ApiError, Reason, status, v1::ErrorDetail};

/// The kinds of failure that callers handle differently; asterctl has an exit code for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// The state or the service refused it; nothing changed. Ask for something else.
    Refused,
    /// An object does not exist; nothing changed.
    NotFound,
    /// No controller answers, none leads, or there is no quorum. Nothing changed; try again.
    Unavailable,
    /// No answer in time: a write may have happened. Check the state, or retry with the same request id.
    OutcomeUnknown,
    /// A certificate was refused, or the client's role is insufficient.
    NotPermitted,
    /// A bug on either side.
    Internal,
}

/// A failed call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub class: Class,
    /// See `ErrorDetail.reason`; empty if the failure is not from a controller.
    pub reason: String,
    /// The invalid field, or an empty string.
    pub field: String,
    /// A sentence for people; names the field where there is one.
    pub message: String,
    /// The leader's address, when the asked controller does not lead.
    pub leader: Option<String>,
    /// The controller refused a value of the request as invalid, not as a conflict with the state.
    pub is_invalid: bool,
    /// The gRPC library refused an oversized message, before any handler could give a reason.
    pub is_too_large: bool,
}

impl Failure {
    /// A failure that the client detected itself.
    pub fn local(class: Class, message: impl fmt::Display) -> Self {
        Self {
            class,
            reason: String::new(),
            field: String::new(),
            message: message.to_string(),
            leader: None,
            is_invalid: false,
            is_too_large: false,
        }
    }

    /// Whether a controller gave this reason.
    pub fn is(&self, reason: Reason) -> bool {
        self.reason == reason.into_str()
    }

    /// Whether a controller of an older version does not have the call.
    pub fn is_unknown_call(&self) -> bool {
        self.class == Class::Internal && self.reason.is_empty()
    }

    /// Appends advice to the message.
    #[must_use]
    pub fn with_hint(self, hint: impl fmt::Display) -> Self {
        Self { message: format!("{}; {hint}", self.message), ..self }
    }

    /// Decodes a gRPC status.
    pub fn from_status(status: &Status) -> Self {
        let detail = status::detail(status);
        let class = class_of(status, detail.as_ref());
        let ErrorDetail { reason, field, leader } = detail.unwrap_or_default();
        let leader = leader.map(|leader| leader.address);
        let is_invalid = status.code() == Code::InvalidArgument;
        let is_too_large = status.code() == Code::OutOfRange && reason.is_empty();
        Self { class, reason, field, message: status.message().to_owned(), leader, is_invalid, is_too_large }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Self::from_status(&error.into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

/// A status without a detail was not made by a controller: tonic's, for a connection that broke, or a
/// proxy's.
fn class_of(status: &Status, detail: Option<&ErrorDetail>) -> Class {
    let is_from_controller = detail.is_some();
    match status.code() {
        Code::NotFound => Class::NotFound,
        Code::Unavailable => Class::Unavailable,
        Code::Unknown | Code::Cancelled | Code::Internal if !is_from_controller => Class::Unavailable,
        Code::DeadlineExceeded | Code::Cancelled | Code::Aborted | Code::Unknown => Class::OutcomeUnknown,
        Code::PermissionDenied | Code::Unauthenticated => Class::NotPermitted,
        Code::InvalidArgument
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::ResourceExhausted
        | Code::OutOfRange => Class::Refused,
        Code::Ok | Code::Unimplemented | Code::Internal | Code::DataLoss => Class::Internal,
    }
}
