//! Converts declarative configurations and their changes.

use asterism_model::{
    NetworkState, Refusal, XapiTrust,
    config::{
        Action, Change, Configuration, FieldChange, Identity, Precondition, Prune, Request, TrustConfig,
        XapiConfig,
    },
};

use super::{AccessRequest, FieldError, access_from_proto, parse, xapi::trust_to_proto};
use crate::{
    ApiError,
    v1::{self, resource_change, xapi_trust::By},
};

/// # Errors
/// The cluster is not initialised.
pub fn exported_configuration(
    state: &NetworkState,
    index: u64,
    is_explicit: bool,
) -> Result<v1::ExportedConfiguration, ApiError> {
    let identity = Identity::of(state).ok_or(Refusal::NotInitialised)?;
    let all = if is_explicit { Configuration::explicit(state) } else { Configuration::of(state) };
    let configuration = Configuration { identity: Some(identity), ..all };
    let json =
        serde_json::to_string(&configuration).map_err(|error| ApiError::Internal(error.to_string()))?;
    Ok(v1::ExportedConfiguration { index, json })
}

/// The request without the parts that the leader prepares.
///
/// # Errors
/// A field is malformed.
pub fn configuration_request(message: &v1::ApplyConfigurationRequest) -> Result<Request, FieldError> {
    let wanted = match message.json.as_str() {
        "" => Configuration::default(),
        json => serde_json::from_str(json).map_err(|error| FieldError::new("json", error))?,
    };
    let is_xapi = |name: &str| wanted.pools.iter().any(|it| it.name.as_str() == name && it.xapi.is_some());
    if let Some(name) = message.passwords.keys().find(|name| !is_xapi(name)) {
        return Err(FieldError::new(
            "passwords",
            format_args!("`{name}` is not an XCP-ng pool of the request"),
        ));
    }
    let preconditions = message.preconditions.iter().map(|(resource, version)| {
        let precondition = match version.as_str() {
            "" => Precondition::Absent,
            "*" => Precondition::Exists,
            version => Precondition::Version(version.to_owned()),
        };
        Ok((parse("preconditions", resource)?, precondition))
    });
    Ok(Request {
        wanted,
        remove: message.remove.iter().map(|resource| parse("remove", resource)).collect::<Result<_, _>>()?,
        prune: match (message.prune, message.allow_mass_removal) {
            (false, _) => Prune::No,
            (true, false) => Prune::AtMostHalf,
            (true, true) => Prune::Unlimited,
        },
        force: message.force,
        take_over: message.take_over,
        preconditions: preconditions.collect::<Result<_, FieldError>>()?,
        ..Request::default()
    })
}

/// Checks a pool's access with the rules of `AddXapiPool`.
///
/// # Errors
/// A field is empty, malformed or too long.
pub fn access_from_config(
    config: &XapiConfig,
    password: Option<&v1::Secret>,
) -> Result<AccessRequest, FieldError> {
    if config.password_file.is_some() || config.password_env.is_some() {
        let problem = "only asterctl reads `password_file` and `password_env`; send the password itself";
        return Err(FieldError::new("access.password", problem));
    }
    if config.addresses.is_empty() || config.user.is_empty() {
        return Err(FieldError::new("access", "expected at least one address, and a user"));
    }
    let trust = match config.trust.clone() {
        TrustConfig::Authority(pem) => trust_to_proto(&XapiTrust::Authority(pem)),
        TrustConfig::Fingerprints(known) => trust_to_proto(&XapiTrust::Fingerprints(known)),
        TrustConfig::FirstUse => v1::XapiTrust { by: Some(By::FirstUse(v1::TrustOnFirstUse {})) },
    };
    access_from_proto(Some(&v1::XapiAccess {
        addresses: config.addresses.iter().map(ToString::to_string).collect(),
        user: config.user.clone(),
        password: password.cloned(),
        trust: Some(trust),
    }))
}

/// `impacts` are those of the change, with their VMs.
pub fn resource_change(change: Change, impacts: Vec<v1::VmImpact>) -> v1::ResourceChange {
    let action = match change.action {
        Action::Create => resource_change::Action::Create,
        Action::Update => resource_change::Action::Update,
        Action::Remove => resource_change::Action::Remove,
    };
    let fields = change.fields.into_iter();
    v1::ResourceChange {
        resource: change.resource.to_string(),
        action: action.into(),
        fields: fields
            .map(|FieldChange { field, before, after }| v1::FieldChange { field, before, after })
            .collect(),
        impacts,
        withdrawal: change.withdrawal.map(|(network, pools)| v1::Withdrawal {
            network_id: network.0,
            pools: pools.iter().map(ToString::to_string).collect(),
        }),
    }
}
