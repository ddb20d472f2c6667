//! The flows that keep unicast from a port whose VM still runs elsewhere. The guest would get these frames a
//! second time when it arrives.
//!
//! The switch ends the wait by itself, at the port's first frame. A VM may send none, and only a leader sees
//! that its old port has gone. So ports wait only while a leader renews a lease.

use std::time::Duration;

use asterism_openflow::{
    Action::{self, Set},
    Field, Flow, Learn, Spec,
};

use super::{MAX_PORTS, layout::*, packet::MULTICAST};

/// How often a leader adds [`waiting_lease`] while a port waits.
pub const LEASE_RENEWAL: Duration = Duration::from_secs(5);
/// It outlasts a change of leader.
const LEASE_S: u16 = 15;
pub(crate) const HAS_SENT_COOKIE: u64 = 0xa6;
/// A leader learns much sooner that the port has sent. The end frees the number for another port.
const HAS_SENT_S: u16 = 300;

/// Without this flow, waiting ports get unicast like others. It is no part of a table, since it expires.
pub fn waiting_lease() -> Flow {
    Flow::new(WAITING, GENERAL, vec![not(MULTICAST)], vec![Set(SCRATCH.is(0))]).expiring(LEASE_S)
}

/// Exempts the port of this frame from the lease.
pub(super) fn end_wait() -> Action {
    Action::Learn(Box::new(Learn {
        table: WAITING,
        priority: SPECIFIC,
        cookie: HAS_SENT_COOKIE,
        limit: 2 * MAX_PORTS as u32,
        lifetime_s: HAS_SENT_S,
        result: None,
        specs: vec![Spec::Equals { field: SCRATCH, from: Field::InPort }],
    }))
}
