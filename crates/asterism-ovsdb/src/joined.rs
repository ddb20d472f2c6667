//! Finds the interfaces by which a host itself takes part in a private network.
//!
//! An interface that is up proves nothing: XCP-ng sets that of each bridge up, without an address. OVSDB has
//! no addresses, so the evidence is that the host has sent frames. The session reads these counters only
//! while such an interface is up.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{
    BridgeOwner, RowUuid, firewall_rows::is_tunnel_bridge, observed::JoinedInterface, trunk::is_trunk,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use crate::{
    guests::is_of_vm,
    observe::carried,
    replica::Replica,
    rpc::{PendingReply, RpcSession},
    schema::{DATABASE, Table},
    traffic::counter,
};

/// The switch stores its counters every 5 s. This is longer, since XCP-ng hosts are asked for ever.
const READ_EACH: Duration = Duration::from_secs(15);
/// An XCP-ng host with IPv6 sets a bridge up before it removes the link-local address. Meanwhile Linux sends
/// a few reports and solicitations. The rest is a margin for a bridge that is configured again.
const POOL_FRAMES: u64 = 30;

/// An interface of the host that is up in the bridge of a network.
#[derive(PartialEq, Eq)]
struct Candidate {
    row: RowUuid,
    interface: JoinedInterface,
    /// The counter of the frames that the host sends into the switch.
    counter: &'static str,
    harmless_frames: u64,
}

/// The search in one session.
pub(crate) struct Search {
    candidates: Vec<Candidate>,
    /// The candidates that have sent frames. Counters only grow, so these are not read again.
    senders: BTreeSet<RowUuid>,
    request: Option<PendingReply>,
    next: Instant,
}

/// What [`Search::step`] has waited for.
pub(crate) enum Step {
    RequestIsDue,
    Answered { is_news: bool },
}

impl Search {
    pub fn new() -> Self {
        Self { candidates: Vec::new(), senders: BTreeSet::new(), request: None, next: Instant::now() }
    }

    /// Follows the rows, and returns the interfaces for their picture.
    pub fn update(&mut self, replica: &Replica) -> BTreeSet<JoinedInterface> {
        let candidates = candidates(replica);
        if candidates != self.candidates {
            self.senders.retain(|row| candidates.iter().any(|it| it.row == *row));
            (self.candidates, self.next) = (candidates, Instant::now());
        }
        self.candidates
            .iter()
            .filter(|it| self.senders.contains(&it.row))
            .map(|it| it.interface.clone())
            .collect()
    }

    /// Cancel safe.
    pub async fn step(&mut self) -> Step {
        let Some(pending) = &mut self.request else {
            if self.senders.len() == self.candidates.len() {
                return std::future::pending().await;
            }
            sleep_until(self.next).await;
            return Step::RequestIsDue;
        };
        let answer = pending.wait().await.ok().and_then(|reply| reply.result.ok()).unwrap_or_default();
        self.request = None;
        let results = answer.as_array().into_iter().flatten();
        let rows = results.filter_map(|result| result["rows"].as_array()).flatten();
        let known = self.senders.len();
        let senders = Vec::from_iter(rows.filter_map(|row| self.sender(row)));
        self.senders.extend(senders);
        Step::Answered { is_news: self.senders.len() > known }
    }

    /// The server leaves out the interfaces that have sent nothing, so a host with hundreds of silent bridges
    /// gives a short answer.
    pub fn request(&mut self, session: &RpcSession) {
        let selects = BTreeSet::from_iter(self.candidates.iter().map(|it| it.counter)).into_iter().map(|key| {
            let conditions = json!([["type", "==", "internal"], ["statistics", "excludes", ["map", [[key, 0]]]]]);
            json!({ "op": "select", "table": "Interface", "where": conditions, "columns": ["_uuid", "statistics"] })
        });
        self.request = session.send("transact", [json!(DATABASE)].into_iter().chain(selects).collect()).ok();
        self.next = Instant::now() + READ_EACH;
    }

    fn sender(&self, row: &Value) -> Option<RowUuid> {
        let uuid: RowUuid = row["_uuid"][1].as_str()?.parse().ok()?;
        let candidate = self.candidates.iter().find(|it| it.row == uuid)?;
        (counter(row, candidate.counter)? > candidate.harmless_frames).then_some(uuid)
    }
}

/// Hypervisors attach some VMs by internal ports, and an operator can declare the host as one. That is no
/// excuse beside tunnels, where no VM belongs.
fn candidates(replica: &Replica) -> Vec<Candidate> {
    let mut found = Vec::new();
    for (_, bridge) in replica.rows(Table::Bridge) {
        let Some((network, owner)) = carried(bridge) else { continue };
        let name = bridge.text("name");
        let is_for_vms = !is_trunk(network) && !is_tunnel_bridge(network, name);
        let ports = replica.referred(bridge, "ports", Table::Port);
        for (row, interface) in
            ports.flat_map(|(_, port)| replica.referred(port, "interfaces", Table::Interface))
        {
            if interface.text("type") != "internal" || interface.text("link_state") != "up" {
                continue;
            }
            let is_own = interface.text("name") == name;
            // `verify` reports each further port beside tunnels, whatever it sends.
            let is_of_host = if is_for_vms { !is_of_vm(interface) } else { is_own };
            if !is_of_host {
                continue;
            }
            found.push(Candidate {
                row,
                interface: JoinedInterface {
                    network,
                    name: interface.text("name").into(),
                    is_beside_tunnels: !is_for_vms,
                },
                counter: if bridge.text("datapath_type") == "netdev" { "rx_packets" } else { "tx_packets" },
                harmless_frames: if is_own && owner != BridgeOwner::Ours { POOL_FRAMES } else { 0 },
            });
        }
    }
    found
}
