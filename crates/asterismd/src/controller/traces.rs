//! Operators' changes as OpenTelemetry traces: from the request through the log and the plan to the rows on
//! the hosts.
//!
//! Each change is a trace. Its root span starts with the request, and ends when the tunnels are up or the
//! measurement ends (`admin/receipts.rs`). The leader works on the state as a whole, so a plan or a
//! transaction is a span in the trace of each change that is committed and not yet on all hosts. There is no
//! global tracer; without configuration, a handle does nothing.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::SystemTime,
};

use anyhow::Context as _;
use asterism_model::{Caller, Name, NodeId};
use opentelemetry::{
    Context, KeyValue, Value,
    trace::{Span as _, SpanKind, Status, TraceContextExt as _, Tracer as _, TracerProvider as _},
};
use opentelemetry_otlp::{SpanExporter, WithExportConfig as _, WithTonicConfig as _};
use opentelemetry_sdk::{
    Resource,
    trace::{SdkTracer, SdkTracerProvider, Span},
};
use tracing::warn;

use crate::{
    base::clock,
    config::{EXPORT_DEADLINE, TraceConfig},
};

/// Only this many of the newest changes get spans for the leader's steps. Otherwise, after a burst of
/// changes, each step would create hundreds of spans.
const MAX_FOLLOWED: usize = 16;

/// A handle; clones send to the same collector.
#[derive(Clone, Default)]
pub struct Traces {
    sending: Option<Arc<Sending>>,
}

struct Sending {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
    /// The root spans of changes that are committed and not yet on all hosts, by revision.
    open: Mutex<BTreeMap<u64, Context>>,
}

impl Traces {
    /// Connects when there is something to send. Within a runtime.
    ///
    /// # Errors
    /// The exporter can't be set up.
    pub fn start(config: Option<&TraceConfig>, node: NodeId, cluster: &Name) -> anyhow::Result<Self> {
        let Some(config) = config else { return Ok(Self::default()) };
        let exporter = SpanExporter::builder()
            .with_tonic()
            .with_channel(config.collector.connect_lazy())
            .with_timeout(EXPORT_DEADLINE)
            .build()
            .context("traces")?;
        let resource = Resource::builder()
            .with_service_name("asterismd")
            .with_attributes([
                KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
                KeyValue::new("service.instance.id", node.0.to_string()),
                KeyValue::new("asterism.cluster", cluster.to_string()),
            ])
            .build();
        let provider =
            SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource).build();
        let tracer = provider.tracer("asterismd");
        Ok(Self { sending: Some(Arc::new(Sending { provider, tracer, open: Mutex::default() })) })
    }

    /// Starts the trace of an operator's change.
    pub fn change(&self, operation: &str, caller: &Caller) -> Trace {
        let root = self.sending.clone().map(|sending| {
            // Its name is the kind of the change: names are what traces are grouped by.
            let name = operation.split([' ', '(', '{']).next().unwrap_or_default().to_owned();
            let builder = sending.tracer.span_builder(name).with_kind(SpanKind::Server).with_attributes([
                KeyValue::new("asterism.operation", operation.to_owned()),
                KeyValue::new("asterism.caller", caller.to_string()),
            ]);
            let span = builder.start_with_context(&sending.tracer, &Context::new());
            (sending, Context::new().with_span(span))
        });
        Trace { root, revision: None }
    }

    /// Something that the leader does with the state of that revision, from now on.
    pub fn step(&self, name: impl FnOnce() -> String, revision: u64) -> Step {
        let begun = self.sending.clone().map(|sending| Begun {
            sending,
            name: name(),
            revision,
            since: clock::moment(),
            outcome: None,
        });
        Step { begun }
    }

    /// Sends the remaining spans. Blocks for a few seconds at most.
    pub fn stop(&self) {
        let Some(sending) = &self.sending else { return };
        if let Err(error) = sending.provider.shutdown_with_timeout(EXPORT_DEADLINE) {
            warn!(%error, "sending the last traces failed");
        }
    }
}

impl Sending {
    fn open(&self) -> MutexGuard<'_, BTreeMap<u64, Context>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The trace of one change; its root span ends when this is dropped.
pub struct Trace {
    root: Option<(Arc<Sending>, Context)>,
    /// Connects the leader's steps to this trace.
    revision: Option<u64>,
}

impl Trace {
    /// Starts a span for this change alone. It ends when the result is dropped.
    pub fn step(&self, name: &'static str) -> Option<Span> {
        self.root.as_ref().map(|(sending, root)| sending.tracer.start_with_context(name, root))
    }

    /// From now on, the leader's steps belong to this trace.
    pub fn committed(&mut self, index: u64, revision: u64) {
        let Some((sending, root)) = &self.root else { return };
        let number = |number: u64| Value::from(i64::try_from(number).unwrap_or(i64::MAX));
        root.span().set_attributes([
            KeyValue::new("asterism.index", number(index)),
            KeyValue::new("asterism.revision", number(revision)),
        ]);
        sending.open().insert(revision, root.clone());
        self.revision = Some(revision);
    }

    /// All hosts that answer have the change, so later steps of the leader do not belong to this trace.
    pub fn programmed(&mut self) {
        self.reached("programmed");
        self.leave();
    }

    /// A stage that the change got to.
    pub fn reached(&self, stage: &'static str) {
        if let Some((_, root)) = &self.root {
            root.span().add_event(stage, Vec::new());
        }
    }

    pub fn fail(&self, why: impl ToString) {
        if let Some((_, root)) = &self.root {
            root.span().set_status(Status::error(why.to_string()));
        }
    }

    fn leave(&mut self) {
        if let (Some((sending, root)), Some(revision)) = (&self.root, self.revision.take()) {
            // A change that changed nothing has the revision of the one before, and may have taken its place.
            let mut open = sending.open();
            let own = root.span().span_context().span_id();
            if open.get(&revision).is_some_and(|open| open.span().span_context().span_id() == own) {
                open.remove(&revision);
            }
        }
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        self.leave();
        if let Some((_, root)) = &self.root {
            root.span().end();
        }
    }
}

/// A step of the leader; it ends when it is dropped.
///
/// The step is added to traces only when it ends, because the leader may see a new state before the request's
/// handler learns of the commit.
pub struct Step {
    begun: Option<Begun>,
}

struct Begun {
    sending: Arc<Sending>,
    name: String,
    revision: u64,
    since: SystemTime,
    /// The name of the outcome, and whether it is a failure.
    outcome: Option<(String, bool)>,
}

impl Step {
    /// Records the outcome.
    pub fn outcome(&mut self, outcome: impl Into<String>, is_failure: bool) {
        if let Some(begun) = &mut self.begun {
            begun.outcome = Some((outcome.into(), is_failure));
        }
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        let Some(Begun { sending, name, revision, since, outcome }) = self.begun.take() else { return };
        let roots: Vec<Context> = sending
            .open()
            .range(..=revision)
            .rev()
            .take(MAX_FOLLOWED)
            .map(|(_, root)| root.clone())
            .collect();
        for root in roots {
            let builder = sending.tracer.span_builder(name.clone()).with_start_time(since);
            let mut span = builder.start_with_context(&sending.tracer, &root);
            if let Some((outcome, is_failure)) = &outcome {
                span.set_attribute(KeyValue::new("asterism.outcome", outcome.clone()));
                if *is_failure {
                    span.set_status(Status::error(outcome.clone()));
                }
            }
        }
    }
}
