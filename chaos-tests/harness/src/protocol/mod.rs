//! The protocol simulation: the real openraft and our stores of log, state and snapshots, in virtual time.
//!
//! The environment is simulated. The network delays, drops, reorders and duplicates messages, and has full
//! and one-way partitions. Disks are slow, fail and lose unsynced data. Machines lose power. The same seed
//! gives the same run, byte for byte. The first phase injects faults while clients write and read. The second
//! repairs everything; within `TIMEOUT` a write must be accepted and all replicas must be equal.
//!
//! Machines are also reverted to a backup, emptied, and copied, one at a time. Their peers refuse them by the
//! product's own rules, and its membership task readmits them. Half of the runs end in a `disaster`.
//!
//! In a third of the runs, the replicas move to distant sites, one of which is cut off. These runs also check
//! that `distance` alone causes no election, and that a silent leader is replaced in time.
//!
//! Not covered: gRPC and TLS between replicas, RocksDB (tested in `asterism-raft`), and `Replica`, which
//! depends on tokio. The error classification of `Replica::propose` and the choice of a successor in
//! `Replica::transfer_leadership` are modelled.

mod client;
mod cluster;
mod disaster;
mod disk;
mod distance;
mod faults;
mod network;
mod node;
mod options;
mod peer;
mod recorder;
mod runtime;
mod world;

pub use faults::{Fault, FaultKind};
pub use options::{Breakage, Options, Report, Violation};

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use openraft::AsyncRuntime as _;

use self::runtime::SimRuntime;
use crate::sim::Rng;

/// The types of a replica in virtual time.
type Types = asterism_raft::parts::Types<SimRuntime>;
/// openraft, with all of its types.
type Raft = openraft::Raft<Types, asterism_raft::parts::StateMachine>;

/// Duration of fault injection.
const FIRST_PHASE: Duration = Duration::from_secs(20);
/// Time limit for recovery after the last fault. Resending a lost snapshot takes several seconds.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The faults of a run.
pub fn plan_of(seed: u64, options: &Options) -> Vec<Fault> {
    let replicas = options.replicas_of(seed);
    let mut all = faults::of_sites(&mut Rng::of(seed, "sites"), replicas, FIRST_PHASE);
    all.extend(faults::plan(&mut Rng::of(seed, "faults"), replicas, FIRST_PHASE));
    all.sort_by_key(|fault| fault.at);
    let is_kept = |place: usize| options.only.as_ref().is_none_or(|only| only.contains(&place));
    all.into_iter().enumerate().filter(|(place, _)| is_kept(*place)).map(|(_, fault)| fault).collect()
}

/// Runs one seed. A panic of the code under test is a violation like any other.
pub fn run(seed: u64, options: &Options) -> Report {
    let plan = plan_of(seed, options);
    let recorder = std::sync::Arc::new(recorder::Recorder::new(options.is_traced));
    let ended = catch_unwind(AssertUnwindSafe(|| {
        let mut runtime = SimRuntime::with_seed(seed);
        runtime.block_on(world::execute(seed, options, &plan, &recorder));
    }));
    if let Err(panic) = ended {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        recorder.judge("panic", Err(text.unwrap_or_else(|| "the panic payload is not a string".to_owned())));
    }
    recorder.report(seed, plan)
}
