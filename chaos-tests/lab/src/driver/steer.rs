//! Waits until the leader has steered every host to its first uplink: leaves and standbys to their
//! star-center, star-centers to the root. The switches are asked, not the controllers.

use std::time::Duration;

use serde_json::json;

use super::roles::Roles;
use crate::{
    address::HostName,
    answers::NetworkStatus,
    error::Result,
    host::{Host, HostState},
    lab::Lab,
    rows::of_network,
    wait::until,
};

const TIMEOUT: Duration = Duration::from_secs(90);

impl Lab {
    /// The running hosts of a network that bypass a running center, each with that center.
    ///
    /// # Errors
    /// When the controllers or a switch do not answer.
    pub fn detours(&self, network: &str) -> Result<Vec<(HostName, HostName)>> {
        let (roles, id) = (Roles::of(&self.topology(network)?), self.network(network)?.id);
        let runs = |name| self.host(name).is_ok_and(|host| host.state() == HostState::Running);
        let mut detours = Vec::new();
        for (host, peer) in roles.preferred_uplinks() {
            if runs(host) && runs(peer) && bypasses(self.host(host)?, peer, id)? {
                detours.push((host, peer));
            }
        }
        Ok(detours)
    }

    /// Waits until the network has no [detours](Self::detours), and the leader has ended its drains.
    ///
    /// # Errors
    /// When that takes more than 90 s.
    pub fn wait_until_steered(&self, network: &str) -> Result<()> {
        until(format!("no host of {network} bypasses its center"), TIMEOUT, || {
            let detours = self.detours(network)?;
            if let Some((host, center)) = detours.first() {
                return Err(format!("{host} bypasses {center}"));
            }
            for host in self.running_hosts() {
                let drained =
                    host.find("Interface", json!([["bfd", "includes", ["map", [["cpath_down", "true"]]]]]));
                if !drained?.is_empty() {
                    return Err(format!("{} drains a tunnel", host.name()));
                }
            }
            Ok(())
        })
    }

    /// Does [`Self::wait_until_steered`] for each network.
    ///
    /// # Errors
    /// As there, and when the controllers do not answer.
    pub fn wait_until_all_steered(&self) -> Result<()> {
        let networks: Vec<NetworkStatus> = self.ask_json_list(&["network", "list"])?;
        networks.iter().try_for_each(|network| self.wait_until_steered(&network.name))
    }
}

/// Whether the host's tunnel to `peer` is an idle member of a bond.
fn bypasses(host: &Host, peer: HostName, network: u32) -> Result<bool> {
    let owner = host.vsctl().trunk_of(network)?.unwrap_or(network);
    let to_peer = json!(["options", "includes", ["map", [["remote_ip", peer.transport().to_string()]]]]);
    let found = Vec::from_iter(host.find("Interface", json!([of_network(owner), to_peer]))?);
    let [(interface, member)] = &found[..] else { return Ok(false) };
    if host.active_members()?.contains(member) {
        return Ok(false);
    }
    let among_others =
        ["includes", "!="].map(|function| json!(["interfaces", function, ["uuid", interface]]));
    Ok(!host.find("Port", json!(among_others))?.is_empty())
}
