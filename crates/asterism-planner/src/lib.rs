//! Elections, plans, targets, diffs, and the reconciler that applies them, as pure functions and state
//! machines. Nothing here waits, connects or reads a clock; `asterismd` does the I/O.
//!
//! The folders follow the path of a decision. Each imports only from those before it in this table, and never
//! through this file. `tests/layers.rs` checks that.
//!
//! | folder | question | start at |
//! |---|---|---|
//! | `base` | what time is it, and how long does each wait last? | [`timing`] |
//! | `layout` | which tunnels does the replicated state ask for? | [`links`] |
//! | `evidence` | which hosts, tunnels and gateways work? | [`judge()`] |
//! | `choices` | who should be center or standby? | [`plan()`] |
//! | `rows` | what should each host's OVSDB and each pool's XAPI contain? | [`target()`], [`diff()`] |
//! | `reconciler` | when is each change proposed or written? | [`Reconciler`] |
//! | `diagnosis` | what is wrong, and which VMs suffer? | [`verify()`] |
//!
//! For example, the star-center `a` loses its power. Its peers report their tunnels to `a` as down, and
//! `evidence` declares `a` dead. `choices` makes the standby `b` the center. Once the log has that choice,
//! `rows` finds that the hosts lack tunnels to a new standby, and `reconciler` writes them. Until they are
//! up, `diagnosis` tells operators that the network would not survive another failure.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod base;
mod choices;
mod diagnosis;
pub mod evidence;
mod layout;
pub mod reconciler;
mod rows;
#[cfg(test)]
mod testing;

// Other crates name modules and the main items without their folders.
pub use base::{scope, tick, timing};
pub use choices::{elect, finding, plan, reach, succession, vni};
pub use diagnosis::{check, explain, harm, unseen, verify, vms, waits, whatif};
pub use evidence::{gateway, judge, outages, paths, picture};
pub use layout::{budget, links, loop_guard, participants};
pub use reconciler::urgency;
pub use rows::{adoption, carriers, diff, drift, pools, target};

pub use base::{
    tick::Tick,
    timing::{FlapDamping, HealthTimeouts, Settings},
};
pub use choices::{
    finding::Finding,
    plan::{Plan, plan, to_plan},
};
pub use diagnosis::{
    check::check,
    explain::{Explanation, explain},
    verify::{Verification, verify},
    whatif::{Delays, Forecast, Kill, whatif},
};
pub use evidence::{
    Evidence, HostEvidence, Path, SessionEvidence,
    judge::{Verdict, Verdicts, judge},
    picture::Picture,
};
pub use layout::budget::{BfdLoad, Budget};
pub use reconciler::{Action, Event, LaneStatus, Phase, Postponed, Reconciler};
pub use rows::{
    diff::{Conflict, Difference, diff},
    drift::{Drift, drift},
    target::{Targets, target},
};
