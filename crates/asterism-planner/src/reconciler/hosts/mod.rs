//! What the leader knows of each host, and the protocol by which it writes there.

mod duplicates;
mod holding;
mod inheritance;
mod lane;
mod lanes;
mod phase;
mod recall;
mod rows;
mod sentinels;

pub use self::{
    duplicates::{find_duplicate, forget_duplicates, test_duplicate},
    holding::{layout, layouts},
    inheritance::await_inheritance,
    lane::{HostAccess, Lane, Postponed},
    lanes::{Lanes, Stale},
    phase::Phase,
    sentinels::mark,
};
