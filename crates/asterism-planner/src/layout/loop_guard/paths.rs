//! Finds the paths from a host back to itself, over possible links and through hosts that may forward frames.
//!
//! A path may go through a host more than once, which a loop does not. This errs on the safe side.
//!
//! A loop can be followed in either direction, so no search starts at the host's bond. The bond leads toward
//! the root, and from there to the whole network.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::HostId;

use super::{Layout, NetworkLedger};

/// A search for the paths that leave one host and return to it, in one network.
pub(super) struct ReturnPaths<'a> {
    pub network: NetworkLedger<'a>,
    pub host: HostId,
    /// The ports that the host should have.
    pub wanted: &'a Layout,
    /// The peers that may have a tunnel to the host, which wants one to them.
    pub live: &'a BTreeSet<HostId>,
    /// Whether unknown hosts may forward frames.
    pub crosses_unknown_hosts: bool,
}

/// One step of a path, from a host to the next.
#[derive(Clone, Copy)]
struct Hop {
    from: HostId,
    to: HostId,
    /// Where the path has left the searching host: the port or the peer.
    label: HostId,
}

impl ReturnPaths<'_> {
    /// Whether a path that has left to a live peer may return over another port.
    pub fn may_return_by_another_port(&self) -> bool {
        let (wanted, bond) = (self.wanted, self.wanted.bond());
        let sources = self.live.iter().filter_map(|peer| Some((*peer, wanted.port_of(*peer)?)));
        self.returns(sources.filter(|(_, port)| Some(*port) != bond)).any(|hop| {
            self.live.contains(&hop.from) && wanted.port_of(hop.from).is_some_and(|port| port != hop.label)
        })
    }

    /// Returns a test for two peers in different ports: whether a path leaves to one and returns from the
    /// other.
    pub fn connects(&self) -> impl FnMut(HostId, HostId) -> bool {
        let bond = self.wanted.bond();
        let mut returns: BTreeMap<HostId, BTreeSet<HostId>> = BTreeMap::new();
        move |one, other| {
            let (start, end) = if self.wanted.port_of(one) == bond { (other, one) } else { (one, other) };
            let walk = || self.returns([(start, start)]).map(|hop| hop.from).collect();
            returns.entry(start).or_insert_with(walk).contains(&end)
        }
    }

    /// Follows all paths from the host to these peers, each with its label, and returns their last hops. Of
    /// many labels on one hop two are enough: one of them differs from any given label.
    fn returns(&self, sources: impl IntoIterator<Item = (HostId, HostId)>) -> impl Iterator<Item = Hop> {
        let Self { network, host, .. } = *self;
        let mut open: Vec<Hop> =
            sources.into_iter().map(|(to, label)| Hop { from: host, to, label }).collect();
        let mut unknown = TwoLabels::default();
        let mut passages: BTreeMap<(HostId, usize), Passages> = BTreeMap::new();
        std::iter::from_fn(move || {
            while let Some(hop @ Hop { from, to, label }) = open.pop() {
                if to == host {
                    return Some(hop);
                }
                let Some(layouts) = network.forwarding(to) else {
                    if self.crosses_unknown_hosts && unknown.insert(label) {
                        open.extend(self.leave_unknown(label));
                    }
                    continue;
                };
                for (place, layout) in layouts.iter().enumerate() {
                    let Some(entry) = layout.port_of(from) else { continue };
                    let on_exit = |exit| open.push(Hop { from: to, to: exit, label });
                    passages.entry((to, place)).or_default().pass(label, entry, layout, on_exit);
                }
            }
            None
        })
    }

    /// The hops by which a path may continue from an unknown host. All unknown hosts count as one: any two
    /// may be linked, and each to every host with a tunnel to it.
    fn leave_unknown(&self, label: HostId) -> impl Iterator<Item = Hop> {
        let own = self.live.iter().map(|peer| (*peer, self.host));
        let others = self.network.holders().filter(|holder| *holder != self.host).flat_map(|holder| {
            let layouts = self.network.forwarding(holder).unwrap_or_default();
            layouts.iter().flat_map(Layout::peers).map(move |peer| (peer, holder))
        });
        own.chain(others)
            .filter(|(peer, _)| *peer != self.host && !self.network.ledger.is_known(*peer))
            .map(move |(from, to)| Hop { from, to, label })
    }
}

/// A set of at most two labels.
#[derive(Default)]
struct TwoLabels([Option<HostId>; 2]);

impl TwoLabels {
    /// Whether the label is new and there was room for it.
    fn insert(&mut self, label: HostId) -> bool {
        let place = self.0.iter_mut().find(|known| known.is_none_or(|known| known == label));
        place.is_some_and(|place| place.replace(label).is_none())
    }
}

/// The first two labels that entered one layout of a host.
#[derive(Default)]
struct Passages([Option<Passage>; 2]);

/// How the paths with one label have crossed one layout of a host.
struct Passage {
    label: HostId,
    /// The port by which the label has not left yet, since it has entered only there.
    left_out: Option<HostId>,
    /// Further labels that have left by the port `left_out`.
    others: TwoLabels,
}

impl Passages {
    /// Reports the peers to which a label continues after it has entered by a port, except those that it, or
    /// two other labels, have reached before.
    fn pass(&mut self, label: HostId, entry: HostId, layout: &Layout, mut on_exit: impl FnMut(HostId)) {
        let mut leave_by = |is_meant: &dyn Fn(HostId) -> bool| {
            let exits = layout.entries().filter(|(_, port)| *port != entry && is_meant(*port));
            exits.for_each(|(peer, _)| on_exit(peer));
        };
        match self.0.iter_mut().find(|known| known.as_ref().is_none_or(|known| known.label == label)) {
            Some(Some(known)) => {
                if let Some(left_out) = known.left_out.take_if(|port| *port != entry) {
                    leave_by(&|port| port == left_out);
                }
            }
            Some(free) => {
                *free = Some(Passage { label, left_out: Some(entry), others: TwoLabels::default() });
                leave_by(&|_| true);
            }
            None => {
                for known in self.0.iter_mut().flatten() {
                    if known.left_out.is_some_and(|port| port != entry) && known.others.insert(label) {
                        leave_by(&|port| Some(port) == known.left_out);
                    }
                }
            }
        }
    }
}
