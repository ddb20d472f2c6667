//! The results of handlers.

use asterism_api::v1;
use asterism_client::{
    output::document::Document,
    view::{View, index_of},
};
use axum::{
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::{
    openapi::{Operation, Schemas},
    request::Json,
};

pub const JSON: &str = "application/json";
const SVG: &str = "image/svg+xml";
const BINARY: &str = "application/octet-stream";

/// The result of a handler.
pub trait Output {
    /// Declares the responses that [`Self::respond`] gives.
    fn describe(operation: &mut Operation);

    fn respond(self) -> Response;
}

/// The document of one view.
pub struct One<V> {
    index: Option<u64>,
    view: V,
}

impl<V> One<V> {
    pub fn new(view: impl Into<V>) -> Self {
        Self { index: None, view: view.into() }
    }

    /// A view of the state at a log index.
    pub fn at(mark: Option<v1::ReadMark>, view: impl Into<V>) -> Self {
        Self { index: Some(index_of(mark)), view: view.into() }
    }
}

impl<V: View + JsonSchema> Output for One<V> {
    fn describe(operation: &mut Operation) {
        operation.responses.push((StatusCode::OK, JSON, |schemas| schemas.document::<V>(V::KIND)));
    }

    fn respond(self) -> Response {
        json(JSON, &Document::one(V::KIND, self.index, &self.view))
    }
}

/// The document of a list of views.
pub struct List<V> {
    pub index: u64,
    pub items: Vec<V>,
}

impl<V> List<V> {
    pub fn at(mark: Option<v1::ReadMark>, items: Vec<impl Into<V>>) -> Self {
        Self { index: index_of(mark), items: items.into_iter().map(Into::into).collect() }
    }
}

impl<V: View + JsonSchema> Output for List<V> {
    fn describe(operation: &mut Operation) {
        operation.responses.push((StatusCode::OK, JSON, Schemas::list::<V>));
    }

    fn respond(self) -> Response {
        json(JSON, &Document::list(self.index, &self.items))
    }
}

impl<T: Serialize + JsonSchema> Output for Json<T> {
    fn describe(operation: &mut Operation) {
        operation.responses.push((StatusCode::OK, JSON, Schemas::output::<T>));
    }

    fn respond(self) -> Response {
        json(JSON, &self.0)
    }
}

pub struct Svg(pub String);

impl Output for Svg {
    fn describe(operation: &mut Operation) {
        operation.responses.push((StatusCode::OK, SVG, Schemas::output::<String>));
    }

    fn respond(self) -> Response {
        ([(header::CONTENT_TYPE, SVG)], self.0).into_response()
    }
}

pub struct Binary(pub Vec<u8>);

impl Output for Binary {
    fn describe(operation: &mut Operation) {
        let schema = |_: &mut Schemas| serde_json::json!({"type": "string", "format": "binary"});
        operation.responses.push((StatusCode::OK, BINARY, schema));
    }

    fn respond(self) -> Response {
        ([(header::CONTENT_TYPE, BINARY)], self.0).into_response()
    }
}

pub fn json(media_type: &'static str, value: &impl Serialize) -> Response {
    ([(header::CONTENT_TYPE, media_type)], encode(value) + "\n").into_response()
}

pub fn encode(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("all maps have strings as keys")
}
