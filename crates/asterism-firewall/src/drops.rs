//! Why the firewall drops frames that are no refused attempts. Switches count these for each port.

use std::fmt;

use asterism_model::firewall::Policy;

use crate::Ports;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DropReason {
    CutOff = 1,
    ForeignMac,
    UndeclaredAddress,
    NotRouter,
    Fragments,
    Unreadable,
    OpenConnection,
    Loop,
    TooManyMacs,
    TooManyBroadcasts,
}

impl DropReason {
    /// All but the last, which meters count.
    pub(crate) const RECORDED: [Self; 9] = [
        Self::CutOff,
        Self::ForeignMac,
        Self::UndeclaredAddress,
        Self::NotRouter,
        Self::Fragments,
        Self::Unreadable,
        Self::OpenConnection,
        Self::Loop,
        Self::TooManyMacs,
    ];

    /// Its name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::CutOff => "cut_off",
            Self::ForeignMac => "foreign_mac",
            Self::UndeclaredAddress => "undeclared_address",
            Self::NotRouter => "not_router",
            Self::Fragments => "fragments",
            Self::Unreadable => "unreadable",
            Self::OpenConnection => "open_connection",
            Self::Loop => "loop",
            Self::TooManyMacs => "too_many_macs",
            Self::TooManyBroadcasts => "too_many_broadcasts",
        }
    }

    pub fn cookie(self) -> u64 {
        0xb0 + self as u64
    }

    pub(crate) fn is_forgery(self) -> bool {
        matches!(self, Self::ForeignMac | Self::UndeclaredAddress | Self::NotRouter)
    }
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::CutOff => "all frames of a port without a MAC address of its own",
            Self::ForeignMac => "frames from a MAC address that is not in the VM's `macs`",
            Self::UndeclaredAddress => "claims of an IP address that is not in the VM's `addresses`",
            Self::NotRouter => "advertisements, redirects or DHCP offers of a VM that is not in `routers`",
            Self::Fragments => "fragments whose ports the switch can't see",
            Self::Unreadable => "frames with two VLAN tags, or UDP that the host can't track",
            Self::OpenConnection => "packets of open connections that no rule allows",
            Self::Loop => "frames from the MAC address of another VM, as in a loop",
            Self::TooManyMacs => "frames from too many MAC addresses",
            Self::TooManyBroadcasts => "too many broadcasts and multicasts",
        })
    }
}

/// The cookies of the counts that a change may have cured. A count can't be evaluated again as an attempt
/// can, so the leader deletes it, and the next such frame starts a new one.
pub fn outdated_drops([old, new]: [&Policy; 2], [old_ports, new_ports]: [&Ports; 2]) -> Vec<u64> {
    let rights_differ =
        (&old.routers, &old.addresses, &old.macs) != (&new.routers, &new.addresses, &new.macs);
    let rules_differ = (old.default, &old.groups, &old.rules) != (new.default, &new.groups, &new.rules);
    let is_outdated = |reason: &DropReason| match reason {
        DropReason::CutOff => old_ports.vms != new_ports.vms,
        DropReason::ForeignMac | DropReason::UndeclaredAddress | DropReason::NotRouter => rights_differ,
        DropReason::Fragments | DropReason::OpenConnection => rights_differ || rules_differ,
        DropReason::Loop | DropReason::TooManyMacs => rights_differ || old.limits != new.limits,
        DropReason::Unreadable | DropReason::TooManyBroadcasts => false,
    };
    DropReason::RECORDED.into_iter().filter(is_outdated).map(DropReason::cookie).collect()
}
