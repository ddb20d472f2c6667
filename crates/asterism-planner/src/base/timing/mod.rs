//! All times of the planner and the reconciler, with their reasons.
//!
//! Many values are right only in relation to others. `relations.rs` asserts these relations at compile time.
//! [`Settings`] has what a caller passes in. BFD intervals follow from the [budget](crate::budget).

mod damping;
mod relations;
mod settings;

use std::time::Duration;

pub use self::{
    damping::{FlapDamping, doubled},
    settings::{HealthTimeouts, Settings},
};

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

// Evidence about tunnels.

/// The time until BFD is up on a new tunnel. Each end must answer the other, and sends at most one packet per
/// second until the session is up (RFC 5880 §6.8.3). Bonds wait for this, plain ports do not.
pub const BFD_START: Duration = secs(2);
/// How long a switch may take to write the state of a tunnel to its database.
pub const BFD_REPORT: Duration = secs(1);
/// How much later than one end of a tunnel the other may notice a failure.
pub const BFD_SKEW: Duration = secs(5);
/// How long tunnels keep their last state after a restart of their host's database server.
pub const LAST_STATE: Duration = secs(10);
/// How long no counter of a switch changes before the session to its host reports that, and repeats the
/// report. The switch is then asked whether it runs.
pub const SWITCH_QUIET: Duration = secs(10);
/// How long a tunnel must work to count as stable. A tunnel that fails sooner after it came up is flapping.
pub const STABLE_TUNNEL: Duration = secs(10);
/// After this time without a flap, [`FlapDamping`] counts from zero.
pub const FLAP_MEMORY: Duration = secs(600);
/// The pause before a host is claimed again, while the leader can't tell yet whether its rows must stay.
pub const RECLAIM: Duration = ms(500);

// Bonds.

/// How long a new bond waits for its first uplink before it may use another. Two BFD intervals are added.
pub const BOND_START: Duration = secs(3);
/// How long a better uplink must work before a bond returns to it. Each recent return doubles this.
pub const BOND_HOLD: Duration = secs(2);
/// How long a gateway's standby that sends into the VLAN waits before it returns to a working tunnel. Each
/// recent return doubles this.
pub const PATCH_HOLD: Duration = secs(1);
/// How long a step of a return may take before its drains are removed and it is tried again.
pub const BOND_STEP: Duration = secs(5);

// Learned addresses.

/// How long a switch can learn an old path again, from packets that it has yet to count. Flushes wait for
/// this, and pairs of idle VMs are disconnected meanwhile.
pub const RELEARNING: Duration = ms(150);
/// How long relearning usually lasts when a bond leaves a working tunnel. The bond's announcements make the
/// switches count their packets at once, which takes up to 30 ms. A flush after this time ends most pauses of
/// a planned move. The one after [`RELEARNING`] follows for slower switches.
pub const RELEARNING_AFTER_DRAIN: Duration = ms(40);
/// The time until a second flush, which corrects what slow switches have learned during the first.
pub const SECOND_FLUSH: Duration = secs(1);
/// How long a switch keeps an address that sends nothing (schema: `Bridge.other_config:mac-aging-time`).
pub const MAC_AGEING: Duration = secs(300);
/// The longest time from the announcement of VMs to a gateway's VLAN until their beacons are sent, even if
/// paths keep changing.
pub const BEACONS_LATEST: Duration = secs(5);
/// How long a beacon stays after the switch has applied it.
pub const BEACON: Duration = ms(150);

// Probes of a gateway's VLAN.

/// The BFD interval of a probe. A failure shows after two to three intervals, so tunnels notice a dead host
/// first.
pub const PROBE_INTERVAL_MS: u32 = 300;
/// How long a probe must be down before it counts. If the whole VLAN has failed, all are down by then.
pub const PROBE_FAILURE: Duration = ms(450);
/// How long a new probe may take to come up. Also how long one that has returned must be up before it counts
/// against other hosts; flaps double that.
pub const PROBE_START: Duration = ms(3500);

// Overloaded switches.

/// The longest outage of a tunnel that counts as a false failure of BFD. A tunnel that is down for longer has
/// really failed.
pub const FALSE_ALARM: Duration = secs(5);
/// How long the leader remembers a false failure of BFD. With a longer time, rare pauses would add up to an
/// overload.
pub const ALARM_WINDOW: Duration = secs(60);
/// Brief outages of a host's tunnels are reported as flapping when they add up to this time, which is a tenth
/// of 30 s.
pub const FLAPPING_TOTAL: Duration = secs(3);
/// A report of flapping ends after this time without a further outage.
pub const FLAPPING_OVER: Duration = secs(30);
/// After this time, a host or a link whose BFD was relaxed tries the next faster step. Each try doubles it.
pub const BFD_RETRY: Duration = secs(180);

// A busy leader.

/// How often a leader that lags looks whether it has caught up with a deadline.
pub const CATCHING_UP: Duration = ms(50);
/// After this time, a slow host no longer keeps others from getting new networks.
pub const ROLLOUT_TURN: Duration = secs(1);
/// The least time for which news is collected before a plan, for each host of the cluster. A plan reads all
/// hosts, so a larger cluster must plan less often.
pub const PLAN_DELAY_PER_HOST: Duration = Duration::from_micros(50);

// Test packets.

/// The time from one round of tests to the next.
pub const ROUND: Duration = secs(3);
/// The time from one round of tests to the next while a path has recently lost packets.
pub const CLOSE_ROUND: Duration = ms(1500);
/// The time between two bursts of one host.
pub const TEST_SLOT: Duration = ms(40);
/// How long a switch may take to show received packets in its counters.
pub const COUNTING: Duration = ms(600);
/// How long most switches take to show received packets in their counters. A round that a change waits for
/// reads the counters after this time too.
pub const EARLY_COUNTING: Duration = ms(150);
/// How long a switch with hardware offload may take to count: `offloaded-stats-delay`, and [`COUNTING`].
pub const LATE_COUNTING: Duration = ms(2600);
/// How long changes of tunnels are collected before the paths are listed again. The writes of a failover come
/// first.
pub const SURVEY_DELAY: Duration = ms(50);
/// How long changes and moves wait for a new bridge to call the leader.
pub const BRIDGE_CALL: Duration = secs(3);
/// How long changes and moves wait for the result of a path. Also how long a host must be unable to measure
/// before `verify` notes it.
pub const PATH_PROOF: Duration = secs(10);
/// How long a result counts if it can't be renewed.
pub const PATH_RESULT: Duration = secs(60);
/// How long a host may take to report its traffic. A switch writes its counters every five seconds.
pub const TRAFFIC_KNOWN: Duration = secs(12);
/// How long the comparison of paths may look for a lossy host before the loss is reported without one.
pub const BLAME: Duration = secs(25);
/// How long a new leader needs for a conclusive result of a path. The faults that earlier leaders have found
/// stand until it has one, however long that takes.
pub const REMEASURING: Duration = secs(40);
/// How long a host that was sick must be well before it gets a role. Each relapse doubles this.
pub const RECOVERY: Duration = secs(120);
/// After a host has been well for this long, a new sickness is no relapse. It covers a fault that returns
/// with each day's load.
pub const RELAPSE_MEMORY: Duration = secs(48 * 3600);
/// Loss that begins so soon after a host has replaced a sick center may come from the star's traffic.
pub const LOSS_WITH_ROLE: Duration = secs(20);

// Links between pools.

/// How long a live center or pool-center must be cut off from other pools before it is replaced. A tunnel
/// that has only lost some packets is up again sooner.
pub const CUT_OFF: Duration = secs(3);
/// Replaces [`CUT_OFF`] if a link loses packets, or BFD is slowed down. Tunnels then fail and return at
/// different times.
pub const CUT_OFF_WITH_LOSS: Duration = secs(30);

pub(crate) const fn cut_off(is_lossy: bool) -> Duration {
    if is_lossy { CUT_OFF_WITH_LOSS } else { CUT_OFF }
}

// IPsec.

/// How long an encrypted connection may be down before its carriers are re-created. Each attempt doubles
/// this, since it may interrupt other tunnels of both hosts, and is useless if a daemon is dead.
pub const IPSEC_TIMEOUT: Duration = secs(90);
/// The limit up to which [`IPSEC_TIMEOUT`] doubles.
pub const IPSEC_LONGEST_TIMEOUT: Duration = secs(3600);
/// How long the carriers are removed; each attempt doubles this. A host's monitor looks for changes only
/// between calls of `ipsec`, and misses a carrier that returns earlier. On the slowest hosts these calls take
/// more than a minute.
pub const IPSEC_PAUSE: Duration = secs(20);
/// The limit up to which [`IPSEC_PAUSE`] doubles.
pub const IPSEC_LONGEST_PAUSE: Duration = secs(160);
/// How much earlier one end gets its carrier back, since some daemons fail if both ends ask at once.
pub const IPSEC_HEAD_START: Duration = secs(3);
/// How long two hosts get for a new key if their tunnels are never seen down. Slow daemons start late.
pub const REKEY_UNSEEN: Duration = secs(20);
/// How long two hosts without tunnels get for a new key. Their state is unknown, and affects no traffic.
pub const REKEY_WITHOUT_TUNNELS: Duration = secs(5);
/// How long the tunnels of two hosts must be up again after a new key, since tunnels of another type may go
/// down last.
pub const REKEY_STABLE: Duration = secs(3);
/// How long other hosts wait for two hosts whose tunnels stay down after a new key.
pub const REKEY_LONGEST: Duration = secs(60);

// XCP-ng pools.

/// How long a new leader waits for the first pictures of a pool's hosts before it calls the pool. A call
/// can't be undone if the pictures show that this cluster has lost changes.
pub const FIRST_PICTURES: Duration = secs(1);
/// How long a disabled host still counts as enabled. A XAPI that starts disables its host for five to six
/// seconds, and that of a master all hosts.
pub const XAPI_START: Duration = secs(10);
/// How long a disabled host still counts as enabled if its toolstack is seen to restart: once for the stop,
/// and once more for the start. With xapi 26.1, a member was not live for up to 12 seconds, and disabled for
/// up to 22 in all.
pub const XAPI_RESTART: Duration = secs(30);
/// A toolstack that stops marks its host as disabled and as not live within this time. Before a shutdown, an
/// operator has disabled the host earlier.
pub const XAPI_STOP: Duration = secs(1);
/// How long a host that has changed in its pool must stay the same before it gets calls. With xapi 26.1, a
/// member copied its master's tunnels within a second after it was enabled.
pub const POOL_SETTLING: Duration = secs(3);
/// After this time, a host gets calls although it keeps changing. A bond change took up to 14 seconds.
pub const POOL_SETTLING_LONGEST: Duration = secs(20);
/// `asterismd` allows a call up to two minutes, for a plug. This deadline applies only if `asterismd` hangs.
pub const XAPI_ANSWER: Duration = secs(150);
/// How long a pool may take to show a call's effect before the call is repeated.
pub const XAPI_EFFECT: Duration = secs(5);
/// What `tunnel.create` took with xapi 26.1. Estimates use it until a call has been timed.
pub const XAPI_CALL: Duration = ms(1500);
/// The delay from creating an object to saving the pool's database. Related objects are created in this time.
pub const POOL_SAVE: Duration = secs(1);
/// The delay between saves, each of which copies the whole database to every host. Only the loss of our CA's
/// record can't be repaired automatically.
pub const POOL_SAVE_AGAIN: Duration = secs(60);
/// How long a pool may take to create the next bridge on a host, or to make its hosts listen.
pub const POOL_WORK: Duration = secs(30);
/// How long changes of hosts' tunnels are collected before they are written to `tunnel.status`.
pub const STATUS_DELAY: Duration = secs(1);
/// How long a switch must lack a bridge before that is written to `tunnel.status`, and its PIF is plugged
/// although XAPI considers it attached.
pub const BRIDGE_DELAY: Duration = secs(5);
/// How long a host must be silent before it gets our CA again. Hosts need some seconds to listen after that.
pub const CA_SILENCE: Duration = secs(10);
/// Replaces [`CA_SILENCE`] for a host that joined after our CA was installed, and so most likely lacks it.
pub const CA_NEW_HOST: Duration = secs(1);
/// How long a pool that had our CA must show none before it gets ours again. A client that replaces the CA
/// removes it first. If two are installed at once, the hosts get one and the pool's records the other.
pub const CA_REPLACEMENT: Duration = secs(5);
/// How long a host that its pool no longer lists must be silent. An ejected host boots with an empty switch
/// meanwhile. A pool with an outdated database lists the host again by then, or its switch still answers.
pub const UNLISTED_HOST: Duration = secs(60);
/// How long the XAPI of a removed pool must be unreachable before our networks are left in it.
pub const REMOVED_POOL: Duration = secs(10);

// The history.

/// How long a fault must last to be recorded as an outage. An ordinary election takes less.
pub const OUTAGE_SHORTEST: Duration = secs(2);
/// How long a fault must be over before its outage ends. Each recent outage doubles this, so a flapping link
/// has few, long outages.
pub const OUTAGE_STABLE: Duration = secs(3);
/// How long a migrating VM may have no port.
pub const MIGRATION_GAP: Duration = secs(10);
/// How long a VM may have two ports that have both sent, or whose counters are unknown. Proxmox VE keeps the
/// old port until it has trimmed the guest's disks.
pub const MIGRATION_OVERLAP: Duration = secs(300);
/// How long a firewall remembers a VM that is nowhere. It covers a reboot.
pub const MEMBER_ABSENCE: Duration = secs(60);
/// How long a VM on a lost host keeps its MAC address from a copy that runs. It covers a restart of a switch.
pub const HOLDER_LOSS: Duration = secs(10);
/// How long a new firewall waits for pools to list their VMs.
pub const FIRST_MEMBERS: Duration = secs(5);

// Forecasts.

/// The time from a sentinel's failure until the leader has changed the other bonds.
pub const SENTINEL_RELAY: Duration = ms(200);
/// The time from a possible election until all hosts are changed: proposal, commit and one write. In the
/// laboratory, a single star works again after 1.3 s, of which BFD and [`HealthTimeouts::fabric`] take 1.2 s.
pub const PROGRAMMING: Duration = ms(200);
/// `whatif` follows a failure for this time.
pub const FORECAST_HORIZON: Duration = secs(20);
