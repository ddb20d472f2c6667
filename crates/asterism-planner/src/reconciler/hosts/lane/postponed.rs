//! The changes that a lane has left out of its transactions, because they wait for other hosts.

use crate::{base::scope::Scope, layout::loop_guard::Peers};

/// Where a host differs from its target on purpose, because it waits for other hosts. Each field has the
/// peers concerned, by network.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Postponed {
    /// Tunnels that might close a loop.
    pub withheld: Peers,
    /// Tunnels that the host should no longer have, and keeps until they are not used any more.
    pub leaving: Peers,
    /// Tunnels that keep their addresses, or those of their BFD, until their other ends can change too.
    pub readdressing: Peers,
    /// Tunnels that the host drains, so that the bonds of these peers move to another uplink.
    pub steered: Peers,
}

impl Postponed {
    /// Takes the result of a comparison within `scope`.
    pub(super) fn update(&mut self, scope: &Scope, Self { withheld, leaving, readdressing, steered }: Self) {
        for (known, found) in [
            (&mut self.withheld, withheld),
            (&mut self.leaving, leaving),
            (&mut self.readdressing, readdressing),
            (&mut self.steered, steered),
        ] {
            known.retain(|network, _| !scope.contains(*network));
            known.extend(found);
        }
    }
}
