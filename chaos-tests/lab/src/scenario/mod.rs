//! Runs scenario files in new laboratories and presents the results as a table.
//!
//! A file describes a laboratory, events and promises; [`parse`] defines the language. [`run`] executes it
//! once, with probes between all pairs of VMs and a broadcast from every VM every 50 ms. [`Results`] collects
//! the runs. `tests/scenarios.rs` runs each file once; `asterism-lab scenario` can repeat it.

mod ast;
mod broadcasters;
mod cursor;
mod outcome;
mod parse;
mod results;
mod roles;
mod run;
mod steer;
mod table;
mod tally;
mod testbed;

pub use ast::Scenario;
pub use broadcasters::Broadcasters;
pub use outcome::{LOOP_COPIES, Measured};
pub use parse::parse;
pub use results::Results;
pub use run::{RunOptions, run};
pub use table::table;
pub use tally::{Received, Tally};
