//! The fault plan. It is generated before the run, so that a failing run can be repeated with fewer faults.

use std::{fmt, str::FromStr, time::Duration};

use super::{Rng, Time, paths};
use crate::oracle::sites::FAULTS_FROM;

/// One fault of a plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    pub at: Time,
    /// Time until the repair; zero for instant faults.
    pub lasts: Duration,
    pub kind: FaultKind,
    /// Index of the target, modulo the number of candidates. For controllers, an even `other` selects the
    /// leader.
    pub place: usize,
    pub other: usize,
}

impl Fault {
    /// By how much a clock jumps, in milliseconds: a minute to four weeks, in either direction.
    pub fn clock_jump(&self) -> i64 {
        const MINUTE: i64 = 60_000;
        const HOUR: i64 = 60 * MINUTE;
        const DAY: i64 = 24 * HOUR;
        let longest = [10 * MINUTE, 6 * HOUR, 3 * DAY, 28 * DAY][self.place / 2 % 4];
        let part = i64::try_from(self.place / 8 % 1000).unwrap_or(0);
        let jump = MINUTE + longest / 1000 * part;
        if self.place.is_multiple_of(2) { jump } else { -jump }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.lasts.as_millis();
        write!(f, "{} {} ({}/{}) for {millis} ms", self.at, self.kind, self.place, self.other)
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $variant:ident $name:literal $weight:literal,)+) => {
        /// The kinds of faults.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum FaultKind {
            $($(#[$doc])* $variant,)+
        }

        impl FaultKind {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// Relative frequency in a plan.
            fn weight(self) -> u64 {
                match self {
                    $(Self::$variant => $weight,)+
                }
            }
        }
    };
}

kinds! {
    /// A controller's process ends; it comes back with its snapshot and its log.
    Kill "kill" 8,
    /// A controller's process is paused and resumed.
    Pause "pause" 8,
    /// Every controller ends at once.
    KillAll "kill-all" 1,
    /// A controller is cut off from the others; it still reaches the hosts.
    Isolate "isolate" 8,
    /// Two controllers are cut off from one another: with a third between them, a bridge.
    CutPair "cut-pair" 4,
    /// Another controller is elected though nothing is wrong.
    Transfer "transfer" 5,
    /// Deposed leaders are notified late.
    SlowNews "slow-news" 4,
    /// A controller's clock jumps by minutes to weeks, and back when it is repaired.
    ClockJump "clock-jump" 2,
    /// A controller applies what is committed late.
    SlowApply "slow-apply" 3,
    /// A host loses power, and is switched on again.
    PowerOff "power-off" 8,
    /// A host loses power and restarts with an empty database.
    Reinstall "reinstall" 4,
    /// A host's `ovsdb-server` hangs: it takes requests and answers them later.
    Freeze "freeze" 6,
    /// A whole host hangs, its switch too.
    Dark "dark" 5,
    /// A host's management is cut off from one controller, or from all.
    CutManagement "cut-management" 6,
    /// A host's transport is cut: it answers, and no frame passes.
    CutTransport "cut-transport" 5,
    /// Nothing passes between two hosts.
    CutLink "cut-link" 6,
    /// A host's NIC for the VLANs of gateways loses its link, or its switch port blocks.
    LinkDown "carrier" 4,
    /// A host's database is emptied while its machine runs.
    Empty "empty" 3,
    /// A host's database is restored to an earlier state.
    Restore "restore" 2,
    /// A host's `ovsdb-server` restarts, and its switch reconnects late.
    RestartDatabase "restart-database" 3,
    /// A host answers slowly.
    Slow "slow" 5,
    /// A host's connections break before answers come.
    Reset "reset" 5,
    /// One of Asterism's rows is removed or changed by hand.
    Edit "edit" 4,
    /// Events reach the leader twice.
    Twice "twice" 2,
    /// A pool's XAPI takes calls and answers none.
    PoolHang "pool-hang" 3,
    /// A pool's XAPI is down.
    PoolAway "pool-away" 4,
    /// A pool's XAPI refuses what it is asked for.
    PoolRefuse "pool-refuse" 2,
    /// Another master takes over, with an earlier database.
    PoolRestore "pool-restore" 3,
    /// The toolstack of a pool's master restarts: all hosts are disabled for some seconds.
    PoolRestart "pool-restart" 3,
    /// A host of a pool is disabled.
    PoolDisable "pool-disable" 3,
    /// A pool has high availability: it takes no network off a host.
    PoolProtect "pool-ha" 3,
    /// A host's tunnel NIC is bonded: its address is on another network, and its tunnels go there.
    PoolBond "pool-bond" 3,
    /// A VM on a private network was exported, and is restored when this ends, with its network.
    VmRestore "vm-restore" 4,
    /// A pool's site is cut off, with its management and with the controller that is there.
    SiteCut "site-cut" 3,
    /// No tunnel passes between a pool and the others.
    SiteApart "site-apart" 3,
    /// The tunnels between a pool and the others lose packets in bursts, as on a saturated link.
    SiteLoss "site-loss" 2,
    /// A pool's site is far away: all of its hosts answer late, each with its own delay.
    SiteDelay "site-delay" 2,
    /// A link to shared tunnels loses an end, its tag or its mode by hand.
    EditLink "edit-link" 8,
    /// XAPI unplugs a network on a host. Its bridge goes, with one end of its link.
    PoolUnplug "pool-unplug" 3,
    /// XAPI empties `other_config` of a host's bridges, as at each start of its toolstack.
    PoolReset "pool-reset" 3,
    /// The bridge of a gateway's VLAN gets another tag, and keeps it.
    VlanRetag "vlan-retag" 1,
    /// A gateway's VLAN is deleted. A new one gets its bridge's name, and perhaps its tag.
    VlanReuse "vlan-reuse" 1,
    /// A host's switch port loses 2, 5 or 20 % of all packets. BFD stays up.
    PortLoss "port-loss" 2,
    /// A host's switch port drops large packets.
    PortMtu "port-mtu" 1,
}

impl FaultKind {
    /// Whether it is aimed at shared tunnels.
    pub fn is_of_sharing(self) -> bool {
        matches!(self, Self::EditLink | Self::PoolUnplug | Self::PoolReset)
    }

    /// Whether it changes what a gateway's bridge means.
    pub fn is_of_vlans(self) -> bool {
        matches!(self, Self::VlanRetag | Self::VlanReuse)
    }

    /// Whether only test packets show it.
    pub fn is_of_paths(self) -> bool {
        matches!(self, Self::PortLoss | Self::PortMtu)
    }

    /// Whether it concerns only the links between sites.
    pub fn is_of_site(self) -> bool {
        matches!(self, Self::SiteCut | Self::SiteApart | Self::SiteLoss | Self::SiteDelay)
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for FaultKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|kind| kind.name() == text);
        found.copied().ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.iter().map(|kind| kind.name()).collect();
            format!("`{text}` is not a fault: expected some of {}", names.join(", "))
        })
    }
}

/// Plans faults of these kinds for the first phase, which ends at `until`.
pub fn plan(seed: u64, kinds: &[FaultKind], until: Time) -> Vec<Fault> {
    let (of_paths, kinds): (Vec<FaultKind>, Vec<FaultKind>) =
        kinds.iter().partition(|kind| kind.is_of_paths());
    let (of_vlans, others): (Vec<FaultKind>, Vec<FaultKind>) =
        kinds.iter().partition(|kind| kind.is_of_vlans());
    let mut faults = draw(seed, "faults", &others, until);
    // Half of the runs with gateways get these on top, since few of them find a target.
    if others.is_empty() || seed.is_multiple_of(4) && !faults.iter().all(|fault| fault.kind.is_of_site()) {
        faults.extend(draw(seed, "vlans", &of_vlans, until));
    }
    if kinds.is_empty() || paths::has_sick_ports(seed) {
        let mut drawn = draw(seed, "paths", &of_paths, until).into_iter();
        faults.extend(drawn.next().map(|fault| Fault { lasts: paths::LASTING, ..fault }));
        faults.extend(drawn.next().filter(|fault| fault.other % 2 == 0));
    }
    faults.sort_by_key(|fault| fault.at);
    faults
}

fn draw(seed: u64, stream: &str, kinds: &[FaultKind], until: Time) -> Vec<Fault> {
    let mut rng = Rng::of(seed, stream);
    let mut weighted: Vec<(u64, FaultKind)> = kinds.iter().map(|kind| (kind.weight(), *kind)).collect();
    // Only a run without other faults shows what links alone do to the pools.
    if kinds.iter().any(|kind| kind.is_of_site()) && Rng::of(seed, "sites").chance(10) {
        weighted.retain(|(_, kind)| kind.is_of_site());
    }
    let first = if weighted.iter().all(|(_, kind)| kind.is_of_site()) { FAULTS_FROM.0 } else { 2_000_000 };
    if weighted.is_empty() {
        return Vec::new();
    }
    let count = rng.between(2, 16);
    let mut faults: Vec<Fault> = (0..count)
        .map(|_| {
            // Half of the faults are close to another one: hard bugs need two at once.
            let at = Time(rng.between(first, until.0));
            let lasts = match rng.below(4) {
                0 => rng.millis(20, 500),
                1 | 2 => rng.millis(500, 6_000),
                _ => rng.millis(6_000, 25_000),
            };
            let (place, other) = (rng.index(1 << 16), rng.index(1 << 16));
            Fault { at, lasts, kind: rng.choose(&weighted), place, other }
        })
        .collect();
    for late in 1..faults.len() {
        if rng.chance(40) {
            faults[late].at = Time(faults[late - 1].at.0 + rng.below(1_500_000)).min(until);
        }
    }
    faults.sort_by_key(|fault| fault.at);
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_jump_by_minutes_to_weeks_forth_and_back() {
        let kind = FaultKind::ClockJump;
        let jump = |place| Fault { at: Time(0), lasts: Duration::ZERO, kind, place, other: 0 }.clock_jump();
        let jumps: Vec<i64> = (0..1 << 16).map(jump).collect();
        let week = 7 * 24 * 3_600_000;
        for sign in [1, -1] {
            assert!(jumps.iter().any(|jump| jump * sign > 3 * week));
            assert!(jumps.iter().any(|jump| (1..600_000).contains(&(jump * sign))));
        }
        assert!(jumps.iter().all(|jump| jump.abs() >= 60_000));
    }
}
