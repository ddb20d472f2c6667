//! Keeps leadership with a controller that reaches the hosts, and finds those that do not (ADR 47).
//!
//! Every controller has a [`Checker`], which works only on request. The leader's [`Scout`] makes the
//! requests. [`asterism_planner::reach`] decides.

mod checker;
mod scout;

use asterism_api::v1::{self, reach_target::Kind};
use asterism_model::{HostId, PoolId};
use asterism_planner::reach::Target;

pub use self::{checker::Checker, scout::Scout};

fn to_proto(target: Target) -> v1::ReachTarget {
    let kind = match target {
        Target::Host(host) => Kind::Host(host.0),
        Target::Xapi(pool) => Kind::Pool(pool.0),
        Target::TunnelSecret => Kind::TunnelSecret(true),
    };
    v1::ReachTarget { kind: Some(kind) }
}

/// `None` for a target of a newer version.
fn from_proto(target: v1::ReachTarget) -> Option<Target> {
    Some(match target.kind? {
        Kind::Host(host) => Target::Host(HostId(host)),
        Kind::Pool(pool) => Target::Xapi(PoolId(pool)),
        Kind::TunnelSecret(_) => Target::TunnelSecret,
    })
}
