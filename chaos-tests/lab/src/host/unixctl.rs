//! Calls an Open vSwitch daemon on its socket, like `ovs-appctl` and `ovsdb-client` but without a process.
//!
//! The protocol is JSON-RPC 1.0 over a Unix socket (`ovs-appctl(8)`, `lib/unixctl.c` of Open vSwitch).

use std::{
    io::{BufReader, Write},
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

use serde_json::{Deserializer, Value, json};

use crate::error::{LabError, Result};

/// A daemon that takes longer is frozen or overloaded.
const DEADLINE: Duration = Duration::from_secs(20);

/// Like [`call`], for the commands of `ovs-appctl`, which take and return text.
pub(super) fn ask(socket: &Path, commands: &[(&str, Vec<String>)]) -> Result<Vec<String>> {
    Ok(call(socket, commands)?.iter().map(|answer| answer.as_str().unwrap_or_default().to_owned()).collect())
}

/// Sends several requests over one connection and returns their results.
///
/// # Errors
/// When the daemon cannot be reached, does not answer within 20 s, or refuses a request.
pub(crate) fn call(socket: &Path, commands: &[(&str, impl serde::Serialize)]) -> Result<Vec<Value>> {
    let doing = || format!("asking {}", socket.display());
    let mut stream = UnixStream::connect(socket).map_err(|source| LabError::io(doing(), source))?;
    stream.set_read_timeout(Some(DEADLINE)).map_err(|source| LabError::io(doing(), source))?;
    let reader = stream.try_clone().map_err(|source| LabError::io(doing(), source))?;
    let mut replies = Deserializer::from_reader(BufReader::new(reader)).into_iter::<Value>();
    let mut answers = Vec::new();
    for (id, (method, params)) in commands.iter().enumerate() {
        let request = json!({"method": method, "params": params, "id": id}).to_string();
        stream.write_all(request.as_bytes()).map_err(|source| LabError::io(doing(), source))?;
        let unreadable =
            |problem: String| LabError::Unreadable { what: format!("{} {method}", doing()), problem };
        let mut reply = match replies.next() {
            Some(Ok(reply)) => reply,
            Some(Err(error)) => return Err(unreadable(error.to_string())),
            None => return Err(unreadable("connection closed".into())),
        };
        if !reply["error"].is_null() {
            return Err(unreadable(reply["error"].to_string()));
        }
        answers.push(reply["result"].take());
    }
    Ok(answers)
}
