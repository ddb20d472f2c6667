//! Keeps a network free of loops while its hosts are reprogrammed one by one, in any order.
//!
//! A tunnel carries frames only if both ends have its interface. A host forwards frames only between *ports*:
//! of a bond's members, one is in use. During a change, hosts have ports of different ages. An old center
//! that can't be reached still has all of its ports. A host whose answer is outstanding has the old or the
//! new ones. A host that this leader has not claimed yet may get anything from the previous leader. The
//! [`Ledger`] records everything that a host may have. A new tunnel is permitted only if no loop of
//! *possible* links goes through it. What a decision leaves on a host for a while, such as an old member of a
//! bond beside the new ones, is part of the decision.
//!
//! **Why this is sufficient.** Suppose that there is a loop of live links. It enters and leaves each of its
//! hosts through two different ports. Each of these hosts got its two tunnels into different ports by one
//! decision about that host. Consider the last of these decisions. A decision is atomic on its host, and it
//! does not change two tunnels that are already in two ports, so this decision separated the two. At that
//! moment every other host of the loop might have forwarded frames as the loop does, and the ledger said so:
//! the tunnels were there, or in progress, or the host was unknown. So there was a path from one tunnel back
//! to the other, and one of the two was withheld. Decisions of a replaced leader are no exception. It can
//! write only to hosts that the new leader has not claimed, which count as having anything, and its earlier
//! decisions are older. (A host that is emptied loses its fence together with its ports. A leader claims a
//! host without a fence only after the log has confirmed that it still leads.)
//!
//! **Why this ends.** In a topology that follows from the choices, a path leads up from uplink to uplink
//! toward the root and then down, but never up again, since a host does not forward frames from one uplink to
//! another. Such a path never returns to a host, so nothing is withheld in a network at rest. No loop goes
//! through a host with one port, so leaves never wait. The last decision about a host stands, even if its
//! switch hangs, until a host shows something unexpected: all later decisions have allowed for its layout.
//!
//! **Meshes.** All protected ports of a host count as one port. A host of a mesh has no other, so it never
//! waits and is in no loop. Probes share this port with the uplinks: a path that arrives over one continues
//! downward.
//!
//! **A gateway's VLAN** needs no entry in the ledger, which could not cover restored databases. A host has a
//! patch only in its uplink port, and only together with [directed keys](asterism_model::DirectedKeys). A
//! frame from the VLAN leaves it through downlinks, and only uplinks accept their key. So the frame never
//! enters a host from below, and no host sends it back into a VLAN.
//!
//! **Loops that no decision made** are possible: a host's database was restored from a backup, or somebody
//! edited it. Such a loop exists when all of its hosts are known, and it goes through no other host. The next
//! of them that is compared opens it. Apart from this, no existing tunnel is removed because of a loop.
//!
//! **Assumption.** The ledger must be correct: a port counts as gone only when the host shows none, behind a
//! fence that excludes all writes in progress, and when its switch reports that it has applied this. A
//! switch that is behind its database when the host is claimed may use ports that this leader never saw. To
//! other hosts it counts as having anything until it has caught up ([`Certainty`]).

mod layout;
mod paths;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId};

pub use layout::Layout;

use crate::base::scope::Scope;
use paths::Paths;

/// Peers by network.
pub type Peers = BTreeMap<NetworkId, BTreeSet<HostId>>;

/// Layouts by network.
pub type Layouts = BTreeMap<NetworkId, Layout>;

/// What each host may have now. An unknown host may have anything.
#[derive(Debug, Default)]
pub struct Ledger {
    networks: BTreeMap<NetworkId, Holdings>,
    /// The known hosts, and the networks in which they have ports.
    known: BTreeMap<HostId, BTreeSet<NetworkId>>,
    /// Those of them with [`Certainty::Rows`].
    lagging: BTreeSet<HostId>,
    /// The layout that each host was last sent, until any host of the network shows something unexpected.
    permitted: BTreeMap<NetworkId, BTreeMap<HostId, Layout>>,
}

/// What the layouts of a claimed host cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certainty {
    /// Only its database. The switch has not caught up since the claim, and may use any earlier ports.
    Rows,
    /// Also all ports that its switch may use.
    Switch,
}

/// What the hosts of one network may have.
type Holdings = BTreeMap<HostId, Holder>;

/// A host has one of these layouts. Most have a single one, which is stored inline.
#[derive(Debug)]
enum Holder {
    /// With one port.
    Leaf(Layout),
    /// With several ports.
    Center(Layout),
    Changing(Vec<Layout>),
}

impl Holder {
    fn of(layouts: &[&Layout]) -> Self {
        match layouts {
            [only] if only.passes_on() => Self::Center(Layout::clone(only)),
            [only] => Self::Leaf(Layout::clone(only)),
            _ => Self::Changing(layouts.iter().copied().cloned().collect()),
        }
    }

    fn passes_on(&self) -> bool {
        match self {
            Self::Leaf(_) => false,
            Self::Center(_) => true,
            Self::Changing(layouts) => layouts.iter().any(Layout::passes_on),
        }
    }

    fn layouts(&self) -> &[Layout] {
        match self {
            Self::Leaf(layout) | Self::Center(layout) => std::slice::from_ref(layout),
            Self::Changing(layouts) => layouts,
        }
    }
}

/// The priority of a tunnel that a host should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Want {
    /// An existing uplink in use. Without it, traffic would wait until the bond has found another path.
    Lead,
    /// An existing tunnel that works or may work: frames arrive over it, or its peer answers.
    Keep,
    /// A new tunnel whose peer answers.
    Link,
    /// An existing tunnel without traffic whose peer does not answer. It is removed if it prevents a link.
    Spare,
    /// A new tunnel whose peer does not answer.
    Prepare,
}

impl Ledger {
    /// Replaces what is known about a host: in each network it has one of these layouts. Returns the networks
    /// for which this makes a difference.
    pub fn learn<'a>(
        &mut self,
        host: HostId,
        certainty: Certainty,
        held: impl IntoIterator<Item = &'a Layouts>,
    ) -> Scope {
        let held: Vec<&Layouts> = held.into_iter().collect();
        let mut networks: BTreeSet<NetworkId> =
            held.iter().flat_map(|layouts| layouts.keys()).copied().collect();
        let mut changed = BTreeSet::new();
        let mut layouts: Vec<&Layout> = Vec::with_capacity(held.len());
        networks.retain(|network| {
            layouts.clear();
            for layout in held.iter().filter_map(|layouts| layouts.get(network)) {
                if !layouts.contains(&layout) {
                    layouts.push(layout);
                }
            }
            if layouts.iter().all(|layout| layout.is_empty()) {
                return false;
            }
            let expected = self.within(*network).layouts(host);
            if !expected.iter().eq(layouts.iter().copied()) {
                if !layouts.iter().all(|layout| expected.contains(layout)) {
                    self.permitted.remove(network);
                }
                self.networks.entry(*network).or_default().insert(host, Holder::of(&layouts));
                changed.insert(*network);
            }
            true
        });
        let before = self.known.get(&host);
        let gone: Vec<NetworkId> =
            before.into_iter().flat_map(|before| before.difference(&networks)).copied().collect();
        for network in &gone {
            self.remove(*network, host);
        }
        changed.extend(gone);
        let before = self.known.insert(host, networks);
        let has_other_certainty = match certainty {
            Certainty::Rows => self.lagging.insert(host),
            Certainty::Switch => self.lagging.remove(&host),
        };
        // If the host might have had anything, everything may be different.
        if before.is_none() || has_other_certainty {
            self.permitted.clear();
            return Scope::All;
        }
        Scope::Networks(changed)
    }

    /// Adds permitted layouts that were sent to a known host.
    pub fn add(&mut self, host: HostId, sent: &Layouts) {
        let networks = self.known.entry(host).or_default();
        for (network, layout) in sent.iter().filter(|(_, layout)| !layout.is_empty()) {
            networks.insert(*network);
            if layout.passes_on() {
                self.permitted.entry(*network).or_default().insert(host, layout.clone());
            }
            let holdings = self.networks.entry(*network).or_default();
            let mut layouts: Vec<&Layout> =
                holdings.get(&host).into_iter().flat_map(Holder::layouts).collect();
            if !layouts.contains(&layout) {
                layouts.push(layout);
                holdings.insert(host, Holder::of(&layouts));
            }
        }
    }

    /// Records that the host may have anything. Returns the networks for which this makes a difference.
    pub fn forget(&mut self, host: HostId) -> Scope {
        let Some(networks) = self.known.remove(&host) else { return Scope::none() };
        self.lagging.remove(&host);
        for network in networks {
            self.remove(network, host);
        }
        Scope::All
    }

    fn remove(&mut self, network: NetworkId, host: HostId) {
        self.permitted.remove(&network);
        if let Some(holdings) = self.networks.get_mut(&network) {
            holdings.remove(&host);
            if holdings.is_empty() {
                self.networks.remove(&network);
            }
        }
    }

    /// Whether the ledger has all ports that the host's switch may use.
    pub fn is_known(&self, host: HostId) -> bool {
        self.known.contains_key(&host) && !self.lagging.contains(&host)
    }

    /// The hosts that have, or may have, a tunnel of the network.
    pub fn holders(&self, network: NetworkId) -> impl Iterator<Item = HostId> {
        self.within(network).holders()
    }

    pub fn within(&self, network: NetworkId) -> Within<'_> {
        Within { ledger: self, holdings: self.networks.get(&network) }
    }

    /// Whether the host has just the wanted layout, and got it by a decision. Only an unexpected change could
    /// have put it into a loop since, so nothing would be withheld.
    pub fn has_permitted(&self, network: NetworkId, host: HostId, wanted: &Layout) -> bool {
        self.last_permitted(network, host) == Some(wanted) && self.within(network).layouts(host).len() == 1
    }

    /// The layout of the last decision about the host, if it may still have it.
    fn last_permitted(&self, network: NetworkId, host: HostId) -> Option<&Layout> {
        let layout = self.permitted.get(&network)?.get(&host)?;
        self.within(network).layouts(host).contains(layout).then_some(layout)
    }

    /// Whether a loop might go through `host` if it had these tunnels.
    pub fn may_close_loop(&self, network: NetworkId, host: HostId, wanted: &Layout) -> bool {
        let wants = wanted.peers().map(|peer| (peer, Want::Keep)).collect();
        !self.withheld(network, host, wanted, &wants).is_empty()
    }

    /// The tunnels that `host` should have but must not get yet, by peer. `wanted` is by priority. Tunnels to
    /// unknown hosts come last, when all others are linked at both ends, since such a host may be connected
    /// to any other.
    pub fn withheld(
        &self,
        network: NetworkId,
        host: HostId,
        wanted: &Layout,
        wants: &BTreeMap<HostId, Want>,
    ) -> BTreeSet<HostId> {
        if !wanted.passes_on() {
            return BTreeSet::new();
        }
        let its = self.within(network);
        // A port without its other end is no link. The other end is decided later, when this port is known.
        let mut live: Vec<(Want, HostId)> = wants
            .iter()
            .filter(|(peer, _)| its.may_have(**peer, host))
            .map(|(peer, want)| (*want, *peer))
            .collect();
        let peers: BTreeSet<HostId> = live.iter().map(|(_, peer)| *peer).collect();
        let before = self.last_permitted(network, host).map_or(its.layouts(host), std::slice::from_ref);
        let decision = Decision { before, wanted };
        if !decision.passes_on(&peers) {
            return BTreeSet::new();
        }
        // No loop goes through a host with one port, which excludes most peers at once.
        let passes_on = |peer: &HostId| its.holder(*peer).is_some_and(Holder::passes_on);
        let there: BTreeSet<HostId> =
            peers.iter().copied().filter(|peer| its.has(host, *peer) && passes_on(peer)).collect();
        let (may_be_in_loop, sets_apart) = (decision.passes_on(&there), decision.sets_any_apart(&peers));
        if !may_be_in_loop && !sets_apart {
            return BTreeSet::new();
        }
        let paths = Paths { network: its, host, wanted, live: &peers, passes_unknown: true };
        let may_close_any = paths.come_back_elsewhere();
        let ring = Paths { live: &there, passes_unknown: false, ..paths };
        let ring = (may_close_any && may_be_in_loop && ring.come_back_elsewhere()).then_some(ring);
        let is_safe = || !may_close_any && peers.iter().all(|peer| self.is_known(*peer));
        if (ring.is_none() && !sets_apart) || is_safe() {
            return BTreeSet::new();
        }
        let are_linked = wants.iter().all(|(peer, want)| match want {
            Want::Lead | Want::Keep | Want::Link => !self.is_known(*peer) || its.may_have(*peer, host),
            Want::Spare | Want::Prepare => true,
        });
        // An existing tunnel is removed only if this makes room for a working link.
        let makes_room = live.iter().any(|(want, _)| *want == Want::Link);
        let (mut may_connect, mut connects) = (paths.connects(), ring.as_ref().map(Paths::connects));
        let mut granted: Vec<HostId> = Vec::new();
        let mut withheld = BTreeSet::new();
        live.sort_unstable();
        for (want, peer) in live {
            let mut closes = |is_asked: &dyn Fn(HostId, HostId) -> bool| {
                may_close_any
                    && granted.iter().any(|other| is_asked(peer, *other) && may_connect(peer, *other))
            };
            let may_close_loop = closes(&|one, other| decision.sets_apart(one, other));
            let closes_loop = connects.as_mut().filter(|_| there.contains(&peer)).is_some_and(|connects| {
                granted.iter().any(|other| wanted.separates(peer, *other) && connects(peer, *other))
            });
            let is_granted = !may_close_loop
                && !closes_loop
                && match want {
                    Want::Lead | Want::Keep => true,
                    Want::Spare => !(makes_room && closes(&|one, other| wanted.separates(one, other))),
                    Want::Link | Want::Prepare => are_linked || self.is_known(peer),
                };
            if is_granted {
                granted.push(peer);
            } else {
                withheld.insert(peer);
            }
        }
        withheld
    }
}

/// What the hosts of one network may have.
#[derive(Clone, Copy)]
pub struct Within<'a> {
    ledger: &'a Ledger,
    holdings: Option<&'a Holdings>,
}

impl<'a> Within<'a> {
    fn holder(self, host: HostId) -> Option<&'a Holder> {
        self.holdings?.get(&host)
    }

    /// What a known host may have.
    fn layouts(self, host: HostId) -> &'a [Layout] {
        self.holder(host).map_or(&[], Holder::layouts)
    }

    fn may_have(self, host: HostId, peer: HostId) -> bool {
        self.has(host, peer) || !self.ledger.is_known(host)
    }

    /// Whether one of the recorded layouts of a claimed host has the tunnel.
    pub fn has(self, host: HostId, peer: HostId) -> bool {
        self.layouts(host).iter().any(|layout| layout.contains(peer))
    }

    /// The layouts with which a host may forward frames. `None`: the host is unknown.
    fn forwarding(self, host: HostId) -> Option<&'a [Layout]> {
        match self.holder(host) {
            None => self.ledger.is_known(host).then_some(&[]),
            Some(_) if self.ledger.lagging.contains(&host) => None,
            Some(holder) => Some(if holder.passes_on() { holder.layouts() } else { &[] }),
        }
    }

    fn holders(self) -> impl Iterator<Item = HostId> {
        self.holdings.into_iter().flatten().map(|(host, _)| *host)
    }
}

/// What a host has, and what it should have.
struct Decision<'a> {
    /// The layout of the last decision. Without one, all that the host may have.
    before: &'a [Layout],
    wanted: &'a Layout,
}

impl Decision<'_> {
    /// Whether the host would forward frames between any of these tunnels: they are in more than one port.
    fn passes_on(&self, peers: &BTreeSet<HostId>) -> bool {
        let mut ports = peers.iter().filter_map(|peer| self.wanted.port_of(*peer));
        ports.next().is_some_and(|first| ports.any(|port| port != first))
    }

    /// Whether the host would forward frames between these tunnels, but does not do so now.
    fn sets_apart(&self, one: HostId, other: HostId) -> bool {
        let are_apart = !self.before.is_empty() && self.before.iter().all(|it| it.separates(one, other));
        self.wanted.separates(one, other) && !are_apart
    }

    /// Whether there are two such tunnels: one is new beside another port, or a port is split.
    fn sets_any_apart(&self, peers: &BTreeSet<HostId>) -> bool {
        let [before] = self.before else { return true };
        if before == self.wanted {
            return false;
        }
        let mut parts: BTreeMap<HostId, HostId> = BTreeMap::new();
        peers.iter().any(|peer| match (before.port_of(*peer), self.wanted.port_of(*peer)) {
            (None, _) | (_, None) => true,
            (Some(before), Some(wanted)) => *parts.entry(before).or_insert(wanted) != wanted,
        })
    }
}

#[cfg(test)]
mod tests;
