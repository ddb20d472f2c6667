//! Elections, plans, targets, diffs, and the reconciler that applies them, as pure functions and state
//! machines. Nothing here waits, connects or reads a clock.
//!
//! [`plan`](plan::plan) turns the replicated state and the leader's [`Evidence`] into choices.
//! [`target`](target::target) and [`diff`](diff::diff) turn choices into the changes on one host.
//! [`Reconciler`] decides when to apply them: it takes events and returns actions. `asterismd` does the I/O.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod adoption;
pub mod budget;
pub mod carriers;
pub mod check;
mod detour;
pub mod diff;
pub mod drift;
pub mod elect;
pub mod evidence;
pub mod explain;
pub mod finding;
pub mod gateway;
pub mod harm;
pub mod judge;
pub mod links;
pub mod loop_guard;
pub mod outages;
pub mod participants;
pub mod paths;
pub mod picture;
pub mod plan;
pub mod pools;
pub mod reach;
pub mod reconciler;
pub mod scope;
pub mod succession;
pub mod target;
#[cfg(test)]
mod testing;
pub mod tick;
pub mod timing;
pub mod unseen;
pub mod urgency;
pub mod verify;
pub mod vms;
pub mod vni;
pub mod whatif;

pub use budget::{BfdLoad, Budget};
pub use check::check;
pub use diff::{Conflict, Difference, diff};
pub use drift::{Drift, drift};
pub use evidence::{Evidence, HostEvidence, Path, SessionEvidence};
pub use explain::{Explanation, explain};
pub use finding::Finding;
pub use judge::{Verdict, Verdicts, judge};
pub use picture::Picture;
pub use plan::{Plan, plan, to_plan};
pub use reconciler::{Action, Event, LaneStatus, Phase, Postponed, Reconciler};
pub use target::{Targets, target};
pub use tick::Tick;
pub use timing::{FlapDamping, HealthTimeouts, Settings};
pub use verify::{Verification, verify};
pub use whatif::{Delays, Forecast, Kill, whatif};
