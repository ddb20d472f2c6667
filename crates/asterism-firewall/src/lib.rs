//! The decisions of a network's firewall, without I/O.
//!
//! [`compile`] turns a [`Policy`] and the ports of one host into flows. [`Policy::evaluate`] tells what these
//! flows do with a connection, and [`read`] what they have counted. [`Difference`] tells what a change opens
//! and closes.
//!
//! [`with_dhcp`] adds the flows of a subnet, which share the bridge with those of a firewall.
//! [`with_loop_guard`] comes before both.

mod accidents;
mod advice;
mod counters;
mod difference;
mod drops;
mod evaluate;
mod forgeries;
mod load;
mod meters;
mod mirror;
mod policy;
mod port_line;
mod table;

pub use accidents::{Accident, Accidents};
pub use advice::advice;
pub use counters::{Counters, Dropped, Refused, has_rules, is_learned, read};
pub use difference::{Difference, Machine, Passage};
pub use drops::{DropReason, outdated_drops};
pub use evaluate::{Attempt, End, Reason, Traffic, Verdict};
pub use forgeries::{Findings, Forgeries, Forgery};
pub use load::{ENTRY_LIFE, Load};
pub use meters::Meters;
pub use mirror::Mirror;
pub use policy::Policy;
pub use table::{
    Claims, GuestClaims, LEASE_RENEWAL, LOCAL_PORT, MAX_CONNECTIONS_PER_S, MAX_PORTS, MAX_REFUSALS,
    PIN_COOKIE, Ports, REFUSAL_S, claims, claims_cookie, compile, pause_records, waiting_lease, with_dhcp,
    with_loop_guard, zone,
};
