//! Errors as problem details (RFC 9457).

use std::fmt::Display;

use asterism_api::{Class, Failure, Reason};
use axum::{
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::response::json;

pub const MEDIA_TYPE: &str = "application/problem+json";
/// Messages quote the input, which may be as long as a request.
const MAX_TEXT_BYTES: usize = 2048;

pub type Result<T, E = Problem> = std::result::Result<T, E>;

/// A failed request (RFC 9457).
#[derive(Debug, Serialize, JsonSchema)]
pub struct Problem {
    /// Always `about:blank`; `reason` identifies the problem.
    r#type: &'static str,
    /// The name of the status code.
    title: &'static str,
    status: u16,
    detail: Box<str>,
    /// A stable name for programs, such as `vni_taken`.
    reason: Box<str>,
    /// The field, parameter or header that is wrong.
    field: Option<Box<str>>,
    /// With status 504: repeat the request with this `Request-Id` to learn the outcome.
    pub(crate) request_id: Option<String>,
}

impl Problem {
    pub fn new(status: StatusCode, reason: &str, detail: impl Display) -> Self {
        Self {
            r#type: "about:blank",
            title: status.canonical_reason().unwrap_or_default(),
            status: status.as_u16(),
            detail: truncate(&detail.to_string()),
            reason: reason.into(),
            field: None,
            request_id: None,
        }
    }

    pub(crate) fn invalid(field: &str, problem: impl Display) -> Self {
        let problem =
            Self::new(StatusCode::BAD_REQUEST, Reason::Invalid.into_str(), format!("{field}: {problem}"));
        Self { field: Some(truncate(field)), ..problem }
    }

    pub(crate) fn not_found(detail: impl Display) -> Self {
        Failure::local(Class::NotFound, detail).into()
    }

    pub(crate) fn with_status(self, status: StatusCode) -> Self {
        Self { status: status.as_u16(), title: status.canonical_reason().unwrap_or_default(), ..self }
    }

    pub(crate) fn is(&self, reason: Reason) -> bool {
        *self.reason == *reason.into_str()
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.status).expect("it was made from a status code")
    }

    pub fn response(&self) -> Response {
        let mut response = (self.status(), json(MEDIA_TYPE, self)).into_response();
        if matches!(self.status(), StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let (status, class) = match failure.class {
            Class::Refused if failure.is(Reason::RateLimited) => (StatusCode::TOO_MANY_REQUESTS, "refused"),
            Class::Refused if failure.is_invalid => (StatusCode::BAD_REQUEST, "refused"),
            Class::Refused => (StatusCode::CONFLICT, "refused"),
            Class::NotFound => (StatusCode::NOT_FOUND, "not_found"),
            Class::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "unavailable"),
            Class::OutcomeUnknown => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
            Class::NotPermitted => (StatusCode::FORBIDDEN, "not_permitted"),
            Class::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal"),
        };
        let reason = if failure.reason.is_empty() { class } else { &failure.reason };
        // Controllers write `network/blue:mtu`, but a request concerns only one object.
        let field = failure.field.split_once(':').map_or(failure.field.as_str(), |(_, field)| field);
        let field = (!field.is_empty()).then(|| truncate(field));
        Self { field, ..Self::new(status, reason, &failure.message) }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        self.response()
    }
}

fn truncate(text: &str) -> Box<str> {
    text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into()
}
