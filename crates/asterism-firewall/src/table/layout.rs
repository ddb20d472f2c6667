//! The tables, priorities and registers. `docs/internals/FIREWALL-TABLES.md` follows a packet through them.
//!
//! A table calls others like functions; one without a matching flow does nothing. [`TRACKED`], [`HITS`],
//! [`CONNECTIONS`], [`REFUSALS`], [`SUSPECTS`] and [`PASSED`] keep their numbers, so that packets and counts
//! outlast an upgrade.

use asterism_model::firewall::MAX_RULE_ID;
use asterism_openflow::{Field, Match};

pub const ENTRY: u8 = 0;
/// Applies the VLAN settings of the sender's port. From here on, a frame has the tag that it has in tunnels.
pub const VLAN_IN: u8 = 1;
/// Pins each port to its MAC addresses.
pub const PORTS: u8 = 2;
/// Learned: the first address of each port that no leader has seen.
pub const PINS: u8 = 3;
pub const FIRST_USE: u8 = 4;
/// Sets the flags of the source MAC address.
pub const SENDER: u8 = 5;
/// These two clear the flags for undeclared addresses.
pub const OWN_SOURCE: u8 = 6;
pub const OWN_CLAIM: u8 = 7;
/// Stops undeclared addresses, and what only routers may send.
pub const GUARD: u8 = 8;
/// Fills [`LOCATIONS`].
pub const LEARN: u8 = 9;

/// These three find the [`Kind`]. Connection tracking returns to the second.
pub const CLASSIFY: u8 = 10;
pub const TRACKED: u8 = 11;
pub const STATE: u8 = 12;
/// Calls all further steps, for one receiver or for many.
pub const DECIDE: u8 = 15;

/// The groups of each end come from its MAC address, its port and its IP address.
pub const SOURCE: u8 = 20;
pub const SOURCE_PORT: u8 = 21;
pub const SOURCE_PREFIX: u8 = 22;
pub const TARGET: u8 = 23;
/// Learned: the port that last used a MAC address which several ports may use.
pub const LOCATIONS: u8 = 24;
pub const TARGET_PORT: u8 = 25;
pub const TARGET_PREFIX: u8 = 26;
/// Adds the groups of the selector `outside`, unless [`SCRATCH`] has the port of a VM.
pub const TARGET_OUTSIDE: u8 = 27;

/// Sets [`DECISION`], from the rules that count for the [`Kind`].
pub const JUDGE: u8 = 28;
/// Asks about the other direction after a refusal.
pub const JUDGE_AGAIN: u8 = 29;
/// The rules, and the same with their ends exchanged.
pub const FORWARD: u8 = 30;
pub const REVERSE: u8 = 31;
/// Whether the rules allow anything at all between two ends.
pub const ANY_FORWARD: u8 = 32;
pub const ANY_REVERSE: u8 = 33;

/// Acts on the decision.
pub const VERDICT: u8 = 35;
pub const MULTICAST_VERDICT: u8 = 36;

/// Decides whether this host counts an attempt.
pub const COUNT: u8 = 40;
pub const HITS: u8 = 41;
/// Counts the new entries of the connection table, and drops those of a guest beyond its rate.
pub const CONNECTIONS: u8 = 43;

/// Clears [`SCRATCH`] for a unicast, unless the switch has learned that this port sends.
pub const WAITING: u8 = 44;
/// Gives routers the frames to an address whose place is unknown.
pub const TO_UNKNOWN: u8 = 45;
/// Asks [`JUDGE`] for each of several receivers.
pub const RECEIVERS: u8 = 46;
/// Floods a broadcast that needs no rule.
pub const FLOOD: u8 = 47;
pub const DELIVER: u8 = 48;
pub const OWNERS: u8 = 49;
/// Sends to the port in [`SCRATCH`], as its VLAN settings demand.
pub const OUTPUT: u8 = 50;
/// Checks the VM's own tag, on a port in mode `dot1q-tunnel`.
pub const INNER_VLAN: u8 = 51;
pub const TO_UPLINK: u8 = 52;
/// Learned with [`PINS`]: the port of an address, and that of a router.
pub const PINNED_OWNER: u8 = 53;
pub const PINNED_ROUTER: u8 = 54;
pub const TO_PINNED: u8 = 55;

/// Each frame that the firewall withholds ends here.
pub const DROP: u8 = 56;
/// These two replace a further MAC address by that of the port, so that a record names the VM.
pub const NAME_SOURCE: u8 = 57;
pub const NAME_TARGET: u8 = 58;
pub const RECORD: u8 = 59;
/// Learned: one flow for each refused attempt.
pub const REFUSALS: u8 = 60;
/// Learned: one flow for each port and [`crate::DropReason`].
pub const DROPS: u8 = 61;

/// Gets the frames with a forged source, and passes on those that show an attempt to use the network.
pub const FORGED: u8 = 62;
/// Learned: the addresses and the counters of each port's case.
pub const SUSPECTS: u8 = 63;
/// The same two steps for frames whose source the port may use.
pub const GENUINE: u8 = 64;
pub const PASSED: u8 = 65;

/// With limits, these come before [`VLAN_IN`]. The first has a learned flow for each blocked port.
pub const HOLDS: u8 = 70;
pub const RATES: u8 = 71;
pub const OWN_MAC: u8 = 72;
pub const OTHER_MAC: u8 = 73;
/// Learned: the unknown addresses that each port has used lately.
pub const RECENT_MACS: u8 = 74;
pub const MAC_COUNT: u8 = 75;

/// These four come first on each bridge, and drop in any mode. The first has a learned flow for each port
/// that has sent from the MAC address of another VM.
pub const LOOPS: u8 = 76;
pub const OWN_VM: u8 = 77;
pub const OTHER_VM: u8 = 78;
/// Has the actions with which the firewall or the subnet begins.
pub const NO_LOOP: u8 = 79;

/// With a subnet, this comes before the firewall. It takes out what is for the DHCP server.
pub const DHCP: u8 = 80;
pub const TO_LEADER: u8 = 81;
/// Gets all ARP messages, and fills [`CLAIMED`].
pub const CLAIMS: u8 = 82;
/// Learned: the addresses of the subnet that each port has used, although they are not assigned to it.
pub const CLAIMED: u8 = 83;
/// Drops the ARP messages that claim the address of another VM.
pub const OWNED: u8 = 84;
/// Gets these messages, and fills [`CONTESTED`].
pub const CONTESTS: u8 = 85;
/// Learned: the addresses of other VMs that each port has claimed. No harmless claim can displace them here.
pub const CONTESTED: u8 = 86;
/// Learned: another MAC address from which a port has asked for an address.
pub const ASKERS: u8 = 87;

// The priorities, from the lowest. Only rules and prefixes have computed ones.
pub const OTHERWISE: u16 = 0;
pub const GENERAL: u16 = 1;
pub const SPECIFIC: u16 = 2;
pub const EXCEPTION: u16 = 3;
pub const OVERRIDE: u16 = 4;
/// In the first table, this keeps the flows of other software below ours.
pub const HIGHEST: u16 = u16::MAX;

pub const SOURCE_GROUPS: Field = Field::XxReg0;
pub const TARGET_GROUPS: Field = Field::XxReg1;
/// The digest of a key of `addresses`, until the groups are set.
pub const DECLARATION: Field = Field::XxReg0;
/// The argument or the answer of a table.
pub const SCRATCH: Field = Field::Reg10;
pub const VLAN: Field = Field::Reg11;
/// The answer of [`LOCATIONS`], or 0.
pub const LOCATION: Field = Field::Reg12;
/// A [`crate::DropReason`], or 0 for a refused attempt.
pub const REASON: Field = Field::Reg13;

/// The id of the deciding rule, and [`ALLOWED`].
pub const DECISION: Field = Field::Reg8;
pub const ALLOWED: Match = DECISION.has(1 << 31);
pub const DEFAULT_ID: u32 = 0;
pub const FORGED_ID: u32 = MAX_RULE_ID + 1;
/// Has no counter.
pub const NO_RULE_ID: u32 = MAX_RULE_ID + 2;
/// The decision that gets the hit of a multicast: one that allows it, if there is one.
pub const MULTICAST_DECISION: Field = Field::Reg14;

pub const FLAGS: Field = Field::Reg9;
pub const FROM_UPLINK: Match = flag(0);
pub const FROM_MEMBER: Match = flag(1);
/// From a VM that is no router.
pub const FROM_GUEST: Match = flag(2);
pub const UNDECLARED_SOURCE: Match = flag(3);
/// About the address in a neighbour advertisement.
pub const UNDECLARED_CLAIM: Match = flag(4);
pub const IS_ICMP: Match = flag(5);
/// Neither is set for an address of no known VM.
pub const TO_GUEST: Match = flag(6);
pub const TO_ROUTER: Match = flag(7);
/// [`LOCATION`] is a VM's port that may use the target address.
pub const LOCATED: Match = flag(8);
/// By [`VLAN_IN`].
pub const TAG_ADDED: Match = flag(9);
/// For one of several receivers.
pub const SOME_REFUSED: Match = flag(10);
/// The frame is already forwarded, so no table sends it.
pub const AUDITED: Match = flag(11);
/// From a port that an administrator has made `protected`.
pub const FROM_PROTECTED: Match = flag(12);

/// What a packet is to the rules.
#[derive(Clone, Copy)]
pub enum Kind {
    /// It needs no rule.
    Free = 1,
    DhcpRequest,
    /// A request that is not tracked, such as a SYN.
    Attempt,
    /// Any other TCP.
    Segment,
    /// The first packet of a tracked connection.
    Opening,
    Ongoing,
    Reply,
    /// A reply only by an entry from other rules or another VM. It is judged as a request.
    Turned,
    /// A guest's ICMP error.
    Error,
}

pub const fn is(kind: Kind) -> Match {
    Field::Reg15.is(kind as u128)
}

pub const fn not(flag: Match) -> Match {
    flag.field.lacks(flag.mask)
}

/// Joins flags of one register.
pub const fn both(one: Match, other: Match) -> Match {
    one.field.masked(one.value | other.value, one.mask | other.mask)
}

const fn flag(bit: u8) -> Match {
    FLAGS.has(1 << bit)
}
