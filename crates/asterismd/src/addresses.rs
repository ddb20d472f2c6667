//! Other addresses for this node and its peers, without new node ids.
//!
//! A replica announces its `advertise` address, and `asterism_raft` tries the announced addresses of silent
//! peers. In this module, the leader updates the member list. If all replicas move at once, `peers` in the
//! configuration must give their new addresses.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, bail};
use asterism_model::{HostPort, NodeId};
use asterism_raft::Replica;
use tokio::sync::watch;
use tracing::{debug, info, warn};

use crate::tasks::Ticks;

/// The interval between checks for moved members.
const PACE: Duration = Duration::from_millis(500);
/// How long one correction of the list may take.
const STEP: Duration = Duration::from_secs(5);

/// `peers` of the configuration, each `ID=HOST:PORT`.
///
/// # Errors
/// Names the key, the entry, and what would be valid.
pub fn check_peers(own: NodeId, peers: &[String]) -> anyhow::Result<BTreeMap<NodeId, String>> {
    let mut checked = BTreeMap::new();
    for text in peers {
        let parsed = text.split_once('=').and_then(|(node, address)| {
            let node = node.trim().parse().ok().filter(|node| *node != 0)?;
            Some((NodeId(node), HostPort::reachable(address).ok()?.to_string()))
        });
        let (node, address) = parsed.with_context(|| {
            format!("peers: `{text}` is not a controller; expected ID=HOST:PORT, for example 2=10.0.0.2:7400")
        })?;
        if node != own && checked.insert(node, address).is_some() {
            bail!("peers: controller {} is listed twice; expected each controller once", node.0);
        }
    }
    Ok(checked)
}

/// Keeps the member list's addresses current until `stopped`.
pub async fn run(replica: Replica, advertise: String, stopped: watch::Receiver<bool>) {
    if let Some(listed) = replica.listed_address().filter(|listed| *listed != advertise) {
        warn!("{}", moved_here(&listed, &advertise));
    }
    let mut ticks = Ticks::new(PACE, stopped);
    while ticks.tick().await {
        if !replica.watch_leadership().borrow().is_leader {
            continue;
        }
        for member in replica.moved() {
            match replica.participant().move_member(&member, STEP).await {
                Ok(()) => info!(%member, "member address changed"),
                Err(error) => debug!(%error, %member, "new member address not stored yet"),
            }
        }
    }
}

/// The startup message of a node whose address has changed.
fn moved_here(listed: &str, advertise: &str) -> String {
    format!(
        "the cluster knows this controller at {listed}, and `advertise` is {advertise}: the leader updates the address \
        within seconds. If the other controllers moved too, put their new addresses into `peers` of one configuration"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_replicas_with_their_addresses() {
        let check = |peers: &[&str]| {
            let peers: Vec<String> = peers.iter().map(|peer| (*peer).to_owned()).collect();
            check_peers(NodeId(1), &peers).map_err(|error| error.to_string())
        };
        let found = check(&["1=a:1", "2=10.0.0.2:7400", "3=[fd00::3]:7400"]).unwrap();
        assert_eq!(
            found.into_keys().collect::<Vec<_>>(),
            [NodeId(2), NodeId(3)],
            "this controller needs no telling"
        );
        for bad in ["10.0.0.2:7400", "0=a:1", "2=a", "2=:1", "2=a:0", ""] {
            let refused = check(&[bad]).unwrap_err();
            assert!(refused.starts_with(&format!("peers: `{bad}` is not a controller")), "{refused}");
        }
        assert!(check(&["2=a:1", "2=b:1"]).unwrap_err().contains("twice"));
    }
}
