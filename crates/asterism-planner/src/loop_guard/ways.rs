//! Which ways lead from a host back to itself, over links that are possible and hosts that may pass frames
//! on.
//!
//! A way may go through a host more than once, which a ring does not: that errs on the safe side.

use std::collections::BTreeSet;

use asterism_model::HostId;

use super::{Layout, Within};

/// The hosts of one network over which ways may lead, numbered: each is come to many times. Leaves are not
/// among them.
pub(super) struct Map {
    /// In order.
    hosts: Vec<HostId>,
    /// Of each, what it may have; `None` if that may be anything.
    holdings: Vec<Option<Vec<Ports>>>,
    /// The host around which the ways are.
    middle: usize,
}

/// Which of the hosts one layout has tunnels to, in order, and in which ports.
type Ports = Vec<(usize, HostId)>;

impl Map {
    /// `live` are peers of the host.
    pub fn around(its: Within<'_>, host: HostId, live: &BTreeSet<HostId>) -> Self {
        // Each host is named by all of its peers: first each once, and then the question whether it is known.
        let mut hosts: Vec<HostId> = live.iter().copied().collect();
        for (_, layouts) in its.holders() {
            hosts.extend(layouts.iter().flat_map(Layout::peers));
        }
        hosts.sort_unstable();
        hosts.dedup();
        hosts.retain(|peer| !its.ledger.is_known(*peer));
        let passes_on = |layouts: &[Layout]| layouts.iter().any(Layout::passes_on);
        hosts.extend(its.holders().filter(|(_, layouts)| passes_on(layouts)).map(|(host, _)| host));
        hosts.push(host);
        hosts.sort_unstable();
        hosts.dedup();
        let ports = |layout: &Layout| {
            let entries = layout.entries();
            entries.filter_map(|(peer, port)| Some((hosts.binary_search(&peer).ok()?, port))).collect()
        };
        let of = |other: &HostId| {
            let is_known = *other == host || its.ledger.is_known(*other);
            is_known.then(|| its.layouts(*other).iter().map(ports).collect())
        };
        let holdings = hosts.iter().map(of).collect();
        let middle = hosts.binary_search(&host).expect("it was put there");
        Self { hosts, holdings, middle }
    }

    fn place(&self, host: HostId) -> Option<usize> {
        self.hosts.binary_search(&host).ok()
    }

    fn may_have(&self, host: usize, peer: usize) -> bool {
        match &self.holdings[host] {
            Some(layouts) => layouts.iter().any(|ports| port_to(ports, peer).is_some()),
            None => true,
        }
    }
}

fn port_to(ports: &[(usize, HostId)], peer: usize) -> Option<HostId> {
    ports.binary_search_by_key(&peer, |(peer, _)| *peer).ok().map(|place| ports[place].1)
}

/// The ways around one host in one network.
pub(super) struct Ways<'a> {
    pub map: &'a Map,
    /// The peers that may have a tunnel to the host, which wants one to them.
    pub live: &'a BTreeSet<HostId>,
    /// Whether hosts of which nothing is known may pass frames on.
    pub passes_unknown: bool,
}

impl Ways<'_> {
    /// The peers over which a way comes back that has left to `peer`.
    pub fn back_from(&self, peer: HostId) -> BTreeSet<HostId> {
        let mut back = BTreeSet::new();
        self.walk([(peer, peer)], |from, _| {
            back.insert(from);
        });
        back
    }

    /// Whether a way that has left to one of the live peers may come back over another port of `wanted`.
    pub fn come_back_elsewhere(&self, wanted: &Layout) -> bool {
        let mut found = false;
        let sources = self.live.iter().filter_map(|peer| Some((*peer, wanted.port_of(*peer)?)));
        self.walk(sources, |from, label| {
            let port = wanted.port_of(from).filter(|_| self.live.contains(&from));
            found |= port.is_some_and(|port| port != label);
        });
        found
    }

    /// Walks from the host to each source, as far as any way leads, and tells each return with the label of a
    /// source that it came from. Of many labels two are told: whoever looks for another one than his own
    /// finds it.
    fn walk(
        &self,
        sources: impl IntoIterator<Item = (HostId, HostId)>,
        mut on_return: impl FnMut(HostId, HostId),
    ) {
        let map = self.map;
        let mut arcs = Arcs { labels: vec![Vec::new(); map.hosts.len()], open: Vec::new() };
        for (peer, label) in sources {
            if let Some(peer) = map.place(peer) {
                arcs.add(map.middle, peer, label);
            }
        }
        let mut passed: Vec<Vec<Vec<Passage>>> = map.hosts.iter().map(|_| Vec::new()).collect();
        let mut unknown: BTreeSet<HostId> = BTreeSet::new();
        while let Some((from, to, label)) = arcs.open.pop() {
            if to == map.middle {
                on_return(map.hosts[from], label);
                continue;
            }
            let Some(layouts) = &map.holdings[to] else {
                // All hosts of which nothing is known are one: any two may be linked, and each to whoever has
                // a tunnel to it.
                if self.passes_unknown && unknown.len() < 2 && unknown.insert(label) {
                    self.leave_unknown(label, &mut arcs);
                }
                continue;
            };
            passed[to].resize_with(layouts.len(), Vec::new);
            for (ports, passages) in layouts.iter().zip(&mut passed[to]) {
                let Some(entry) = port_to(ports, from) else { continue };
                Passage::pass(passages, label, entry, ports, |exit| {
                    // The host's own end is what is asked about.
                    if exit == map.middle || map.may_have(exit, to) {
                        arcs.add(to, exit, label);
                    }
                });
            }
        }
    }

    fn leave_unknown(&self, label: HostId, arcs: &mut Arcs) {
        let map = self.map;
        let is_unknown = |peer: &usize| map.holdings[*peer].is_none();
        for peer in self.live.iter().filter_map(|peer| map.place(*peer)).filter(is_unknown) {
            arcs.add(peer, map.middle, label);
        }
        for (host, layouts) in map.holdings.iter().enumerate().filter(|(host, _)| *host != map.middle) {
            let peers = layouts.iter().flatten().flatten().map(|(peer, _)| *peer);
            for peer in peers.filter(is_unknown) {
                arcs.add(peer, host, label);
            }
        }
    }
}

/// Steps from one host to another, with the labels that came that way: two of them at most.
struct Arcs {
    /// By the host that is left: which one is come to, and the labels.
    labels: Vec<Vec<(usize, [Option<HostId>; 2])>>,
    open: Vec<(usize, usize, HostId)>,
}

impl Arcs {
    fn add(&mut self, from: usize, to: usize, label: HostId) {
        let steps = &mut self.labels[from];
        let known = match steps.iter().position(|(known, _)| *known == to) {
            Some(place) => &mut steps[place].1,
            None => {
                steps.push((to, [None; 2]));
                &mut steps.last_mut().expect("it was just put there").1
            }
        };
        let free = known.iter_mut().take_while(|known| **known != Some(label)).find(|known| known.is_none());
        if let Some(free) = free {
            *free = Some(label);
            self.open.push((from, to, label));
        }
    }
}

/// A label that has come into a host, by one port only as yet, or by several.
struct Passage {
    label: HostId,
    /// The port that it has not gone out by: the one that it came in by.
    left_out: Option<HostId>,
}

impl Passage {
    /// Tells the peers to which a label goes on that comes in by a port, those left out to which it has gone
    /// before; and those to which two others have.
    fn pass(
        passages: &mut Vec<Self>,
        label: HostId,
        entry: HostId,
        ports: &[(usize, HostId)],
        mut on_exit: impl FnMut(usize),
    ) {
        let mut leave_by = |is_meant: &dyn Fn(HostId) -> bool| {
            ports.iter().filter(|(_, port)| is_meant(*port)).for_each(|(peer, _)| on_exit(*peer));
        };
        if let Some(known) = passages.iter_mut().find(|passage| passage.label == label) {
            if let Some(left_out) = known.left_out.filter(|port| *port != entry) {
                known.left_out = None;
                leave_by(&|port| port == left_out);
            }
        } else if passages.len() < 2 {
            passages.push(Self { label, left_out: Some(entry) });
            leave_by(&|port| port != entry);
        } else {
            // A third goes only where fewer than two have gone.
            let ports: BTreeSet<HostId> = passages.iter().filter_map(|passage| passage.left_out).collect();
            ports.into_iter().filter(|port| *port != entry).for_each(|left| leave_by(&|port| port == left));
        }
    }
}
