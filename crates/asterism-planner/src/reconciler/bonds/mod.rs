//! Why a bond moves, and how.
//!
//! A bond leaves a member whose BFD fails, takes any other, and stays there. It needs the leader for the
//! rest:
//!
//! | reason | decided by | [`BondOrder`]s |
//! |---|---|---|
//! | a center is moved or drained | [`crate::succession`], in the log | drain, as part of the target |
//! | the bond is new, and must start on its first uplink | [`steering`] | drain the others |
//! | a better uplink works again | [`steering`] | drain the others |
//! | a gateway's standby uses its patch, and its tunnel works again | [`steering`] | select the tunnel |
//! | the host has a new role, and its uplink will be removed | [`leaving`] | drain that uplink |
//! | the sentinel of its uplink has failed | [`leave_suspect`] | select the best other member |
//!
//! A reason only gives orders; [`orders`] makes rows of them. [`members`] keeps a bond working while it
//! changes.

mod leaving;
mod members;
mod orders;
mod steering;

use asterism_model::{HostTarget, PortRole, TargetBridge};

use self::{
    leaving::leave_unwanted,
    orders::{BondOrder, BondOrders},
    steering::Steering,
};
use crate::{
    base::tick::Tick,
    evidence::{Basis, Member, View, picture::Picture},
    layout::loop_guard::Peers,
    rows::diff::Difference,
};

pub use self::{leaving::keep_used_tunnels, members::keep_old_members};

#[derive(Default)]
pub struct Bonds {
    pub steering: Steering,
}

impl Bonds {
    /// What a host must do now for its own bonds and those below it. `leaving` is from [`keep_used_tunnels`].
    pub fn orders(&self, picture: &Picture, target: &HostTarget, leaving: &Peers) -> BondOrders {
        let mut orders = BondOrders::default();
        for (&network, bridge) in &target.bridges {
            let view = View { picture, network };
            orders.add(network, self.steering.orders(target.host, view, bridge));
            orders.add(network, leave_unwanted(bridge, leaving));
            orders.add(network, leave_suspect(view, bridge));
        }
        orders
    }

    /// Selects members in a host's next transaction.
    pub fn change_diff(
        &mut self,
        picture: &Picture,
        orders: &BondOrders,
        difference: &mut Difference,
        now: Tick,
    ) {
        for network in orders.select(picture, difference) {
            self.steering.selected(network, difference.diff.host, now);
        }
    }
}

/// Selects another member for a bond whose active tunnel has lost its sentinel. The switch does not know yet
/// that this tunnel has failed, since its own BFD is slow.
fn leave_suspect(view: View<'_>, bridge: &TargetBridge) -> Option<BondOrder> {
    let Member::Tunnel(active) = view.active()? else { return None };
    let assumption = view.picture.tunnels().assumptions().get(&(view.network, active))?;
    let Basis::FailedSentinel(_) = assumption.basis else { return None };
    let uplinks = bridge.ports.values().filter(|port| port.role == PortRole::Uplink);
    let mut uplinks = uplinks.flat_map(|port| &port.tunnels).map(|tunnel| tunnel.peer);
    let best = uplinks.find(|uplink| view.alternatives(active).any(|other| other == *uplink));
    Some(BondOrder::Select(best.map(Member::Tunnel).or(view.patch_port().and(Some(Member::Patch)))?))
}
