//! The operations that callers may send, and their form on the wire.

use std::collections::BTreeMap;

use asterism_model::{
    AccessRole::{self, Operator},
    Operation, RequestId, SessionId,
    firewall::Edit,
};
use serde::de::IgnoredAny;

use super::{FieldError, parse};
use crate::{
    ApiError,
    v1::{self, write_request::Operation as Message},
};

/// The operations that `Write` takes, and the role that each needs. The others are the controllers' own, or
/// have a call that prepares them.
const REQUESTABLE: &[(&str, AccessRole)] = &[
    ("open_session", Operator),
    ("change_settings", Operator),
    ("add_pool", Operator),
    ("rename_pool", Operator),
    ("remove_pool", Operator),
    ("add_host", Operator),
    ("update_host", Operator),
    ("rename_host", Operator),
    ("enable_host", Operator),
    ("disable_host", Operator),
    ("remove_host", Operator),
    ("create_network", Operator),
    ("update_network", Operator),
    ("rename_network", Operator),
    ("delete_network", Operator),
    ("restore_network", Operator),
    ("release_network", Operator),
    ("release_addresses", Operator),
    ("change_firewall", Operator),
    ("move_center", Operator),
    ("move_pool_center", Operator),
];

/// The operation that a caller with this role requests.
///
/// # Errors
/// The caller may not send it, or one of its fields is unknown or malformed.
pub fn operation_from_request(request: &v1::WriteRequest, role: AccessRole) -> Result<Operation, ApiError> {
    let Some(message) = &request.operation else {
        let problem =
            "missing; expected asterctl and the controller that it contacts to run the leader's version";
        return Err(FieldError::new("operation", problem).into());
    };
    let name = name_of(message)?;
    check_role(&name, role)?;
    Ok(match message {
        Message::Json(json) => from_json(&name, json)?,
        Message::OpenSession(v1::OpenSession {}) => Operation::OpenSession,
        Message::MoveCenter(it) => {
            Operation::MoveCenter { network: parse("network", &it.network)?, host: parse("host", &it.host)? }
        }
        Message::MovePoolCenter(it) => Operation::MovePoolCenter {
            network: parse("network", &it.network)?,
            pool: parse("pool", &it.pool)?,
        },
        Message::ReleaseNetwork(it) => Operation::ReleaseNetwork { network: parse("network", &it.network)? },
        Message::RestoreNetwork(it) => {
            Operation::RestoreNetwork { network: parse("network", &it.network)?, from: None }
        }
        Message::RenameNetwork(it) => {
            Operation::RenameNetwork { network: parse("network", &it.network)?, to: parse("to", &it.to)? }
        }
    })
}

/// The name of an operation. Its fields are skipped.
fn name_of(message: &Message) -> Result<String, FieldError> {
    let name = match message {
        Message::Json(json) => return name_in(json),
        Message::OpenSession(_) => "open_session",
        Message::MoveCenter(_) => "move_center",
        Message::MovePoolCenter(_) => "move_pool_center",
        Message::ReleaseNetwork(_) => "release_network",
        Message::RestoreNetwork(_) => "restore_network",
        Message::RenameNetwork(_) => "rename_network",
    };
    Ok(name.into())
}

fn name_in(json: &str) -> Result<String, FieldError> {
    if let Ok(name_without_fields) = serde_json::from_str(json) {
        return Ok(name_without_fields);
    }
    let object: BTreeMap<String, IgnoredAny> =
        serde_json::from_str(json).map_err(|error| FieldError::new("json", error))?;
    let [name]: [String; 1] = Vec::from_iter(object.into_keys())
        .try_into()
        .map_err(|_| FieldError::new("json", "expected an object with exactly one operation"))?;
    Ok(name)
}

fn check_role(name: &str, role: AccessRole) -> Result<(), ApiError> {
    let Some((_, needed)) = REQUESTABLE.iter().find(|(listed, _)| *listed == name) else {
        let all = Vec::from_iter(REQUESTABLE.iter().map(|(listed, _)| *listed)).join(", ");
        let problem = format_args!("`{name:.64}` can't be requested; expected one of {all}");
        return Err(FieldError::new("json", problem).into());
    };
    if role < *needed {
        return Err(ApiError::NotPermitted(format!(
            "the caller has the role {role}; expected {needed} for {name}"
        )));
    }
    Ok(())
}

fn from_json(name: &str, json: &str) -> Result<Operation, FieldError> {
    let mut unknown = None;
    let mut note_unknown = |path: serde_ignored::Path<'_>| {
        // A `?` stands for an option or a variant.
        unknown.get_or_insert_with(|| format!("{name}.{path}").replace(".?", ""));
    };
    let mut reader = serde_json::Deserializer::from_str(json);
    let operation =
        serde_path_to_error::deserialize(serde_ignored::Deserializer::new(&mut reader, &mut note_unknown))
            .map_err(|error| FieldError::new(error.path().to_string(), error.inner()))?;
    if let Some(field) = unknown {
        let version = env!("CARGO_PKG_VERSION");
        return Err(FieldError::new(
            field,
            format_args!("unknown field; expected a field of version {version}"),
        ));
    }
    check_leaders_parts(&operation)?;
    Ok(operation)
}

/// Refuses the parts of an operation that only the leader fills in, after checks of its own.
fn check_leaders_parts(operation: &Operation) -> Result<(), FieldError> {
    if let Operation::RestoreNetwork { from: Some(_), .. } = operation {
        return Err(FieldError::new(
            "restore_network.from",
            "the leader chooses it; expected only `network`",
        ));
    }
    if let Operation::ChangeFirewall(change) = operation
        && change.edits.iter().any(|edit| matches!(edit, Edit::Replace(_)))
    {
        let problem = "`replace` can't be requested; expected single edits, or a configuration";
        return Err(FieldError::new("change_firewall.edits", problem));
    }
    Ok(())
}

impl From<&Operation> for v1::WriteRequest {
    /// A request without an id.
    #[expect(clippy::wildcard_enum_match_arm, reason = "JSON is the form of all other operations")]
    fn from(operation: &Operation) -> Self {
        let message = match operation {
            Operation::OpenSession => Message::OpenSession(v1::OpenSession {}),
            Operation::MoveCenter { network, host } => {
                Message::MoveCenter(v1::MoveCenter { network: network.to_string(), host: host.to_string() })
            }
            Operation::MovePoolCenter { network, pool } => Message::MovePoolCenter(v1::MovePoolCenter {
                network: network.to_string(),
                pool: pool.to_string(),
            }),
            Operation::ReleaseNetwork { network } => {
                Message::ReleaseNetwork(v1::ReleaseNetwork { network: network.to_string() })
            }
            Operation::RestoreNetwork { network, from: None } => {
                Message::RestoreNetwork(v1::RestoreNetwork { network: network.to_string() })
            }
            Operation::RenameNetwork { network, to } => {
                Message::RenameNetwork(v1::RenameNetwork { network: network.to_string(), to: to.to_string() })
            }
            _ => Message::Json(serde_json::to_string(operation).expect("the log stores operations as JSON")),
        };
        Self { operation: Some(message), ..Self::default() }
    }
}

/// The request's place in its session.
pub fn request_id_from_proto(message: v1::RequestId) -> RequestId {
    RequestId { session: SessionId(message.session), sequence: message.sequence }
}

pub fn request_id_to_proto(request: RequestId) -> v1::RequestId {
    v1::RequestId { session: request.session.0, sequence: request.sequence }
}
