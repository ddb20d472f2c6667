//! The kinds of objects that have a configuration, and their request bodies.

use std::marker::PhantomData;

use asterism_api::v1;
use asterism_model::config::{
    Configuration, HostConfig, NetworkConfig, PoolConfig, Resource, SettingsConfig,
};
use axum::{http::StatusCode, response::Response};
use schemars::{JsonSchema, generate::SchemaSettings};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::{
    openapi::{Operation, Schemas},
    parameters::{HostPath, NetworkPath, PoolPath},
    problem::{Problem, Result},
    request::{Input, Request, decode},
    response::{JSON, Output, encode, json},
};

const MERGE_PATCH: &str = "application/merge-patch+json";

/// The path of an object that has a configuration.
pub trait Object: Input + Send + Sync + 'static {
    type Config: DeserializeOwned + JsonSchema;

    fn resource(&self) -> Resource;

    /// A configuration with only this object.
    fn alone(config: Self::Config) -> Configuration;
}

/// The settings have no name.
pub struct SettingsPath;

impl Input for SettingsPath {
    fn extract(_: &Request) -> Result<Self> {
        Ok(Self)
    }
}

impl Object for SettingsPath {
    type Config = SettingsConfig;

    fn resource(&self) -> Resource {
        Resource::Settings
    }

    fn alone(config: SettingsConfig) -> Configuration {
        Configuration { settings: Some(config), ..Default::default() }
    }
}

impl Object for PoolPath {
    type Config = PoolConfig;

    fn resource(&self) -> Resource {
        Resource::Pool(self.0.clone())
    }

    fn alone(config: PoolConfig) -> Configuration {
        Configuration { pools: vec![config], ..Default::default() }
    }
}

impl Object for HostPath {
    type Config = HostConfig;

    fn resource(&self) -> Resource {
        Resource::Host(self.0.clone())
    }

    fn alone(config: HostConfig) -> Configuration {
        Configuration { hosts: vec![config], ..Default::default() }
    }
}

impl Object for NetworkPath {
    type Config = NetworkConfig;

    fn resource(&self) -> Resource {
        Resource::Network(self.0.clone())
    }

    fn alone(config: NetworkConfig) -> Configuration {
        Configuration { networks: vec![config], ..Default::default() }
    }
}

/// An object's configuration as JSON, not yet checked.
pub struct Config<O>(pub Value, pub PhantomData<O>);

impl<O: Object> Input for Config<O> {
    fn describe(operation: &mut Operation) {
        operation.body = Some((JSON, Schemas::config::<O::Config>));
    }

    fn extract(request: &Request) -> Result<Self> {
        let mut body = request.object(JSON)?;
        // Clients may edit the document that GET returned, and send it back.
        if body.get("kind").is_some() && body.get("index").is_some() {
            let generator =
                SchemaSettings::default().with(|settings| settings.inline_subschemas = true).into_generator();
            drop_read_only(&mut body, generator.into_root_schema_for::<O::Config>().as_value());
        }
        Ok(Self(body, PhantomData))
    }
}

impl<O: Object> Output for Config<O> {
    fn describe(operation: &mut Operation) {
        operation.responses.push((StatusCode::OK, JSON, Schemas::config::<O::Config>));
    }

    fn respond(self) -> Response {
        json(JSON, &self.0)
    }
}

/// A JSON merge patch (RFC 7396) of a configuration.
pub struct Patch(pub Value);

impl Input for Patch {
    fn describe(operation: &mut Operation) {
        operation.body = Some((MERGE_PATCH, Schemas::input::<Map<String, Value>>));
    }

    fn extract(request: &Request) -> Result<Self> {
        request.object(MERGE_PATCH).map(Self)
    }
}

/// The resource that a body names.
pub fn named_in<O: Object>(mut body: Value) -> Result<Resource> {
    take_password(&mut body)?;
    Ok(O::alone(decode(body)?).resources().next().expect("it has one object"))
}

/// Checks a body, and makes the request that gives it to the resource.
pub fn to_request<O: Object>(resource: &Resource, mut body: Value) -> Result<v1::ApplyConfigurationRequest> {
    let mut request = v1::ApplyConfigurationRequest::default();
    if let Some((_, name)) = resource.to_string().split_once('/') {
        if body.get("name").is_some_and(|given| given != name) {
            return Err(Problem::invalid("name", format!("expected `{name}` as in the path, or no name")));
        }
        body["name"] = name.into();
        request.passwords.extend(take_password(&mut body)?.map(|password| (name.to_owned(), password)));
    }
    request.json = encode(&O::alone(decode(body)?));
    Ok(request)
}

fn take_password(body: &mut Value) -> Result<Option<v1::Secret>> {
    match body.get_mut("xapi").and_then(|xapi| xapi.as_object_mut()?.remove("password")) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok(Some(v1::Secret { text })),
        Some(_) => Err(Problem::invalid("xapi.password", "expected a string")),
    }
}

/// Removes the fields that are not in the schema.
fn drop_read_only(value: &mut Value, schema: &Value) {
    let Value::Object(fields) = value else { return };
    fields.retain(|name, value| {
        let schema = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
        drop_read_only(value, schema);
        *schema != false || name == "password"
    });
}
