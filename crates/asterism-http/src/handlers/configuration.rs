//! Reads and changes the configuration of one object.
//!
//! Each change reads the object, and then writes on the condition that it is still the same. The replicated
//! state checks that condition, so concurrent requests to different controllers lose no update.

use std::marker::PhantomData;

use asterism_api::{
    Class, Client, Failure, Reason,
    v1::{self, resource_change::Action},
};
use asterism_client::{view::config_changes::ConfigChangesView, wait::goals};
use asterism_model::config::{Configuration, FirewallConfig, Resource};
use axum::http::StatusCode;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::{
    change::{Change, Writer},
    conditions::{Conditions, Tagged},
    parameters::{Consistency, Force, HostPath, NetworkPath},
    problem::{Problem, Result},
    request::{Json, decode},
    resource::{self, Config, Object, Patch},
};

/// How often a change is tried while others change the same object. One of them succeeds in each round.
const ATTEMPTS: usize = 16;

/// Fields that keep their value if they are omitted, so that a patch can't remove them. So do all settings.
const WITHOUT_DEFAULT: [&str; 7] =
    ["mtu", "requested_vni", "tunnels", "datapath", "standing", "is_encrypted", "authentication"];

enum Edit {
    Replace(Value),
    Merge(Value),
    Remove { force: bool },
}

pub async fn get<O: Object>(
    mut client: Client,
    object: O,
    Consistency(consistency): Consistency,
) -> Result<Tagged<Config<O>>> {
    let (all, resource) = (export(&mut client, consistency).await?, object.resource());
    let config = all.get(&resource).ok_or_else(|| missing(&resource))?;
    Ok(Tagged(all.version(&resource), Config(config, PhantomData)))
}

/// For clients that find differences by comparing texts, and so can't know defaults and labels.
pub async fn compare(
    mut client: Client,
    network: NetworkPath,
    Config(body, _): Config<NetworkPath>,
) -> Result<Json<Map<String, Value>>> {
    let resource = network.resource();
    let request = resource::to_request::<NetworkPath>(&resource, body.clone())?;
    let is_same = match client.call(v1::ApplyConfigurationRequest { dry_run: true, ..request }).await {
        Err(failure) if matches!(failure.class, Class::Refused | Class::NotFound) => false,
        answer => answer?.changes.is_empty(),
    };
    let found = if is_same {
        Some(body)
    } else {
        export(&mut client, v1::Consistency::Linearizable.into()).await?.get(&resource)
    };
    decode(found.unwrap_or_else(|| json!({"name": network.0}))).map(Json)
}

pub async fn create<O: Object>(writer: Writer, Config(body, _): Config<O>) -> Result<Change> {
    let resource = resource::named_in::<O>(body.clone())?;
    let created = change::<O>(writer, resource, Conditions::absent(), Edit::Replace(body)).await;
    created.map_err(|problem| as_conflict(problem, StatusCode::PRECONDITION_FAILED))
}

pub async fn put<O: Object>(
    writer: Writer,
    object: O,
    conditions: Conditions,
    Config(body, _): Config<O>,
) -> Result<Change> {
    change::<O>(writer, object.resource(), conditions, Edit::Replace(body)).await
}

pub async fn patch<O: Object>(
    writer: Writer,
    object: O,
    conditions: Conditions,
    Patch(patch): Patch,
) -> Result<Change> {
    change::<O>(writer, object.resource(), conditions, Edit::Merge(patch)).await
}

pub async fn delete<O: Object>(
    writer: Writer,
    object: O,
    conditions: Conditions,
    Force(force): Force,
) -> Result<Change> {
    change::<O>(writer, object.resource(), conditions, Edit::Remove { force }).await
}

pub async fn delete_network(writer: Writer, network: NetworkPath, conditions: Conditions) -> Result<Change> {
    delete(writer, network, conditions, Force(false)).await
}

pub async fn drain(writer: Writer, host: HostPath, conditions: Conditions) -> Result<Change> {
    patch(writer, host, conditions, Patch(json!({"standing": "disabled"}))).await
}

pub async fn undrain(writer: Writer, host: HostPath, conditions: Conditions) -> Result<Change> {
    patch(writer, host, conditions, Patch(json!({"standing": "enabled"}))).await
}

/// An object's ETag. Read it before the object, so that it is never newer than the body.
pub async fn version(client: &mut Client, object: &impl Object, consistency: i32) -> Result<Option<String>> {
    Ok(export(client, consistency).await?.version(&object.resource()))
}

async fn export(client: &mut Client, consistency: i32) -> Result<Configuration, Failure> {
    let answer = client.call(v1::ExportConfigurationRequest { consistency, is_explicit: false }).await?;
    serde_json::from_str(&answer.json)
        .map_err(|error| Failure::local(Class::Internal, format!("reading the configuration: {error}")))
}

async fn change<O: Object>(
    mut writer: Writer,
    resource: Resource,
    conditions: Conditions,
    edit: Edit,
) -> Result<Change> {
    // Opening the session checks the caller's role, which takes precedence over preconditions.
    writer.request_id().await?;
    let goal = match &edit {
        Edit::Replace(body) => goals::of_entry(&resource, body, true),
        Edit::Merge(patch) => goals::of_entry(&resource, patch, false),
        Edit::Remove { .. } => goals::of_removal(&resource),
    };
    let mut answer = commit::<O>(&mut writer, &resource, &conditions, &edit).await?;
    let goals = goals::with_removals(vec![goal], &answer.changes);
    let is_created = answer.is_committed && answer.changes.iter().any(|it| it.action() == Action::Create);
    let choices = answer.choices.drain(..).map(Into::into).collect();
    let view = ConfigChangesView::new(answer, None);
    let change = Change {
        status: if is_created { StatusCode::CREATED } else { StatusCode::OK },
        location: is_created.then(|| location(&resource)),
        changed: view.changed,
        text: view.summary(),
        changes: view.changes,
        choices,
        warnings: view.warnings,
        ..Change::default()
    };
    Ok(if writer.is_dry_run { change } else { writer.finish(view.revision, goals, change).await })
}

async fn commit<O: Object>(
    writer: &mut Writer,
    resource: &Resource,
    conditions: &Conditions,
    edit: &Edit,
) -> Result<v1::AppliedConfiguration> {
    // A refused attempt may use up its request id, and only the caller can replace a given one.
    let mut attempts = if writer.given_id.is_some() { 1 } else { ATTEMPTS };
    loop {
        let current = export(&mut writer.client, v1::Consistency::Linearizable.into()).await?;
        let request = match prepare::<O>(&current, resource, conditions, edit) {
            Ok(request) => v1::ApplyConfigurationRequest { dry_run: writer.is_dry_run, ..request },
            Err(problem) => return earlier_answer(writer).await?.ok_or(problem),
        };
        if attempts == 0 {
            let detail = format!("another request changed {resource} at the same time; send a new request");
            return Err(Problem::new(StatusCode::CONFLICT, Reason::ConfigurationChanged.into_str(), detail));
        }
        match writer.send(|request_id| v1::ApplyConfigurationRequest { request_id, ..request }).await {
            Err(problem) if problem.is(Reason::ConfigurationChanged) => attempts -= 1,
            answer if matches!(edit, Edit::Remove { .. }) => return answer,
            // The body refers to something unknown. Status 404 would refer to the path.
            answer => return answer.map_err(|problem| as_conflict(problem, StatusCode::NOT_FOUND)),
        }
    }
}

fn prepare<O: Object>(
    current: &Configuration,
    resource: &Resource,
    conditions: &Conditions,
    edit: &Edit,
) -> Result<v1::ApplyConfigurationRequest> {
    let version = current.version(resource);
    if let Some(violation) = conditions.violation(version.as_deref()) {
        if version.is_none() && !matches!(edit, Edit::Replace(_)) {
            return Err(missing(resource));
        }
        let detail = format!("{resource} {violation}");
        return Err(Problem::new(StatusCode::PRECONDITION_FAILED, "precondition_failed", detail));
    }
    let mut request = match edit {
        Edit::Replace(body) => {
            resource::to_request::<O>(resource, with_rules(body.clone(), current.get(resource)))?
        }
        Edit::Merge(patch) => {
            let mut body = current.get(resource).ok_or_else(|| missing(resource))?;
            let fields = body.as_object().into_iter().flat_map(Map::keys).map(String::as_str);
            let mut removed = fields.filter(|field| patch.get(field) == Some(&Value::Null));
            if let Some(field) =
                removed.find(|it| *resource == Resource::Settings || WITHOUT_DEFAULT.contains(it))
            {
                return Err(Problem::invalid(field, "it has no default to return to; expected a value"));
            }
            let had_firewall = body.get("firewall").is_some();
            json_patch::merge(&mut body, patch);
            // A configuration without these fields would keep what the patch has removed.
            if had_firewall && body.get("firewall").is_none() {
                body["firewall"] = "none".into();
            } else if let Ok(mut firewall) = FirewallConfig::deserialize(&body["firewall"]) {
                firewall.make_explicit();
                body["firewall"] = json!(firewall);
            }
            resource::to_request::<O>(resource, body)?
        }
        Edit::Remove { force } => v1::ApplyConfigurationRequest {
            remove: vec![resource.to_string()],
            force: *force,
            ..Default::default()
        },
    };
    request.preconditions.insert(resource.to_string(), version.unwrap_or_default());
    Ok(request)
}

/// A client may send back what GET returned. That has the settings of a firewall, but only counts its rules.
fn with_rules(mut body: Value, current: Option<Value>) -> Value {
    let policy = current.and_then(|mut it| it.get_mut("firewall").map(Value::take));
    if let Some(mut policy) = policy.filter(|_| body["firewall"]["rules"].is_number()) {
        for setting in ["mode", "default", "fail"] {
            policy[setting] = body["firewall"][setting].take();
        }
        body["firewall"] = policy;
    }
    body
}

/// The result of a committed request with the caller's request id. Such a request must not fail because of
/// its own change when it is repeated. An empty request fetches the result, and changes nothing.
async fn earlier_answer(writer: &mut Writer) -> Result<Option<v1::AppliedConfiguration>> {
    if writer.given_id.is_none() {
        return Ok(None);
    }
    match writer.send(|request_id| v1::ApplyConfigurationRequest { request_id, ..Default::default() }).await {
        Err(problem) if problem.is(Reason::ConfigurationChanged) => Ok(None),
        answer => Ok(Some(answer?).filter(|answer| answer.is_committed)),
    }
}

fn location(resource: &Resource) -> String {
    format!("/v1/{}", resource.to_string().replacen('/', "s/", 1))
}

fn missing(resource: &Resource) -> Problem {
    Problem::not_found(format!("{resource} does not exist"))
}

fn as_conflict(problem: Problem, status: StatusCode) -> Problem {
    if problem.status() == status { problem.with_status(StatusCode::CONFLICT) } else { problem }
}
