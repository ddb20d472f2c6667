//! Deliberate bugs in the harness's fakes, which test the oracles. None of them changes the product.

use std::{fmt, str::FromStr};

macro_rules! breakages {
    ($($(#[$doc:meta])* $variant:ident $name:literal,)+) => {
        /// A deliberate bug.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Breakage {
            $($(#[$doc])* $variant,)+
        }

        impl Breakage {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }
        }
    };
}

breakages! {
    /// Hosts accept writes regardless of the stored fence.
    GuardIgnored "guard-ignored",
    /// A leader writes with an epoch that it never claimed.
    ForgedFence "forged-fence",
    /// A leader sends whole targets, without regard to what must wait for other hosts.
    RingsIgnored "rings-ignored",
    /// One controller applies with its own clock instead of the command's.
    LocalApply "local-apply",
    /// One controller skips an entry.
    SkippedEntry "skipped-entry",
    /// The log acknowledges an operator's write and loses it.
    LostWrite "lost-write",
    /// Requests lack their request id.
    BareRetry "bare-retry",
    /// Each request comes twice, and takes effect each time.
    AppliedTwice "applied-twice",
    /// Hosts lose a foreign port when they are written to.
    ForeignTouched "foreign-touched",
    /// A new leader leads under the epoch of the one before.
    OldEpoch "old-epoch",
    /// Two controllers are elected in one term.
    TwoLeaders "two-leaders",
    /// Switches do not look at tunnels' keys.
    KeysIgnored "keys-ignored",
    /// Switches accept the key of either direction.
    DirectionsIgnored "directions-ignored",
    /// A bridge passes BPDUs once it has a gateway's port.
    BpdusPassed "bpdus-passed",
    /// A gateway's port gets the new tag of its VLAN's bridge.
    TagsFollowed "tags-followed",
    /// Pools don't show that a bridge belongs to another network now.
    UuidsIgnored "uuids-ignored",
    /// Switches forward over all members of a bond.
    BondsIgnored "bonds-ignored",
    /// Timers never fire.
    LostWakeUps "lost-wake-ups",
    /// Hosts keep the ports that they are told to remove.
    KeptPorts "kept-ports",
    /// Hosts write other tunnels than they are told to.
    WrongTunnels "wrong-tunnels",
    /// A host's stored fence goes back at each write.
    FenceFalls "fence-falls",
    /// Pictures of hosts are shown once and never renewed.
    OldPictures "old-pictures",
    /// A pool makes each network twice.
    PoolNetworkTwice "pool-network-twice",
    /// Pools don't show which VMs have interfaces on a network.
    GuestsHidden "guests-hidden",
    /// Switches ignore flushes in stars without a gateway.
    StarsUnflushed "stars-unflushed",
    /// Switches ignore flushes in meshes.
    MeshesUnflushed "meshes-unflushed",
    /// Switches ignore the flushes of conversions.
    ConversionsUnflushed "conversions-unflushed",
    /// Switches ignore flushes in networks with a gateway.
    GatewaysUnflushed "gateways-unflushed",
    /// An announcer has no effect.
    AnnouncersSilent "announcers-silent",
    /// A beacon sends no frame.
    BeaconsSilent "beacons-silent",
    /// A fault between sites also cuts one host off from its own pool.
    SitesLeak "sites-leak",
    /// Test packets pass ports that drop the frames of VMs.
    DefectsUnseen "defects-unseen",
    /// A new link gets the tag of a deleted network.
    TagsReused "tags-reused",
    /// A link that replaces another one has no VLAN columns.
    RepairsUntagged "repairs-untagged",
    /// Links lack `trunks`, so one without tag and mode is in all VLANs.
    LinksUnlimited "links-unlimited",
    /// A bridge keeps its tunnels when it gets a link.
    TunnelsKept "tunnels-kept",
    /// Switches ignore flushes of shared tunnels.
    TrunksUnflushed "trunks-unflushed",
    /// Switches ignore flushes of a link's end in the member's bridge.
    MemberEndsUnflushed "member-ends-unflushed",
    /// Switches ignore flushes of a link's end in the trunk's bridge.
    TrunkEndsUnflushed "trunk-ends-unflushed",
    /// Sessions don't report that the counters of a stopped switch stand still.
    QuietUnreported "quiet-unreported",
    /// Alarms about a host name its neighbour.
    AlarmsMisplaced "alarms-misplaced",
    /// Loss on a host that still answers is only a warning.
    LossIsWarning "loss-is-warning",
    /// Switches that can't call the leader seem to pass all test packets.
    UnmeasuredIsClean "unmeasured-is-clean",
    /// The state keeps of each alarm only its id and severity, so a new leader can't tell what it is about.
    AlarmsForgotten "alarms-forgotten",
    /// A wait ignores loss on tunnels that are up.
    WaitsIgnoreLoss "waits-ignore-loss",
    /// A wait also fails for a drained host without VMs.
    WaitsCountMaintenance "waits-count-maintenance",
}

impl Breakage {
    /// Whether only the trials of [`crate::laws`] can find it, and no seed.
    pub fn needs_trials(self) -> bool {
        matches!(
            self,
            Self::QuietUnreported
                | Self::AlarmsMisplaced
                | Self::LossIsWarning
                | Self::UnmeasuredIsClean
                | Self::AlarmsForgotten
                | Self::WaitsIgnoreLoss
                | Self::WaitsCountMaintenance
        )
    }
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Breakage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|breakage| breakage.name() == text);
        found.copied().ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.iter().map(|breakage| breakage.name()).collect();
            format!("`{text}` is not a breakage: expected one of {}", names.join(", "))
        })
    }
}
