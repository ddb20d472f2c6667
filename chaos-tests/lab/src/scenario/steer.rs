//! Lets every host send by the uplink that its rank prefers: leaves and standbys by their star-center,
//! star-centers by the root.
//!
//! A bond keeps the member that came up first, so a center may carry no traffic, and killing it would test
//! nothing. This module uses `bond/set-active-member` of ovs-vswitchd(8) and writes no row.

use super::{roles::Roles, testbed::TIMEOUT};
use crate::{
    address::HostName,
    error::Result,
    host::{Host, HostState},
    lab::Lab,
    tool::Tool,
    wait::until,
};

impl Lab {
    /// Makes each running host of a network use its preferred uplink.
    ///
    /// # Errors
    /// When the controllers or a switch do not answer.
    pub fn steer(&self, network: &str) -> Result<()> {
        steer(self, &Roles::of(&self.ask_json(&["topology", network])?), self.network(network)?.id)
    }
}

pub(super) fn steer(lab: &Lab, roles: &Roles, network: u32) -> Result<()> {
    let runs = |name| lab.host(name).is_ok_and(|host| host.state() == HostState::Running);
    let mut uplinks = roles.preferred_uplinks().into_iter().filter(|(host, peer)| runs(*host) && runs(*peer));
    uplinks.try_for_each(|(host, peer)| steer_host(lab, host, peer, network))
}

/// Makes `host` send to `peer` in a network. Does nothing if the host has one uplink only, or none to that
/// peer. Waits for a tunnel that is down at the moment.
///
/// # Errors
/// When its database does not answer, or the switch still refuses after 90 s.
fn steer_host(lab: &Lab, host: HostName, peer: HostName, network: u32) -> Result<()> {
    let host = lab.host(host)?;
    let find = format!(
        "--bare --columns=_uuid,name find Interface external_ids:asterism-network={network} options:remote_ip=\"{}\"",
        peer.transport()
    );
    let found = host.vsctl().run(&find)?;
    let [interface, member] = found.split_whitespace().collect::<Vec<_>>()[..] else { return Ok(()) };
    let port = host
        .vsctl()
        .run(&format!("--bare --columns=name,interfaces find Port interfaces{{>=}}{interface}"))?;
    match port.split_whitespace().collect::<Vec<_>>()[..] {
        [port, _, _, ..] => until(format!("{} sends to {peer}", host.name()), TIMEOUT, || {
            set_active(host, port, member).map_err(|error| error.chain())
        }),
        _ => Ok(()),
    }
}

fn set_active(host: &Host, port: &str, member: &str) -> Result<()> {
    const COMMAND: &str = "bond/set-active-member";
    // The command was renamed in 2.15.
    let command = if host.switch_knows(COMMAND)? { COMMAND } else { "bond/set-active-slave" };
    Tool::new("ovs-appctl")
        .arg(format!("--target={}", host.switch_control().display()))
        .args([command, port, member])
        .run(format!("steering {}", host.name()))
        .map(drop)
}
