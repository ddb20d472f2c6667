//! Entity tags and conditional requests (RFC 9110, section 13).

use std::str::FromStr;

use axum::{
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};

use crate::{
    openapi::Operation,
    parameters::{IfMatch, IfNoneMatch},
    problem::{Problem, Result},
    request::{Input, Request},
    response::Output,
};

/// A response with the version of its object's configuration. An object that is being removed has none.
pub struct Tagged<T>(pub Option<String>, pub T);

impl<T: Output> Output for Tagged<T> {
    fn describe(operation: &mut Operation) {
        T::describe(operation);
        operation.headers.push(("ETag", "The version of the configuration, for `If-Match`."));
    }

    fn respond(self) -> Response {
        (self.0.map(|version| [(header::ETAG, format!("\"{version}\""))]), self.1.respond()).into_response()
    }
}

/// Applies the conditions of a GET to a response whose ETag covers its whole body.
pub fn check_read(request: &HeaderMap, response: Response) -> Response {
    let Some(etag) = response.headers().get(header::ETAG) else { return response };
    let tags = |name| {
        let lines = request.get_all(name).iter().filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| line.split(',')).map(str::trim)
    };
    let is_current = |tag: &str| tag == "*" || etag == tag;
    if request.contains_key(header::IF_MATCH) && !tags(header::IF_MATCH).any(is_current) {
        Problem::new(StatusCode::PRECONDITION_FAILED, "precondition_failed", "the object has changed")
            .into_response()
    } else if tags(header::IF_NONE_MATCH).any(|tag| is_current(tag.trim_start_matches("W/"))) {
        (StatusCode::NOT_MODIFIED, [(header::ETAG, etag)]).into_response()
    } else {
        response
    }
}

/// The value of `If-Match` or `If-None-Match`.
pub enum Tags {
    Any,
    OneOf(Vec<String>),
}

impl Tags {
    fn contain(&self, version: Option<&str>) -> bool {
        version.is_some_and(|version| match self {
            Self::Any => true,
            Self::OneOf(tags) => tags.iter().any(|tag| tag == version),
        })
    }
}

impl FromStr for Tags {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "*" {
            return Ok(Self::Any);
        }
        let unquote = |tag: &str| match tag.strip_prefix('"').and_then(|tag| tag.strip_suffix('"')) {
            Some(version) => Ok(version.to_owned()),
            None if tag.starts_with("W/") => {
                Err(format!("`{tag}` is weak; a proxy that compresses responses has added `W/`: remove it"))
            }
            None => Err(format!("`{tag}` is not valid; expected `*`, or a strong ETag in double quotes")),
        };
        if text.trim_matches([',', ' ']).is_empty() {
            return Err("it is empty; expected `*`, or a strong ETag in double quotes".into());
        }
        let tags = text.split(',').map(str::trim).filter(|tag| !tag.is_empty());
        tags.map(unquote).collect::<Result<_, _>>().map(Self::OneOf)
    }
}

/// The preconditions of a change.
#[derive(Default)]
pub struct Conditions {
    /// One for each line of the header.
    if_match: Vec<Tags>,
    if_none_match: Vec<Tags>,
}

impl Conditions {
    pub fn absent() -> Self {
        Self { if_match: Vec::new(), if_none_match: vec![Tags::Any] }
    }

    /// Why an object with this version does not meet the conditions.
    pub fn violation(&self, version: Option<&str>) -> Option<&'static str> {
        let is_in = |lines: &[Tags]| lines.iter().any(|tags| tags.contain(version));
        if !self.if_match.is_empty() && !is_in(&self.if_match) {
            return Some(if version.is_some() { "has changed; read it again" } else { "does not exist" });
        }
        is_in(&self.if_none_match).then_some("already exists")
    }
}

impl Input for Conditions {
    fn describe(operation: &mut Operation) {
        IfMatch::describe(operation);
        IfNoneMatch::describe(operation);
    }

    fn extract(request: &Request) -> Result<Self> {
        Ok(Self { if_match: IfMatch::extract(request)?.0, if_none_match: IfNoneMatch::extract(request)?.0 })
    }
}
