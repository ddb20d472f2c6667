//! Asynchronous calls: `Async.PIF.plug` returns a task at once and runs in a new thread.

use std::{sync::Arc, thread};

use super::{Call, generic, task};
use crate::{
    datamodel::{Method, Verb},
    failure::Answer,
    pool::Pool,
    value::Value,
    wire,
};

/// Whether a method can run as a task. Class-specific methods can, except those of sessions, events and
/// tasks.
pub(super) fn has_task(method: &Method) -> bool {
    matches!(method.verb, Verb::Call(_))
        && !["session", "event", "task"].contains(&method.class.name.as_str())
}

/// Starts a task, and returns its reference.
pub(super) fn start(call: &Call<'_>, name: &str, method: &Method) -> Value {
    let task = task::create(call, name, "");
    let (pool, host, session) = (Arc::clone(call.pool), call.host.to_owned(), call.session.clone());
    let (arguments, method, reference) = (call.arguments.clone(), method.clone(), task.clone());
    let work = move || {
        let call = Call { pool: &pool, host: &host, session, arguments };
        let answer = generic::perform(&call, method.class, &method.verb);
        finish(&pool, &reference, answer);
    };
    if let Err(error) = thread::Builder::new().name("xapi-task".to_owned()).spawn(work) {
        tracing::warn!(%error, "no thread for a task");
    }
    Value::text(task)
}

fn finish(pool: &Pool, task: &str, answer: Answer) {
    let finished = pool.clock.date();
    pool.write(|database| {
        let mut set = |field: &str, value: Value| database.set("task", task, field, value);
        set("progress", Value::Float(1.0));
        set("finished", Value::Date(finished));
        match answer {
            Ok(value) => {
                set("result", Value::text(wire::to_xml(&value)));
                set("status", Value::text("success"));
            }
            Err(failure) => {
                let info = std::iter::once(failure.code).chain(failure.parameters);
                set("error_info", Value::texts(info));
                set("backtrace", Value::text("(((process xapi)(filename simulator)(line 1)))"));
                set("status", Value::text("failure"));
            }
        }
    });
}
