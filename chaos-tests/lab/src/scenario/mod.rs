//! Scenarios: faults and planned moves, each with what Asterism promises for it. See `README.md` here.
//!
//! [`SCENARIOS`] lists them. [`run`] executes some of them once, and [`Results`] collects such runs for the
//! [`table`]. `tests/scenarios.rs` runs each scenario once; `asterism-lab scenario` can repeat it.

mod broadcasters;
mod cases;
mod measure;
mod outcome;
mod results;
mod run;
mod table;
mod tally;

pub use broadcasters::Broadcasters;
pub use cases::{SCENARIOS, Scenario};
pub use outcome::{LOOP_COPIES, Measured};
pub use results::Results;
pub use run::{RunOptions, run};
pub use table::table;
pub use tally::{Received, Tally};
