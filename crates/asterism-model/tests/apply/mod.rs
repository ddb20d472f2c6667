//! Tests the reply of `apply` to each command. The script language is in `asterism-testkit`.

mod access;
mod adoption;
mod audit;
mod config;
mod gateway;
mod history;
mod host;
mod host_update;
mod inventory;
mod level;
mod membership;
mod mesh;
mod moves;
mod network;
mod pool;
mod refusals;
mod session;
mod settings;
mod timeline;
mod topology;
mod undo;

use asterism_testkit::model;
use expect_test::Expect;

/// Runs a script on an empty state and compares the transcript.
fn check(script: &str, expected: Expect) {
    expected.assert_eq(&model::transcript(script));
}
