//! The table of all kinds of problems.

use serde::{Deserialize, Serialize};

use super::Check;

/// Each row is `Kind: Check`, optionally with the usual remedy.
macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident: $check:ident $(, $remedy:literal)?;)*) => {
        /// The kind of a problem. Its name in snake case is released: it is a part of each alarm's id.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[derive(strum::Display, strum::EnumString, strum::VariantArray)]
        #[strum(serialize_all = "snake_case")]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
        }

        impl Kind {
            /// The check that usually reports this kind.
            pub fn check(self) -> Check {
                match self {
                    $(Self::$kind => Check::$check,)*
                }
            }

            /// The advice for operators, with these names filled in. Empty if the remedy depends on the case.
            pub fn usual_remedy(self, host: &str, network: &str) -> String {
                let pattern = match self {
                    $(Self::$kind => concat!($($remedy)?),)*
                };
                pattern.replace("{host}", host).replace("{network}", network)
            }
        }
    };
}

kinds! {
    // `verify` finds these. Each has a number in verify.proto, under the same name.
    /// The host's OVSDB does not answer.
    Unreachable: Hosts, "check that {host} is up and its ovsdb-server listens; `asterctl explain {host}`; \
        OPERATIONS: A host does not answer";
    /// The host was judged dead, though its session has not ended yet.
    Dead: Hosts, "check {host}; other hosts have taken over its roles";
    /// The leader must not change the host, or a foreign row has a name that is needed.
    Blocked: Hosts, "OPERATIONS: A host is `blocked`, and `the name ... is taken`";
    /// Rows of ours differ, and no change is in progress.
    Drift: Hosts, "`asterctl explain {host}` shows why it is not repaired";
    /// Rows of ours differ, and are being changed or wait for another host.
    Changing: Hosts, "check again in a moment";
    /// BFD is not up at this end, though both ends answer.
    LinkDown: Networks, "check the transport network and its firewall; `asterctl topology {network}`";
    /// BFD has never been up on a link that has just been created.
    ComingUp: Networks, "check again in a moment";
    /// The host has no working path to the root, or a network's bridge has none to its shared tunnels.
    CutOff: Networks, "check the transport network and its firewall; `asterctl topology {network}`";
    /// A pool of the network has no star-center.
    NoCenter: Networks, "add a host to that pool, undrain one, or bring one back; \
        `asterctl explain {network}`";
    /// A pool with several hosts has no standby although the network has dual resilience.
    NoStandby: Networks, "add a host to the pool, or undrain one";
    /// The network is encrypted, and the host can't join it.
    NotEncrypting: Hosts, "OPERATIONS: Encrypted networks";
    /// The switch could not create an interface of ours, or does not respond.
    InterfaceError: Hosts, "check the log of ovs-vswitchd on {host}";
    /// Tunnels are up, but frames of VMs are lost.
    FramesLost: Hosts;
    /// No NIC that the host's switch shows has the MTU of a transport.
    SmallMtu: Hosts;
    /// The host has no address on the network's transport.
    LeftOut: Hosts;
    /// A planned move is in progress and waits.
    Moving: Networks, "check again in a moment";
    /// The host does not send through its first uplink. Without a remedy, the leader steers it back.
    Detour: Networks, "the leader steers it back within about a minute";
    /// The leader has slowed down the host's BFD.
    SlowedBfd: Hosts, "check its CPU load and its link; then run `asterctl host undrain {host}`";
    /// Several ports have one MAC address.
    DuplicateMac: Networks;
    /// The network's gateway is down, has no standby, is not proven, or has another MTU.
    Gateway: Networks, "OPERATIONS: A gateway is down";
    /// No host of a pool answers.
    PoolUnreachable: Hosts, "check the link to its site, and its power; its VMs may still reach each other; \
        SITES: Alarms";
    /// Two pools work, and all tunnels between them are down.
    PoolsApart: Networks, "check the link, the routes and the firewalls between them; SITES: Alarms";
    /// The link between two pools loses test packets, or the leader has raised its BFD multiplier.
    LossyLink: Networks, "check the link's load and errors; SITES: Alarms";
    /// The bridge of shared tunnels has a foreign port, which reaches all of their networks.
    Exposed: Networks;
    /// Hosts drop frames with a VM's own VLAN tag in shared tunnels.
    GuestTags: Hosts;
    /// A host has not shown the end of a way in that an operator has removed.
    StillOpen: Networks;
    /// VMs are on a network that was deleted, or taken from their host.
    Stranded: Networks;
    /// The host has not shown the current table of a network's firewall.
    FirewallOutdated: Networks;
    /// Other software has changed that table, or is set up to do so.
    FirewallTampered: Networks;
    /// A port adds very many entries to its host's connection table.
    FirewallConnections: Networks;
    /// The host keeps losing its way to the other hosts, each time briefly.
    Flapping: Hosts, "check the cable, the switch port and the CPU load of {host}, or move its VMs away";
    /// The host's paths lose test packets, or all large ones, while those of its peers do not.
    SickHost: Hosts;
    /// One path, or all paths of a pool, lose test packets or all large ones, and no host is to blame.
    SickPath: Hosts;
    /// The host loses test packets, or tunnels for moments, while its transport is near its limit.
    Saturated: Hosts, "move busy VMs onto one host, give {host} a faster link, or use a mesh; \
        PATHS: Loss from load";
    /// Test packets arrive several times.
    DuplicatePackets: Hosts;
    /// Hosts send or count no test packets.
    NotMeasured: Hosts;
    /// Switches may learn addresses from a dead tunnel after a failover, which only a leader corrects.
    LateLearning: Networks;
    /// Only in a trace: the firewall refuses the connection.
    FirewallRefuses: Networks;
    /// The firewall cuts a VM off, since it sends from a MAC or IP address that it may not use.
    FirewallForged: Networks;
    /// A VM in a network with a subnet gets no address.
    NoAddress: Networks;
    /// The leader can't answer the DHCP requests of a host's VMs.
    NoDhcp: Networks;
    /// The range of a subnet is nearly full.
    FewAddresses: Networks;
    /// Two running VMs use one address of a subnet.
    DuplicateAddress: Networks;
    /// A running VM has yet to follow a change of its subnet.
    OutdatedLease: Networks;
    /// A machine uses an address that is not assigned to it, or a VM does not use its own. This is a note.
    OtherAddress: Networks;
    /// A pin or a rule names no VM. This is a note.
    Unmatched: Networks;

    // The health checks find the rest, and word their remedies themselves.
    NotInitialised: QuorumCritical;
    NoQuorum: QuorumCritical;
    NoLeader: QuorumCritical;
    QuorumAtRisk: QuorumCritical;
    EvenVoters: QuorumCritical;
    OneVoter: QuorumCritical;
    ControllerRefused: QuorumCritical;
    ControllerDown: QuorumCritical;
    ControllerBehind: QuorumCritical;
    DiskHangs: QuorumCritical;
    ControllerCopied: QuorumCritical;
    ControllerNotStarted: QuorumCritical;
    ReadOnly: QuorumCritical;
    Upgrade: QuorumCritical;
    FrequentElections: Elections;
    StatesDiffer: Digest;
    LostChanges: LostChanges;
    CertificateExpires: Certs;
    CertificateNotLoaded: Certs;
    KeyExposed: Certs;
    HostsObeyOthers: Certs;
    WrongClock: Clock;
    DiskFull: Disk;
    BackupOverdue: Backups;
    CannotLead: Hosts;
    LeaderCutOff: Hosts;
    LeaderOverloaded: Hosts;
    PlainTcp: Hosts;
    MaintenanceForgotten: Hosts;
    AccountRefused: Pools;
    XapiUnreachable: Pools;
    PoolBlocked: Pools;
    PoolWaits: Pools;
    PoolTunnel: Pools;
    PoolCall: Pools;
    PoolOrchestra: Pools;
    PoolAddress: Pools;
    UnservedVms: Pools;
    SlowedFailover: Networks;
    WebhookFailing: Webhooks;
    /// A check has no result.
    Unknown: Networks;
    /// Only a newer version knows this kind.
    #[serde(other)]
    Unspecified: Networks;
}

impl Kind {
    /// Whether something outside can reach a network. Such a problem is harmful even if no VM runs at that
    /// place.
    pub fn breaks_isolation(self) -> bool {
        matches!(self, Self::Exposed | Self::StillOpen)
    }

    /// Whether the problem is one of a firewall. Such a problem never concerns tunnels, or the frames that a
    /// host only forwards.
    pub fn is_about_firewall(self) -> bool {
        matches!(
            self,
            Self::FirewallOutdated
                | Self::FirewallTampered
                | Self::FirewallConnections
                | Self::FirewallForged
        )
    }

    /// Whether the problem is one of a subnet. Such a problem never concerns tunnels either.
    pub fn is_about_subnet(self) -> bool {
        matches!(
            self,
            Self::NoAddress
                | Self::NoDhcp
                | Self::FewAddresses
                | Self::DuplicateAddress
                | Self::OutdatedLease
                | Self::OtherAddress
                | Self::Unmatched
        )
    }

    /// Whether test packets detect this kind.
    pub fn is_measured(self) -> bool {
        matches!(
            self,
            Self::SickHost | Self::SickPath | Self::Saturated | Self::LossyLink | Self::DuplicatePackets
        )
    }

    /// Whether the problem's object does not answer, so that the object's other problems can't be seen.
    pub fn hides_object(self) -> bool {
        matches!(
            self,
            Self::ControllerDown
                | Self::Unreachable
                | Self::PoolUnreachable
                | Self::XapiUnreachable
                | Self::AccountRefused
        )
    }
}
