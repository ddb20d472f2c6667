//! Keeps a network free of loops while its hosts are reprogrammed one by one, in any order.
//!
//! # Example
//!
//! Host `a` was the center of `b` and `c`, and can no longer be reached. `b` has replaced it. Then the role
//! moves on to `c`, whose target has a port to `a` and one to `b`.
//!
//! ```text
//!       a         a: a port to b, and one to c (as last seen)
//!      / :        b: a port to a, and one to c
//!     b---c       c: a port to b; it should get one to a
//! ```
//!
//! 1. The leader compares `c` with its target, and asks [`Ledger::withheld`] which tunnels must wait.
//! 2. `a` may still forward frames between `b` and `c`, and `b` between `a` and `c`. So a broadcast that `c`
//!    sent to `a` might return from `b`, and circle forever.
//! 3. `c` keeps its tunnel to `b`, which is in use. The new tunnel to `a` is *withheld*: the transaction for
//!    `c` has everything else.
//! 4. `b` becomes a leaf of `c`. When its switch has applied that, its port to `a` is gone from the ledger.
//! 5. No path leads from `a` back to `c` any more. The leader compares `c` again, and writes the tunnel.
//!
//! # The rule
//!
//! A tunnel carries frames only if both ends have its interface. A host forwards frames only between *ports*:
//! of a bond's members, one is in use. During a change, hosts have ports of different ages. An old center
//! that can't be reached still has all of its ports. A host whose answer is outstanding has the old or the
//! new ones. A host that this leader has not claimed yet may get anything from the previous leader. The
//! [`Ledger`] records everything that a host may have. A new tunnel is permitted only if no loop of
//! *possible* links goes through it. What a decision leaves on a host for a while, such as an old member of a
//! bond beside the new ones, is part of the decision.
//!
//! # Proof and special cases
//!
//! **Why this is sufficient.** Suppose that there is a loop of live links. It enters and leaves each of its
//! hosts through two different ports. Each of these hosts got its two tunnels into different ports by one
//! decision about that host. Consider the last of these decisions, over all hosts. It separated its two
//! tunnels in one atomic transaction, and the other hosts of the loop had their decisions already. At that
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
//! **Meshes.** A switch forwards nothing between its protected ports, so they count as one port. A host of a
//! mesh has no other, so it never waits and is in no loop. The probe tunnels of a conversion share this port
//! with the uplinks: a path that arrives over one continues downward.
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
use paths::ReturnPaths;

pub use NetworkLedger as Within;

/// For each network, the peers of some of a host's tunnels.
pub type Peers = BTreeMap<NetworkId, BTreeSet<HostId>>;

/// The ports of one host, in each of its networks.
pub type Layouts = BTreeMap<NetworkId, Layout>;

/// The ports that each host may have at this moment. An unknown host may have any.
#[derive(Debug, Default)]
pub struct Ledger {
    networks: BTreeMap<NetworkId, LayoutsByHost>,
    /// The known hosts, and the networks in which they have ports.
    known: BTreeMap<HostId, BTreeSet<NetworkId>>,
    /// The known hosts whose switch has not caught up with its database ([`Certainty::Rows`]).
    lagging: BTreeSet<HostId>,
    /// The layout that each host was last sent, until any host of the network shows something unexpected.
    permitted: BTreeMap<NetworkId, BTreeMap<HostId, Layout>>,
}

/// What the layouts of a claimed host cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certainty {
    /// The layouts cover only the host's database. Its switch has not caught up since the claim, and may use
    /// any earlier ports.
    Rows,
    /// The layouts also cover all ports that the host's switch may use.
    Switch,
}

/// What the hosts of one network may have.
type LayoutsByHost = BTreeMap<HostId, PossibleLayouts>;

/// The layouts of which a host has one, in one network. Most hosts have a single one, which is stored inline.
#[derive(Debug)]
enum PossibleLayouts {
    /// One layout, with one port.
    Leaf(Layout),
    /// One layout, with several ports.
    Center(Layout),
    /// Several layouts, while a change is in progress.
    Changing(Vec<Layout>),
}

impl PossibleLayouts {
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

/// The priority of a tunnel that a host should have, highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Want {
    /// An existing uplink in use. Without it, traffic would wait until the bond has found another path.
    Lead,
    /// An existing tunnel that works or may work: frames arrive over it, or its peer answers.
    Keep,
    /// An existing tunnel that works, and that the host does not forward through: an idle member of its bond,
    /// or a tunnel that only its switch may still have. A new root has such a tunnel to the old root's
    /// standby, and must keep the one to the old root instead.
    Idle,
    /// A new tunnel whose peer answers.
    Link,
    /// An existing tunnel without traffic whose peer does not answer. It is removed if it prevents a link.
    Spare,
    /// A new tunnel whose peer does not answer.
    Prepare,
}

/// The order in which a host's tunnels are granted. Of two that would close a loop the later one is withheld,
/// so the more important comes first. The peer's id breaks ties.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GrantOrder {
    want: Want,
    peer: HostId,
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
                self.networks.entry(*network).or_default().insert(host, PossibleLayouts::of(&layouts));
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
            let by_host = self.networks.entry(*network).or_default();
            let mut layouts: Vec<&Layout> =
                by_host.get(&host).into_iter().flat_map(PossibleLayouts::layouts).collect();
            if !layouts.contains(&layout) {
                layouts.push(layout);
                by_host.insert(host, PossibleLayouts::of(&layouts));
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
        if let Some(by_host) = self.networks.get_mut(&network) {
            by_host.remove(&host);
            if by_host.is_empty() {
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

    /// The part of the ledger about one network.
    pub fn within(&self, network: NetworkId) -> NetworkLedger<'_> {
        NetworkLedger { ledger: self, by_host: self.networks.get(&network) }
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

    /// The peers whose tunnels `host` should have but must not get yet. `wanted` is the host's target, and
    /// `wants` has the priority of each tunnel in it.
    ///
    /// Tunnels are granted by priority, each unless it might close a loop with one that was granted before.
    /// Tunnels to unknown hosts come last, when all others are linked at both ends, since such a host may be
    /// connected to any other.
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
        let hosts = self.within(network);
        // A port without its other end is no link. The other end is decided later, when this port is known.
        let mut live: Vec<GrantOrder> = wants
            .iter()
            .filter(|(peer, _)| hosts.may_have(**peer, host))
            .map(|(peer, want)| GrantOrder { want: *want, peer: *peer })
            .collect();
        let peers: BTreeSet<HostId> = live.iter().map(|tunnel| tunnel.peer).collect();
        let before = self.last_permitted(network, host).map_or(hosts.layouts(host), std::slice::from_ref);
        let change = LayoutChange { before, wanted };
        if !change.passes_on(&peers) {
            return BTreeSet::new();
        }
        // No loop goes through a host with one port, which excludes most peers at once.
        let passes_on = |peer: &HostId| hosts.holder(*peer).is_some_and(PossibleLayouts::passes_on);
        let existing: BTreeSet<HostId> =
            peers.iter().copied().filter(|peer| hosts.has(host, *peer) && passes_on(peer)).collect();
        let (may_be_in_loop, separates_more) =
            (change.passes_on(&existing), change.newly_separates_any(&peers));
        if !may_be_in_loop && !separates_more {
            return BTreeSet::new();
        }
        // Two searches: for a loop that might close, and for one that exists already among known hosts.
        let paths = ReturnPaths { network: hosts, host, wanted, live: &peers, crosses_unknown_hosts: true };
        let may_close_any = paths.may_return_by_another_port();
        let existing_loop = ReturnPaths { live: &existing, crosses_unknown_hosts: false, ..paths };
        let existing_loop = (may_close_any && may_be_in_loop && existing_loop.may_return_by_another_port())
            .then_some(existing_loop);
        let is_safe = || !may_close_any && peers.iter().all(|peer| self.is_known(*peer));
        if (existing_loop.is_none() && !separates_more) || is_safe() {
            return BTreeSet::new();
        }
        let are_linked = wants.iter().all(|(peer, want)| match want {
            Want::Lead | Want::Keep | Want::Idle | Want::Link => {
                !self.is_known(*peer) || hosts.may_have(*peer, host)
            }
            Want::Spare | Want::Prepare => true,
        });
        // An existing tunnel is removed only if this makes room for a working link.
        let makes_room = live.iter().any(|tunnel| tunnel.want == Want::Link);
        let (mut may_connect, mut connect_already) =
            (paths.connects(), existing_loop.as_ref().map(ReturnPaths::connects));
        let mut granted: Vec<HostId> = Vec::new();
        let mut withheld = BTreeSet::new();
        live.sort_unstable();
        for GrantOrder { want, peer } in live {
            let mut may_return_to_granted = |is_asked: &dyn Fn(HostId, HostId) -> bool| {
                may_close_any
                    && granted.iter().any(|other| is_asked(peer, *other) && may_connect(peer, *other))
            };
            let may_close_loop = may_return_to_granted(&|one, other| change.newly_separates(one, other));
            let is_in_existing_loop =
                connect_already.as_mut().filter(|_| existing.contains(&peer)).is_some_and(|connects| {
                    granted.iter().any(|other| wanted.separates(peer, *other) && connects(peer, *other))
                });
            let is_granted = !may_close_loop
                && !is_in_existing_loop
                && match want {
                    Want::Lead | Want::Keep | Want::Idle => true,
                    Want::Spare => {
                        !(makes_room && may_return_to_granted(&|one, other| wanted.separates(one, other)))
                    }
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

/// The part of the [`Ledger`] about one network.
#[derive(Clone, Copy)]
pub struct NetworkLedger<'a> {
    ledger: &'a Ledger,
    by_host: Option<&'a LayoutsByHost>,
}

impl<'a> NetworkLedger<'a> {
    fn holder(self, host: HostId) -> Option<&'a PossibleLayouts> {
        self.by_host?.get(&host)
    }

    /// What a known host may have.
    fn layouts(self, host: HostId) -> &'a [Layout] {
        self.holder(host).map_or(&[], PossibleLayouts::layouts)
    }

    /// Whether `host` has a tunnel to `peer` in a recorded layout, or is unknown.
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
        self.by_host.into_iter().flatten().map(|(host, _)| *host)
    }
}

/// The ports that a host has, and those that it should have.
struct LayoutChange<'a> {
    /// The layout of the last decision. Without one, all that the host may have.
    before: &'a [Layout],
    wanted: &'a Layout,
}

impl LayoutChange<'_> {
    /// Whether the host would forward frames between any of these tunnels: they are in more than one port.
    fn passes_on(&self, peers: &BTreeSet<HostId>) -> bool {
        let mut ports = peers.iter().filter_map(|peer| self.wanted.port_of(*peer));
        ports.next().is_some_and(|first| ports.any(|port| port != first))
    }

    /// Whether the change lets the host forward frames between two tunnels, where it may not have done so
    /// before.
    fn newly_separates(&self, one: HostId, other: HostId) -> bool {
        let are_apart = !self.before.is_empty() && self.before.iter().all(|it| it.separates(one, other));
        self.wanted.separates(one, other) && !are_apart
    }

    /// Whether the change newly separates any two of these tunnels: one is new beside another port, or a port
    /// is split.
    fn newly_separates_any(&self, peers: &BTreeSet<HostId>) -> bool {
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
