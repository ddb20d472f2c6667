//! Finds hosts whose bond does not send through their first uplink, and the way back.
//!
//! A bond leaves a member that fails, and never returns by itself. The leader steers it back
//! (`reconciler/bonds`), and `verify` names the detour until then.

use asterism_model::{BfdState, Host, HostId};

use crate::{evidence::View, layout::links::Fabric};

/// A host sends through `over` instead of `first`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Detour {
    pub over: HostId,
    pub first: HostId,
    pub way_back: WayBack,
}

/// Whether the leader can steer a bond back from its detour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WayBack {
    /// The bond can return to this host, the best uplink that works.
    To(HostId),
    /// The bond must stay: the uplink to this host can't be drained, since the host does not answer.
    Silent(HostId),
    /// No better uplink has a working path to the root.
    None,
}

/// The host's detour, if it is on one. `view` gives what a host that answers shows of the network.
pub(crate) fn detour<'a>(
    fabric: &Fabric<'_>,
    view: &impl Fn(HostId) -> Option<View<'a>>,
    host: &Host,
) -> Option<Detour> {
    let (uplinks, its) = (fabric.uplinks(host), view(host.id)?);
    let place = uplinks.iter().position(|uplink| its.sends_by(*uplink)).filter(|place| *place > 0)?;
    let works = |uplink: &HostId| {
        its.link(*uplink) == Some(BfdState::Up)
            && view(*uplink).is_some_and(|above| above.lives(host.id))
            && reaches_root(fabric, view, *uplink)
    };
    let silent = || uplinks.into_iter().find(|uplink| its.lives(*uplink) && view(*uplink).is_none());
    let way_back = match (uplinks[..place].iter().copied().find(works), silent()) {
        (_, Some(silent)) => WayBack::Silent(silent),
        (Some(best), None) => WayBack::To(best),
        (None, None) => WayBack::None,
    };
    Some(Detour { over: uplinks[place], first: uplinks[0], way_back })
}

/// Whether live tunnels lead up from a host to the root, or to a host that does not answer. Each uplink has a
/// lower rank, so this ends.
fn reaches_root<'a>(fabric: &Fabric<'_>, view: &impl Fn(HostId) -> Option<View<'a>>, host: HostId) -> bool {
    let Some((host, its)) = fabric.takes_part(host).zip(view(host)) else { return true };
    let uplinks = fabric.uplinks(host);
    uplinks.is_empty()
        || uplinks.into_iter().any(|above| its.lives(above) && reaches_root(fabric, view, above))
}
