//! `peers`: the addresses of the other controllers.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use asterism_model::{HostPort, NodeId};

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_controllers_with_their_addresses() {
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
