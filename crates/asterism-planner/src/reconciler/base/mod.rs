//! What all parts share: the reconciler's input and output, and the replicated state.

mod affected;
mod context;
mod event;
mod losses;
mod outbox;
mod proposals;
mod wait;

pub use self::{
    context::{Context, Leadership, Superseded},
    event::{Action, ClaimOutcome, Event, ProposalOutcome},
    outbox::Outbox,
    proposals::{ReportKey, first_changes},
    wait::Wait,
};
