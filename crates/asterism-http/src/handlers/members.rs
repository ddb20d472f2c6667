//! The cluster's membership. Changes that risk the quorum can be forced only with `asterctl`.

use asterism_api::{
    Client,
    v1::{self, change_members_request::Change},
};
use asterism_client::view::member::{MemberChangeView, MemberView, members};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::{
    parameters::NodePath,
    problem::{Problem, Result},
    request::Json,
    response::{List, One},
};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Invitation {
    /// `HOST:PORT`
    address: String,
    /// The node stays a learner.
    #[serde(default)]
    as_learner: bool,
    /// The member that leaves when this node becomes a voter.
    replaces: Option<u64>,
}

pub async fn list(mut client: Client) -> Result<List<MemberView>> {
    Ok(List::at(None, members(client.call(v1::GetClusterStatusRequest::default()).await?)))
}

/// Returns a list entry instead of a document, because a member has its own field `kind`.
pub async fn get(mut client: Client, NodePath(node): NodePath) -> Result<Json<MemberView>> {
    let members = members(client.call(v1::GetClusterStatusRequest::default()).await?);
    let member = members.into_iter().find(|member| member.node == node);
    member.map(Json).ok_or_else(|| Problem::not_found(format!("controller {node} is not a member")))
}

pub async fn put(
    client: Client,
    NodePath(node): NodePath,
    Json(body): Json<Invitation>,
) -> Result<One<MemberChangeView>> {
    let new = v1::AddMember { node, address: body.address, as_learner: body.as_learner };
    let invitation = match body.replaces {
        Some(old) => Change::Replace(v1::ReplaceMember { node: old, by: Some(new) }),
        None => Change::Add(new),
    };
    change(client, invitation, format!("controller {node} is invited")).await
}

pub async fn delete(client: Client, NodePath(node): NodePath) -> Result<One<MemberChangeView>> {
    change(client, Change::Remove(node), format!("controller {node} removed")).await
}

pub async fn promote(client: Client, NodePath(node): NodePath) -> Result<One<MemberChangeView>> {
    change(client, Change::Promote(node), format!("controller {node} becomes a voter")).await
}

pub async fn demote(client: Client, NodePath(node): NodePath) -> Result<One<MemberChangeView>> {
    change(client, Change::Demote(node), format!("controller {node} is a learner")).await
}

pub async fn drain(client: Client, NodePath(node): NodePath) -> Result<One<MemberChangeView>> {
    change(client, Change::Drain(node), format!("controller {node} is drained")).await
}

pub async fn undrain(client: Client, NodePath(node): NodePath) -> Result<One<MemberChangeView>> {
    change(client, Change::Undrain(node), format!("controller {node} may lead")).await
}

async fn change(mut client: Client, change: Change, done: String) -> Result<One<MemberChangeView>> {
    let answer = client.call(v1::ChangeMembersRequest { change: Some(change), force: false }).await?;
    Ok(One::new(MemberChangeView { cluster: answer.cluster, done, warnings: answer.warnings }))
}
