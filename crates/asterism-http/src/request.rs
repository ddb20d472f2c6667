//! Reads a request within limits, and extracts the arguments of handlers from it.

use std::{fmt::Display, time::Duration};

use asterism_api::{Client, Failure};
use asterism_model::{pasted::Pasted, text::without_type_names};
use axum::{
    body::{Body, Bytes},
    extract::{FromRequestParts as _, Path},
    http::{HeaderMap, StatusCode, header},
};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use schemars::JsonSchema;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::time::timeout;

use crate::{
    Backend,
    duplicates::UniqueKeys,
    openapi::{Operation, Schemas},
    problem::{Problem, Result},
    response::JSON,
};

const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the rest of an oversized body is discarded. A client that is still sending would report a broken
/// connection instead of the response.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// An argument of a handler.
pub trait Input: Sized {
    /// Declares the parameters or the body that [`Self::extract`] reads.
    fn describe(_: &mut Operation) {}

    fn extract(request: &Request) -> Result<Self>;
}

/// Where a parameter is sent.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Location {
    Path,
    Query,
    Header,
}

/// A request with its whole body.
pub struct Request {
    backend: Backend,
    path: Vec<(String, String)>,
    query: Vec<(String, String)>,
    headers: HeaderMap,
    body: Bytes,
}

impl Request {
    pub async fn read(request: axum::extract::Request, max_body_bytes: usize) -> Result<Self> {
        let (mut parts, body) = request.into_parts();
        let path = Path::from_request_parts(&mut parts, &()).await;
        let query = form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        Ok(Self {
            backend: parts.extensions.remove().expect("Api::respond adds the backend"),
            path: path.map_err(|error| Problem::invalid("path", error))?.0,
            query: query.into_owned().collect(),
            headers: parts.headers,
            body: read_body(body, max_body_bytes).await?,
        })
    }

    /// Refuses a caller who may not make this call of the admin service.
    pub fn check_caller(&self, call: &str) -> Result<()> {
        let permitted = self.backend.permits.as_ref().map_or(Ok(()), |permits| permits(call));
        permitted.map_err(|error| Failure::from(error).into())
    }

    /// Refuses input that the operation would ignore. A misspelt `dry_run` must not cause a change.
    pub fn check(&self, operation: &Operation, is_change: bool) -> Result<()> {
        let known = operation.names(Location::Query);
        if let Some((name, _)) = self.query.iter().find(|(name, _)| !known.contains(&name.as_str())) {
            let expected = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(Problem::invalid(name, format!("unknown parameter; expected {expected}")));
        }
        for name in ["If-Match", "If-None-Match"] {
            if is_change
                && self.headers.contains_key(name)
                && !operation.names(Location::Header).contains(&name)
            {
                return Err(Problem::invalid(name, "this route takes no precondition"));
            }
        }
        if operation.body.is_none() && !matches!(self.body.trim_ascii(), b"" | b"{}" | b"null") {
            return Err(Problem::invalid("body", "this route takes no body"));
        }
        Ok(())
    }

    pub fn repeated<T, E: Display>(
        &self,
        location: Location,
        name: &str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Result<Vec<T>> {
        let parse =
            |text: &str| parse(text).map_err(|error| Problem::invalid(name, Pasted::explain(error, text)));
        let pairs = match location {
            Location::Path => &self.path,
            Location::Query => &self.query,
            Location::Header => {
                let values = self.headers.get_all(name).into_iter();
                return values.map(|value| parse(&String::from_utf8_lossy(value.as_bytes()))).collect();
            }
        };
        pairs.iter().filter(|(key, _)| key == name).map(|(_, value)| parse(value)).collect()
    }

    pub fn optional<T, E: Display>(
        &self,
        location: Location,
        name: &str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Result<Option<T>> {
        let mut values = self.repeated(location, name, parse)?;
        if values.len() > 1 {
            return Err(Problem::invalid(name, "given more than once; expected one value"));
        }
        Ok(values.pop())
    }

    pub fn or_default<T: Default, E: Display>(
        &self,
        location: Location,
        name: &str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Result<T> {
        Ok(self.optional(location, name, parse)?.unwrap_or_default())
    }

    pub fn required<T, E: Display>(
        &self,
        location: Location,
        name: &str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Result<T> {
        self.optional(location, name, parse)?.ok_or_else(|| Problem::invalid(name, "missing parameter"))
    }

    /// Whether the `Accept` header names this media type, with a weight above 0.
    pub fn accepts(&self, media_type: &str) -> bool {
        let values = self.headers.get_all(header::ACCEPT).into_iter().filter_map(|value| value.to_str().ok());
        let is_zero =
            |part: &str| part.trim().strip_prefix("q=").is_some_and(|it| it.parse::<f32>() == Ok(0.0));
        let mut named = values.flat_map(|value| value.split(','));
        named.any(|value| is_media_type(value, media_type) && !value.split(';').any(is_zero))
    }

    /// The body as a JSON object. It may have this media type, or `application/json`.
    pub fn object(&self, media_type: &str) -> Result<Value> {
        let text = |name| self.headers.get(name).and_then(|value| value.to_str().ok());
        let unsupported =
            |detail| Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type", detail));
        let given = text(header::CONTENT_TYPE);
        if !given.is_some_and(|given| is_media_type(given, media_type) || is_media_type(given, JSON)) {
            return unsupported(format!(
                "Content-Type is {}; expected {media_type}",
                given.unwrap_or("missing")
            ));
        }
        if let Some(encoding) =
            text(header::CONTENT_ENCODING).filter(|it| !it.eq_ignore_ascii_case("identity"))
        {
            return unsupported(format!(
                "Content-Encoding is {encoding}; expected a body without compression"
            ));
        }
        let explain = |error| Pasted::explain(error, &String::from_utf8_lossy(&self.body));
        serde_json::from_slice(&self.body)
            .and_then(|UniqueKeys| serde_json::from_slice(&self.body))
            .map(Value::Object)
            .map_err(|error| Problem::invalid("body", explain(error)))
    }
}

impl Input for Backend {
    fn extract(request: &Request) -> Result<Self> {
        Ok(request.backend.clone())
    }
}

impl Input for Client {
    fn extract(request: &Request) -> Result<Self> {
        Ok(request.backend.client.clone())
    }
}

/// A JSON body, of a request or a response.
pub struct Json<T>(pub T);

impl<T: DeserializeOwned + JsonSchema> Input for Json<T> {
    fn describe(operation: &mut Operation) {
        operation.body = Some((JSON, Schemas::input::<T>));
    }

    fn extract(request: &Request) -> Result<Self> {
        decode(request.object(JSON)?).map(Self)
    }
}

/// Converts a body. The error names the field.
pub fn decode<T: DeserializeOwned>(body: Value) -> Result<T> {
    serde_path_to_error::deserialize(&body).map_err(|error| {
        let path = error.path().to_string();
        Problem::invalid(
            if path == "." { "body" } else { &path },
            Pasted::explain(without_type_names(&error.inner().to_string()), &body.to_string()),
        )
    })
}

fn is_media_type(header: &str, media_type: &str) -> bool {
    header.split(';').next().is_some_and(|name| name.trim().eq_ignore_ascii_case(media_type))
}

async fn read_body(mut body: Body, max_bytes: usize) -> Result<Bytes> {
    match timeout(BODY_TIMEOUT, Limited::new(&mut body, max_bytes).collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            let _ = timeout(DISCARD_TIMEOUT, async { while let Some(Ok(_)) = body.frame().await {} }).await;
            let detail = format!("the body is too large; expected at most {max_bytes} bytes");
            Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", detail))
        }
        Ok(Err(error)) => Err(Problem::invalid("body", error)),
        Err(_) => {
            let detail = format!("the body did not arrive within {BODY_TIMEOUT:?}");
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, "deadline", detail))
        }
    }
}
