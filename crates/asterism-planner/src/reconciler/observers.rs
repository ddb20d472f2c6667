//! How the parts of the reconciler learn what happens on hosts.
//!
//! A new feature implements [`Task`], keeps its own state, and gets a line in [`tasks`].

use asterism_model::{HostId, NetworkState};

use super::{
    Reconciler,
    base::{Context, Outbox},
    flush::{Gateways, MacFlusher},
    hosts::Lanes,
    overload::Overload,
};
use crate::{Picture, Tick};

/// A picture that a host's lane has taken.
#[derive(Clone, Copy)]
pub struct Seen<'a> {
    pub host: HostId,
    /// The previous picture, also of an earlier session.
    pub before: Option<&'a Picture>,
    /// Whether it is the first picture of a session.
    pub has_connected: bool,
    pub has_new_evidence: bool,
    pub now: Tick,
}

/// No observer can read another one, so their order does not matter.
pub trait Observer {
    fn observe(&mut self, context: &Context, lanes: &mut Lanes, seen: Seen<'_>);

    /// A host no longer answers.
    fn lose_host(&mut self, _context: &Context, _lanes: &mut Lanes, _host: HostId, _now: Tick) {}
}

/// An observer on which no other part depends.
pub trait Task: Observer + Send {
    /// The context has a new state.
    fn follow_state(&mut self, _context: &Context, _before: &NetworkState, _now: Tick) {}

    /// Runs after each event, before hosts are compared.
    fn step(&mut self, context: &Context, lanes: &mut Lanes, outbox: &mut Outbox, now: Tick);

    /// When it needs a step without any event, and why.
    fn deadline(&self, lanes: &Lanes) -> Option<(Tick, &'static str)>;

    /// Whether it will soon change rows.
    fn has_pending_steps(&self, lanes: &Lanes) -> bool {
        self.deadline(lanes).is_some()
    }
}

pub fn tasks() -> Vec<Box<dyn Task>> {
    vec![Box::new(MacFlusher), Box::<Gateways>::default(), Box::<Overload>::default()]
}

impl Reconciler {
    pub(super) fn notify(&mut self, call: impl Fn(&mut dyn Observer, &Context, &mut Lanes)) {
        let Self { context, lanes, withholding, steering, ipsec, pools, planning, outbox, tasks, .. } = self;
        let parts: [&mut dyn Observer; _] =
            [withholding, steering, planning, &mut ipsec.repairs, outbox, pools];
        for observer in parts.into_iter().chain(tasks.iter_mut().map(|task| &mut **task as _)) {
            call(observer, context, lanes);
        }
    }
}
