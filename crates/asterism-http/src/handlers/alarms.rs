//! The open alarms, and their silences. An alarm's id has slashes, so it is sent in the body.

use asterism_api::{
    Client,
    v1::{self, preview_write_request::Change as Previewed},
};
use asterism_client::{input::Stage, time::duration, view::alarm::AlarmView};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::{
    change::Change,
    parameters::DryRun,
    problem::{Problem, Result},
    request::Json,
    response::List,
};

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SilenceRequest {
    id: String,
    /// How long, such as `2h`; at most `30d`.
    #[serde(rename = "for")]
    length: String,
    /// One line of at most 200 characters.
    reason: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnsilenceRequest {
    id: String,
}

pub async fn list(mut client: Client) -> Result<List<AlarmView>> {
    let answer = client.call(v1::ListAlarmsRequest {}).await?;
    Ok(List::at(answer.mark, answer.alarms))
}

pub async fn silence(client: Client, dry_run: DryRun, Json(body): Json<SilenceRequest>) -> Result<Change> {
    let SilenceRequest { id, length, reason } = body;
    let seconds = Some(duration(&length).map_err(|error| Problem::invalid("for", error))?.as_secs());
    let text = format!("alarm {id} is silenced for {length}");
    change(client, dry_run, v1::SilenceAlarmRequest { id, seconds, reason }, text).await
}

pub async fn unsilence(
    client: Client,
    dry_run: DryRun,
    Json(body): Json<UnsilenceRequest>,
) -> Result<Change> {
    let text = format!("alarm {} is not silenced", body.id);
    change(client, dry_run, v1::SilenceAlarmRequest { id: body.id, ..Default::default() }, text).await
}

async fn change(
    mut client: Client,
    DryRun(is_dry_run): DryRun,
    request: v1::SilenceAlarmRequest,
    text: String,
) -> Result<Change> {
    let change = Some(Previewed::SilenceAlarm(request.clone()));
    let changed = client.call(v1::PreviewWriteRequest { change, omits_version: true }).await?.is_change;
    let revision = if is_dry_run { None } else { Some(client.call(request).await?.revision) };
    let stage = revision.map(|_| Stage::Committed.into_str());
    Ok(Change { changed, revision, stage, text, ..Change::default() })
}
