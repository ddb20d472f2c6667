//! Estimates from a host's traffic whether its queues can be full. No switch reports that.

use asterism_model::path_bridge::TrafficLevel;

use crate::{
    replica::Replica,
    row::Row,
    schema::Table,
    traffic::{Rates, Traffic},
};

/// Packets per second on one interface. Fewer fill no queue.
const QUIET_PACKETS: u64 = 500;
/// A userspace switch without DPDK forwards in its main thread. On a busy machine, this saturates it.
const SLOW_SWITCH_PACKETS: u64 = 3_000;
/// The same for one core of any other switch.
const FAST_SWITCH_PACKETS: u64 = 300_000;
/// Rates are averages of five seconds, so a NIC's queue overflows well below its speed.
const NIC_PERCENT: u64 = 60;
/// Tap devices claim 10 Mbit/s, which does not limit them.
const SLOWEST_NIC: u64 = 100_000_000;

/// That of the busiest interface.
pub(crate) fn traffic_level(replica: &Replica, rates: &Rates) -> TrafficLevel {
    let interfaces = || replica.rows(Table::Interface).map(|(_, row)| row);
    let is_slow = replica.rows(Table::Bridge).any(|(_, bridge)| bridge.text("datapath_type") == "netdev")
        && !interfaces().any(|it| matches!(it.text("type"), "dpdk" | "afxdp"));
    let limit = if is_slow { SLOW_SWITCH_PACKETS } else { FAST_SWITCH_PACKETS };
    // A userspace switch counts twice what it sends into a tunnel.
    let packets = rates.values().map(|it| it.received.packets).max().unwrap_or(0);
    if packets >= limit
        || interfaces().any(|it| rates.get(it.text("name")).is_some_and(|rate| fills(it, rate)))
    {
        TrafficLevel::Saturated
    } else if packets >= QUIET_PACKETS {
        TrafficLevel::Active
    } else {
        TrafficLevel::Quiet
    }
}

fn fills(nic: &Row, traffic: &Traffic) -> bool {
    let speed =
        nic.integer("link_speed").and_then(|it| u64::try_from(it).ok()).filter(|it| *it >= SLOWEST_NIC);
    speed.is_some_and(|bits| traffic.sent.bytes.max(traffic.received.bytes) >= bits / 8 / 100 * NIC_PERCENT)
}
