//! The invariants of the simulation, one per file. Each oracle keeps its own state and does not trust reports
//! from the code under test.

pub mod acknowledged;
mod confirmed;
pub mod convergence;
pub mod digests;
pub mod epochs;
pub mod exactly_once;
pub mod fences;
pub mod foreign;
mod gateways;
pub mod interfaces;
pub mod isolation;
pub mod loops;
pub mod orders;
pub mod rows;
pub mod sickness;
pub mod sites;
pub mod unicast;

/// The stateful oracles.
#[derive(Default)]
pub struct Oracles {
    pub acknowledged: acknowledged::Acknowledged,
    pub digests: digests::Digests,
    pub epochs: epochs::Epochs,
    pub exactly_once: exactly_once::ExactlyOnce,
    pub fences: fences::Fences,
    pub loops: Option<loops::Judged>,
    pub orders: orders::Orders,
    outdated: confirmed::Outdated,
    /// See [`sites`].
    pub are_pools_watched: bool,
    sickness: sickness::Sickness,
    pub unicast: unicast::Unicast,
}
