//! The controllers: leadership, upgrades, secrets and backups.

use asterism_api::{ApiError, Client, Failure, v1};
use asterism_client::view::{member::LeaderView, secrets::RotatedView, upgrade::FinalizedView};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::{
    parameters::Consistency,
    problem::Result,
    request::Json,
    response::{Binary, One},
};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeaderTransfer {
    /// The new leader's node id. Default: the most up-to-date voter.
    to: Option<u64>,
}

pub async fn status<V: From<v1::ClusterStatus>>(mut client: Client) -> Result<One<V>> {
    Ok(One::new(client.call(v1::GetClusterStatusRequest::default()).await?))
}

pub async fn leader(mut client: Client) -> Result<One<LeaderView>> {
    let status = client.call(v1::GetClusterStatusRequest::default()).await?;
    let leader =
        LeaderView::of(&status).ok_or_else(|| Failure::from(ApiError::NotLeader { leader: None }))?;
    Ok(One::new(leader))
}

pub async fn transfer(mut client: Client, Json(body): Json<LeaderTransfer>) -> Result<One<LeaderView>> {
    let answer = client.call(v1::TransferLeadershipRequest { to: body.to }).await?;
    Ok(One::new(LeaderView { node: answer.leader, address: answer.address, term: None, epoch: None }))
}

pub async fn finalize(mut client: Client) -> Result<One<FinalizedView>> {
    Ok(One::new(client.call(v1::FinalizeUpgradeRequest {}).await?))
}

pub async fn rotate_secrets(mut client: Client) -> Result<One<RotatedView>> {
    Ok(One::new(RotatedView::rotate(&mut client, |_, _| ()).await?))
}

pub async fn snapshot(mut client: Client, Consistency(consistency): Consistency) -> Result<Binary> {
    Ok(Binary(client.call(v1::SaveBackupRequest { consistency }).await?.content))
}
