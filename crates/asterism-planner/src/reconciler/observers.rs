//! The parts that follow the hosts' pictures, and on which no other part depends.
//!
//! A new feature of this kind implements [`Observer`], keeps its own state, and gets a line in [`all`].

use asterism_model::{HostId, NetworkState};

use super::{
    context::Context,
    lanes::Lanes,
    mac_flush::{Gateways, MacFlusher},
    outbox::Outbox,
    overload::Overload,
};
use crate::{Picture, Tick};

pub(super) trait Observer: Send {
    /// The context has a new state.
    fn follow_state(&mut self, _context: &Context, _before: &NetworkState, _now: Tick) {}

    /// A host's lane has taken a new picture.
    fn observe(
        &mut self,
        context: &Context,
        lanes: &mut Lanes,
        host: HostId,
        before: Option<&Picture>,
        now: Tick,
    );

    /// Runs after each event, before hosts are compared.
    fn step(&mut self, context: &Context, lanes: &mut Lanes, outbox: &mut Outbox, now: Tick);

    /// When it needs a step without any event, and why.
    fn deadline(&self, lanes: &Lanes) -> Option<(Tick, &'static str)>;

    /// Whether it will soon change rows.
    fn has_pending_steps(&self, lanes: &Lanes) -> bool {
        self.deadline(lanes).is_some()
    }
}

/// Their order does not matter.
pub(super) fn all() -> Vec<Box<dyn Observer>> {
    vec![Box::new(MacFlusher), Box::<Gateways>::default(), Box::<Overload>::default()]
}
