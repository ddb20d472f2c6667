//! What the leader knows of each host, and the protocol by which it writes there.

mod duplicates;
mod holding;
mod lane;
mod lanes;
mod phase;
mod rows;
mod sentinels;

use asterism_model::HostId;

use crate::{
    base::tick::Tick,
    evidence::{TunnelEvidence, picture::Picture},
};

pub use self::{
    duplicates::Duplicates,
    holding::{layout, layouts},
    lane::{HostAccess, Lane, LaneStatus, Postponed, Waiting},
    lanes::{Lanes, Stale},
    phase::Phase,
    sentinels::find_suspects,
};

/// A picture that a host's lane has taken.
#[derive(Clone, Copy)]
pub struct Seen<'a> {
    pub host: HostId,
    /// The previous picture, also of an earlier session.
    pub before: Option<&'a Picture>,
    pub picture: &'a Picture,
    /// The tunnels whose state differs between the two.
    pub changed: &'a [[TunnelEvidence; 2]],
    pub is_new_session: bool,
    pub has_new_evidence: bool,
    pub now: Tick,
}
