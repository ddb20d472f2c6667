//! Measures the traffic of a host's interfaces while somebody asks for it.
//!
//! The switch rewrites `Interface.statistics` every few seconds, so the column is not part of pictures. A
//! second monitor reports its old and new values, whose difference is the rate. It runs only for a while
//! after the last question.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::{RowUuid, path_bridge::TrafficLevel};
use serde_json::{Value, json};
use tokio::{sync::Notify, time::Instant};

use crate::{
    message::Notification,
    plugin::known_name,
    replica::Replica,
    rpc::{PendingReply, RpcSession},
    schema::{DATABASE, Table},
    traffic_level::{Levels, traffic_levels},
};

const MONITOR_ID: &str = "asterism-traffic";
/// How long the measurement continues after a question. Longer than the interval of any usual scraper.
const WANTED_FOR: Duration = Duration::from_secs(300);
/// The default and the minimum of `Open_vSwitch.other_config:stats-update-interval`.
const UPDATED_EACH: Duration = Duration::from_secs(5);

/// Traffic in one direction, per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Rate {
    pub packets: u64,
    pub bytes: u64,
}

/// The traffic of an interface, as its switch sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Traffic {
    pub sent: Rate,
    pub received: Rate,
}

/// By the names of the interfaces. Those without traffic are missing.
pub type Rates = BTreeMap<String, Traffic>;

/// The handle for questions about one host.
#[derive(Debug, Clone, Default)]
pub struct TrafficMeter(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    asked: Notify,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    wanted_until: Option<Instant>,
    /// The latest rates, and when the switch is overdue with the next ones.
    rates: Option<(Arc<Rates>, Instant)>,
    levels: Levels,
}

impl TrafficMeter {
    /// The latest rates. The first question starts the measurement, and has no answer yet.
    pub fn read(&self) -> Option<Arc<Rates>> {
        self.state().wanted_until = Some(Instant::now() + WANTED_FOR);
        self.0.asked.notify_one();
        self.latest()
    }

    /// The same without starting or prolonging the measurement.
    pub fn latest(&self) -> Option<Arc<Rates>> {
        self.state().rates.clone().filter(|(_, until)| Instant::now() < *until).map(|(rates, _)| rates)
    }

    /// The load of the busiest transport with one of these local addresses, or of all if none is given.
    pub fn level(&self, addresses: &[IpAddr]) -> Option<TrafficLevel> {
        self.read()?;
        let state = self.state();
        let wanted = state
            .levels
            .iter()
            .filter(|(address, _)| addresses.is_empty() || address.is_none_or(|it| addresses.contains(&it)));
        Some(wanted.map(|(_, level)| *level).max().unwrap_or(TrafficLevel::Quiet))
    }

    fn is_wanted(&self) -> bool {
        self.state().wanted_until.is_some_and(|until| Instant::now() < until)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for TrafficMeter {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for TrafficMeter {}

/// The measurement in one session.
pub(crate) struct Measurement {
    meter: TrafficMeter,
    is_running: bool,
    /// The last request. The session does not send one that nobody waits for.
    request: Option<PendingReply>,
    updated_at: Option<Instant>,
}

impl Measurement {
    pub fn new(meter: TrafficMeter) -> Self {
        Self { meter, is_running: false, request: None, updated_at: None }
    }

    /// Waits until the measurement should start. Cancel safe.
    pub async fn due(&self) {
        while self.is_running || !self.meter.is_wanted() {
            self.meter.0.asked.notified().await;
        }
    }

    /// If the request fails, there are no rates in this session.
    pub fn start(&mut self, session: &RpcSession) {
        let select = json!({ "initial": false, "insert": false, "delete": false, "modify": true });
        // Each update has all columns, and `status` names the device through which a tunnel leaves.
        let tables = json!({ "Interface": [{ "columns": ["statistics", "status"], "select": select }] });
        self.request = session.send("monitor", json!([DATABASE, MONITOR_ID, tables])).ok();
        self.is_running = true;
    }

    /// Returns whether the notification belongs to the measurement.
    pub fn apply(&mut self, notification: &Notification, session: &RpcSession, replica: &Replica) -> bool {
        if notification.params[0] != MONITOR_ID {
            return false;
        }
        if self.is_running && !self.meter.is_wanted() {
            self.request = session.send("monitor_cancel", json!([MONITOR_ID])).ok();
            self.is_running = self.request.is_none();
        }
        let setting = replica.root().and_then(|(_, root)| root.get("other_config", "stats-update-interval"));
        let setting =
            setting.and_then(|ms| ms.parse::<u32>().ok()).map(|ms| Duration::from_millis(ms.into()));
        let (now, each) = (Instant::now(), setting.unwrap_or_default().max(UPDATED_EACH));
        // A busy switch is late. After a longer pause, nothing had changed meanwhile.
        let elapsed = self.updated_at.map(|at| now - at).filter(|elapsed| (each..each * 2).contains(elapsed));
        let reversed = counted_by_host(replica);
        let rate = |(uuid, row): (&String, &Value)| {
            let (uuid, mut traffic) = (uuid.parse().ok()?, traffic(row, elapsed.unwrap_or(each))?);
            let name = known_name(replica.row(Table::Interface, uuid)?);
            if reversed.contains(&uuid) {
                std::mem::swap(&mut traffic.sent, &mut traffic.received);
            }
            Some((name.to_owned(), traffic))
        };
        let rows = || notification.params[1]["Interface"].as_object().into_iter().flatten();
        let rates: Rates = rows().filter_map(rate).collect();
        if !rates.is_empty() {
            self.updated_at = Some(now);
            let egress = rows().filter_map(|(uuid, row)| {
                Some((uuid.parse().ok()?, entry(&row["new"]["status"], "tunnel_egress_iface")?.as_str()?))
            });
            self.meter.state().levels = traffic_levels(replica, &rates, &BTreeMap::from_iter(egress));
            self.meter.state().rates = Some((Arc::new(rates), now + each * 3));
        }
        true
    }
}

/// The internal interfaces of the kernel's datapath, such as those of Proxmox's firewall. Their `tx` is what
/// the host sends into the switch.
pub(crate) fn counted_by_host(replica: &Replica) -> BTreeSet<RowUuid> {
    let bridges = replica.rows(Table::Bridge).filter(|(_, bridge)| bridge.text("datapath_type") != "netdev");
    let ports = bridges.flat_map(|(_, bridge)| replica.referred(bridge, "ports", Table::Port));
    let interfaces = ports.flat_map(|(_, port)| replica.referred(port, "interfaces", Table::Interface));
    interfaces.filter(|(_, interface)| interface.text("type") == "internal").map(|(uuid, _)| uuid).collect()
}

/// Reads a `<row-update>` (RFC 7047 §4.1.6). Counters that are new or were reset give no rate.
fn traffic(row: &Value, elapsed: Duration) -> Option<Traffic> {
    let per_second = |key| {
        let count = counter(&row["new"], key)?.checked_sub(counter(&row["old"], key)?)?;
        u64::try_from((u128::from(count) * 1000).div_ceil(elapsed.as_millis())).ok()
    };
    let rate = |packets, bytes| Some(Rate { packets: per_second(packets)?, bytes: per_second(bytes)? });
    Some(Traffic { sent: rate("tx_packets", "tx_bytes")?, received: rate("rx_packets", "rx_bytes")? })
}

/// The operation that reads the counters of one interface.
pub(crate) fn select_counters(interface: RowUuid) -> Value {
    let condition = json!([["_uuid", "==", ["uuid", interface.to_string()]]]);
    json!({ "op": "select", "table": "Interface", "where": condition, "columns": ["statistics"] })
}

pub(crate) fn counter(interface: &Value, key: &str) -> Option<u64> {
    entry(&interface["statistics"], key)?.as_u64()
}

fn entry<'a>(map: &'a Value, key: &str) -> Option<&'a Value> {
    map[1].as_array()?.iter().find(|pair| pair[0] == key).map(|pair| &pair[1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_counters_that_grew_give_a_rate() {
        let counters = |packets: u64| {
            json!([["rx_bytes", packets * 100], ["rx_packets", packets], ["tx_bytes", 7], ["tx_packets", 1]])
        };
        let after = |old: Value| {
            let [old, new] = [old, counters(60)].map(|pairs| json!({ "statistics": ["map", pairs] }));
            traffic(&json!({ "old": old, "new": new }), UPDATED_EACH)
        };
        let received = Rate { packets: 10, bytes: 1000 };
        assert_eq!(after(counters(10)), Some(Traffic { received, sent: Rate::default() }));
        assert_eq!(after(counters(61)), None);
        assert_eq!(after(json!([])), None);
    }
}
