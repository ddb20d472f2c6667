//! Tasks that clients create. See `asynchronous` for the tasks of calls.

use super::{Call, void};
use crate::{failure::Answer, simulator::rows::task_row, value::Value};

pub(super) fn perform(call: &Call<'_>, name: &str) -> Option<Answer> {
    Some(match name {
        "create" => Ok(Value::text(create(call, call.text(0), call.text(1)))),
        "destroy" => destroy(call),
        "cancel" => call.object("task", 0).and_then(|_| void()),
        _ => return None,
    })
}

pub(super) fn create(call: &Call<'_>, name: &str, description: &str) -> String {
    call.pool.write(|database| task_row(database, name, description, call.host, call.pool.clock.date()))
}

fn destroy(call: &Call<'_>) -> Answer {
    let task = call.object("task", 0)?;
    call.pool.write(|database| database.destroy("task", &task));
    void()
}
