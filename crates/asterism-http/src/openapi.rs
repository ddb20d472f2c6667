//! Generates the OpenAPI 3.1 document from the routes.

use asterism_client::{output::document::API, view::View};
use asterism_model::config::XapiConfig;
use axum::http::StatusCode;
use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings, transform::RecursiveTransform};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::{Problem, problem, request::Location, route::Route, routes};

const SCHEMAS: &str = "/components/schemas";

/// Makes a schema on demand, so that a server starts without that work.
type Schema = fn(&mut Schemas) -> Value;

/// What a handler takes and returns.
#[derive(Default)]
pub struct Operation {
    pub parameters: Vec<Parameter>,
    /// The media type and schema of the request.
    pub body: Option<(&'static str, Schema)>,
    pub responses: Vec<(StatusCode, &'static str, Schema)>,
    /// The names and descriptions of the responses' headers.
    pub headers: Vec<(&'static str, &'static str)>,
}

impl Operation {
    /// The names of the parameters in one location.
    pub fn names(&self, location: Location) -> Vec<&str> {
        let there = self.parameters.iter().filter(|parameter| parameter.r#in == location);
        there.map(|parameter| parameter.name).collect()
    }
}

#[derive(Serialize)]
pub struct Parameter {
    pub name: &'static str,
    pub r#in: Location,
    pub description: &'static str,
    pub required: bool,
    pub schema: Value,
}

/// Collects the named schemas. Its methods return references to them.
pub struct Schemas {
    inputs: SchemaGenerator,
    outputs: SchemaGenerator,
}

impl Schemas {
    fn new() -> Self {
        let settings =
            SchemaSettings::draft2020_12().with(|settings| settings.definitions_path = SCHEMAS.into());
        let settings = settings.with_transform(RecursiveTransform(merge_variants));
        Self { inputs: settings.clone().for_deserialize().into(), outputs: settings.for_serialize().into() }
    }

    pub fn input<T: JsonSchema>(&mut self) -> Value {
        self.inputs.subschema_for::<T>().into()
    }

    /// Like [`Self::input`], with the fields that a body has in addition to a file's entry, or may omit.
    pub fn config<T: JsonSchema>(&mut self) -> Value {
        let reference = self.input::<T>();
        let schemas = self.inputs.definitions_mut();
        if let Some(Value::Array(required)) = schemas[&*T::schema_name()].get_mut("required") {
            required.retain(|field| field != "name");
        }
        if let Some(xapi) = schemas.get_mut(&*XapiConfig::schema_name()) {
            let description = "If omitted, an existing pool keeps its password.";
            xapi["properties"]["password"] =
                json!({"type": "string", "writeOnly": true, "description": description});
        }
        reference
    }

    pub fn output<T: JsonSchema>(&mut self) -> Value {
        self.outputs.subschema_for::<T>().into()
    }

    pub fn document<T: JsonSchema>(&mut self, kind: &str) -> Value {
        let content = self.output::<T>();
        self.with_envelope(&format!("{kind}Document"), kind, &content)
    }

    pub fn list<V: View + JsonSchema>(&mut self) -> Value {
        let items = self.output::<Vec<V>>();
        let content = json!({"type": "object", "properties": {"items": items}, "required": ["items"]});
        let kind = format!("{}List", V::KIND);
        self.with_envelope(&kind, &kind, &content)
    }

    fn with_envelope(&mut self, name: &str, kind: &str, content: &Value) -> Value {
        let envelope = json!({
            "type": "object",
            "properties": {"api": {"const": API}, "kind": {"const": kind}, "index": {"type": "integer"}},
            "required": ["api", "kind"],
        });
        self.outputs.definitions_mut().insert(name.to_owned(), json!({"allOf": [envelope, content]}));
        json!({"$ref": format!("#{SCHEMAS}/{name}")})
    }

    fn finish(mut self) -> Map<String, Value> {
        let mut all = self.outputs.take_definitions(true);
        all.extend(self.inputs.take_definitions(true));
        all
    }
}

pub fn document() -> Value {
    let mut schemas = Schemas::new();
    let mut paths = json!({});
    for route in routes::all() {
        paths[route.path][route.method.as_str().to_lowercase()] = operation(&route, &mut schemas);
    }
    let problem = json!({problem::MEDIA_TYPE: {"schema": schemas.output::<Problem>()}});
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Asterism",
            "version": "1",
            "description": "Private networks across pools of Open vSwitch hosts.",
        },
        "security": [{"certificate": []}, {"token": []}],
        "paths": paths,
        "components": {
            "schemas": schemas.finish(),
            "responses": {"Problem": {"description": "The request failed.", "content": problem}},
            "securitySchemes": {
                "certificate": {"type": "mutualTLS", "description": "On a controller's port."},
                "token": {"type": "http", "scheme": "bearer", "description": "Through `asterctl proxy`."},
            },
        },
    })
}

fn operation(route: &Route, schemas: &mut Schemas) -> Value {
    let Operation { parameters, body, responses, headers } = &route.operation;
    let mut operation = json!({
        "operationId": route.id,
        "summary": route.summary,
        "parameters": parameters,
        "responses": {"default": {"$ref": "#/components/responses/Problem"}},
    });
    if let Some((media_type, schema)) = *body {
        operation["requestBody"] =
            json!({"required": true, "content": {media_type: {"schema": schema(schemas)}}});
    }
    if route.is_conditional_read() {
        operation["responses"]["304"] = json!({"description": "`If-None-Match` has the current ETag."});
    }
    for (status, media_type, schema) in responses {
        let response = &mut operation["responses"][status.as_str()];
        response["description"] = json!(status.canonical_reason());
        response["content"][media_type]["schema"] = schema(schemas);
        for (name, description) in headers {
            response["headers"][name] = json!({"description": description, "schema": {"type": "string"}});
        }
    }
    operation
}

/// schemars gives each documented variant its own schema. Client generators work better with one `enum`.
fn merge_variants(schema: &mut schemars::Schema) {
    let Some(Value::Array(variants)) = schema.get("oneOf") else { return };
    if variants.iter().all(|variant| variant["type"] == "string") {
        let names = |variant: &Value| {
            variant["enum"].as_array().cloned().unwrap_or_else(|| vec![variant["const"].clone()])
        };
        schema.insert("enum".into(), variants.iter().flat_map(names).collect());
        schema.insert("type".into(), "string".into());
        schema.remove("oneOf");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `UPDATE_EXPECT=1` rewrites the file.
    #[test]
    fn the_published_openapi_document_is_current() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/openapi.json");
        expect_test::expect_file![file].assert_eq(&format!("{:#}\n", document()));
    }

    #[test]
    fn handlers_read_exactly_the_parameters_of_their_paths() {
        for route in routes::all() {
            let names = route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
            assert_eq!(route.operation.names(Location::Path), names.collect::<Vec<_>>(), "{}", route.id);
        }
    }
}
