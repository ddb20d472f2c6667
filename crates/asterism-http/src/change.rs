//! What all changes share: request ids, dry runs, waiting, and the response.

use asterism_api::{Class, Client, Reason, client::Unary, convert::request_id_to_proto, v1};
use asterism_client::{
    input::{RequestIdArg, Stage},
    output::document::Document,
    view::{config_changes::ResourceChangeView, plan::PlannedChoiceView},
    wait,
};
use asterism_model::RequestId;
use axum::{
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use schemars::JsonSchema;
use serde::Serialize;
use tokio::sync::watch;

use crate::{
    Backend,
    openapi::Operation,
    parameters::{DryRun, GivenRequestId, Wait, WaitTimeout, WaitUnreachable},
    problem::{Problem, Result},
    request::{Input, Request},
    response::{JSON, Output, json},
};

const KIND: &str = "Change";

/// The result of a change or a dry run.
#[derive(Default, Serialize, JsonSchema)]
pub struct Change {
    #[serde(skip)]
    pub status: StatusCode,
    /// The path of a new object.
    #[serde(skip)]
    pub location: Option<String>,
    /// Whether something changed, or would change in a dry run.
    pub changed: bool,
    /// Null for a dry run.
    pub revision: Option<u64>,
    /// The stage reached: `committed`, `programmed` or `verified`; null for a dry run.
    pub stage: Option<&'static str>,
    pub text: String,
    /// The difference in the configuration, with its effect on VMs.
    pub changes: Vec<ResourceChangeView>,
    /// For a dry run: the planner's first choices after the change.
    pub choices: Vec<PlannedChoiceView>,
    pub warnings: Vec<String>,
}

impl Output for Change {
    fn describe(operation: &mut Operation) {
        for status in [StatusCode::OK, StatusCode::CREATED, StatusCode::ACCEPTED] {
            operation.responses.push((status, JSON, |schemas| schemas.document::<Self>(KIND)));
        }
    }

    fn respond(self) -> Response {
        let location = self.location.as_deref().map(|path| [(header::LOCATION, path)]);
        (self.status, location, json(JSON, &Document::one(KIND, None, &self))).into_response()
    }
}

/// A client with the options of a change.
pub struct Writer {
    pub client: Client,
    pub is_dry_run: bool,
    pub given_id: Option<RequestId>,
    wait: wait::Wait,
    stopped: watch::Receiver<bool>,
}

impl Input for Writer {
    fn describe(operation: &mut Operation) {
        DryRun::describe(operation);
        Wait::describe(operation);
        WaitTimeout::describe(operation);
        WaitUnreachable::describe(operation);
        GivenRequestId::describe(operation);
    }

    fn extract(request: &Request) -> Result<Self> {
        let Backend { client, stopped, .. } = Backend::extract(request)?;
        Ok(Self {
            client,
            is_dry_run: DryRun::extract(request)?.0,
            given_id: GivenRequestId::extract(request)?.0.map(|id| id.0),
            wait: wait::Wait {
                stage: Wait::extract(request)?.0.unwrap_or(Stage::Programmed),
                timeout: WaitTimeout::extract(request)?.0,
                include_unreachable: WaitUnreachable::extract(request)?.0,
            },
            stopped,
        })
    }
}

impl Writer {
    /// The id for the next [`Self::send`]; `None` in a dry run.
    pub async fn request_id(&mut self) -> Result<Option<RequestId>> {
        Ok(match self.given_id {
            _ if self.is_dry_run => None,
            Some(id) => Some(id),
            None => Some(self.client.next_request_id().await?),
        })
    }

    /// Sends a change so that it takes effect once.
    pub async fn send<R: Unary>(
        &mut self,
        request: impl FnOnce(Option<v1::RequestId>) -> R,
    ) -> Result<R::Answer> {
        let Some(id) = self.request_id().await? else { return Ok(self.client.call(request(None)).await?) };
        self.client.call_as(id, request(Some(request_id_to_proto(id)))).await.map_err(|failure| {
            let is_unknown = failure.class == Class::OutcomeUnknown;
            let mut problem = Problem::from(failure);
            // Repeating a request of an expired session can't reveal its outcome.
            if problem.is(Reason::UnknownSession) {
                return problem.with_status(StatusCode::GONE);
            }
            problem.request_id = is_unknown.then(|| RequestIdArg(id).to_string());
            problem
        })
    }

    /// Waits for the requested stage. The change is committed, so a failure gives status 202 and a warning.
    pub async fn finish(mut self, revision: u64, goals: Vec<v1::Goal>, mut change: Change) -> Change {
        let reached = tokio::select! {
            biased;
            reached = self.wait.until(&mut self.client, revision, goals, |_| ()) => reached,
            _ = self.stopped.wait_for(|stopped| *stopped) => Err("this server is shutting down".to_owned()),
        };
        change.revision = Some(revision);
        change.stage = Some(reached.as_ref().map_or(Stage::Committed, |it| it.stage).into_str());
        match reached {
            Ok(reached) => {
                change.warnings.extend([reached.remarks, reached.unreachable].concat());
                change.text.extend(reached.interruption.map(|text| format!("; {text}")));
            }
            Err(why) => {
                change.status = StatusCode::ACCEPTED;
                change.warnings.push(why);
            }
        }
        change
    }
}
