//! The model simulation: one seed gives a whole run, and the same seed the same run, byte for byte.
//!
//! The first phase injects faults while operators work, and checks safety at every step. The second repairs
//! all faults and checks convergence.

pub mod broken;
mod clocks;
pub mod consensus;
pub mod controller;
mod counting;
pub mod ethernet;
pub mod fabric;
pub mod faults;
pub mod firewalls;
mod heal;
mod inject;
pub mod leader_state;
mod learning;
mod links;
pub mod machine;
mod maintenance;
mod migration;
pub mod operator;
mod options;
mod paths;
mod pool_calls;
mod pools;
mod queue;
mod rng;
pub mod session;
mod sharing;
mod shrink;
mod sites;
mod switches;
mod time;
mod trace;
mod vlan_probes;
mod vlans;
mod vms;
pub mod world;

pub use broken::Breakage;
pub use faults::{Fault, FaultKind};
pub use options::{Options, Report, Tally, Violation};
pub use rng::Rng;
pub use shrink::shrink;
pub use time::Time;
pub use trace::Trace;

use std::panic::{AssertUnwindSafe, catch_unwind};

use world::{FIRST_PHASE, World};

/// The faults of a run, those that are left out included.
pub fn plan_of(seed: u64, options: &Options) -> Vec<Fault> {
    faults::plan(seed, &options.kinds(), Time(FIRST_PHASE.0 - 1_000_000))
}

/// Runs one seed. A panic of the code under test is a violation like any other.
pub fn run(seed: u64, options: &Options) -> Report {
    let mut plan = plan_of(seed, options);
    if let Some(only) = &options.only {
        plan = plan
            .into_iter()
            .enumerate()
            .filter(|(place, _)| only.contains(place))
            .map(|(_, fault)| fault)
            .collect();
    }
    let mut world = World::new(seed, options, plan.clone());
    let ended = catch_unwind(AssertUnwindSafe(|| world.run()));
    if let Err(panic) = ended {
        let what = panic
            .downcast_ref::<String>()
            .cloned()
            .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
            .unwrap_or_else(|| "the panic payload is not a string".to_owned());
        world.judge("panic", Err(what));
    }
    let healing = world.healing.as_ref();
    let healed_after_ms = healing
        .and_then(|healing| Some(healing.done_at?.since(healing.since).as_millis()))
        .and_then(|millis| u64::try_from(millis).ok());
    let digest = asterism_model::stored::digest(world.consensus.state());
    world.trace.note(world.now, format_args!("end {digest}"));
    Report {
        seed,
        digest: world.trace.digest(),
        events: world.events(),
        healed_after_ms,
        plan,
        violation: world.violation().cloned(),
        tally: world.tally,
        lines: world.trace.take_lines(),
    }
}
