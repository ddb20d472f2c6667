//! Sites: groups of nodes behind links with delay, jitter, loss and a rate.
//!
//! Every node starts at site 1, the fabric's own bridges. Each further site has bridges of its own. Any two
//! sites have a direct link, and no frame takes a detour through a third one. The VLANs of gateways ignore
//! sites. A laboratory with one site runs no relay.

mod flood;
mod link;
mod relay;

use std::collections::{BTreeMap, BTreeSet};

pub use link::{LinkQuality, Links};

use self::{
    link::Direction,
    relay::{Port, Relay},
};
use crate::{
    address::HostName,
    error::{LabError, Result},
    fabric::{self, Underlay},
    lab::{Lab, unknown},
    tool::Tool,
};

const FIRST: u8 = 1;
const SITES_MAX: u8 = 9;

#[derive(Debug)]
pub(crate) struct Sites {
    relay: Relay,
    /// The sites that the relay connects.
    connected: BTreeSet<u8>,
    /// The sites of the nodes that were moved, by their names in the fabric.
    moved: BTreeMap<String, u8>,
}

impl Sites {
    pub fn new() -> Self {
        Self { relay: Relay::new(), connected: BTreeSet::new(), moved: BTreeMap::new() }
    }
}

impl Lab {
    /// Moves pools (`p2`), hosts (`p2/h1`), controllers (`c2`) or the `operator` to a new or existing site.
    /// They stay there through all faults.
    ///
    /// # Errors
    /// For an unknown node, or a site outside 1 to 9.
    pub fn move_to_site(&mut self, site: u8, nodes: &[impl AsRef<str>]) -> Result<()> {
        if !(FIRST..=SITES_MAX).contains(&site) {
            return Err(LabError::Invalid {
                what: format!("invalid site {site}: expected 1 to {SITES_MAX}"),
            });
        }
        let nodes = nodes.iter().map(|name| self.movable(name.as_ref())).collect::<Result<Vec<_>>>()?;
        [FIRST, site].into_iter().try_for_each(|site| self.connect_site(site))?;
        let mut lines = String::new();
        for underlay in Underlay::BOTH {
            let bridge = bridge(site, underlay);
            let ports = nodes.iter().flatten().map(|node| fabric::port(node, underlay));
            for port in ports.filter(|port| self.fabric.netns().has_interface(port)) {
                lines += &format!("link set {port} master {bridge}\n");
            }
            lines += &format!("link set {} type bridge_slave fdb_flush\n", uplink(site, underlay));
        }
        self.fabric.netns().ip(&format!("moving nodes to site {site}"), lines)?;
        self.sites.relay.state().learned.clear();
        self.sites.moved.extend(nodes.into_iter().flatten().map(|node| (node, site)));
        Ok(())
    }

    /// Gives each pool and the controller of the same number a site: `p2` and `c2` are at site 2.
    ///
    /// # Errors
    /// With more than nine pools.
    pub fn spread_over_sites(&mut self) -> Result<()> {
        let pools = self.hosts.keys().map(|host| (host.pool, host.pool_name()));
        let controllers = self.controllers.keys().map(|&node| (node, format!("c{node}")));
        let nodes: BTreeSet<_> = pools.chain(controllers).collect();
        nodes.into_iter().try_for_each(|(site, node)| self.move_to_site(site, &[node]))
    }

    /// Sets the quality of links. Underlays that are set together share one rate and one queue.
    ///
    /// # Errors
    /// For an unknown site or an impossible quality.
    pub fn set_links(&self, links: Links, quality: LinkQuality) -> Result<()> {
        quality.check()?;
        self.change_links(links, |direction, lane| {
            direction.lanes[lane].quality = quality;
            direction.is_shared = links.underlay.is_none();
        })
    }

    /// Drops all frames on these links. No node loses its carrier.
    ///
    /// # Errors
    /// For an unknown site.
    pub fn cut_links(&self, links: Links) -> Result<()> {
        self.change_links(links, |direction, lane| direction.lanes[lane].is_cut = true)
    }

    /// Undoes [`Lab::cut_links`]. The links keep their quality.
    ///
    /// # Errors
    /// For an unknown site.
    pub fn restore_links(&self, links: Links) -> Result<()> {
        self.change_links(links, |direction, lane| direction.lanes[lane].is_cut = false)
    }

    /// A line for each site and each link; none if no node was ever moved.
    pub fn describe_sites(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for &site in &self.sites.connected {
            let nodes: Vec<_> = self.nodes().filter(|node| self.site_of(node) == site).collect();
            lines.push(format!("site {site}: {}", nodes.join(" ")));
            for &other in self.sites.connected.range(site + 1..) {
                let mut state = self.sites.relay.state();
                for (lane, underlay) in state.direction(site, other).lanes.iter().zip(Underlay::BOTH) {
                    let cut = if lane.is_cut { ", cut" } else { "" };
                    lines.push(format!("  {underlay} to site {other}: {}{cut}", lane.quality));
                }
            }
        }
        lines
    }

    /// Moves a new host to the site of its pool's first host.
    pub(crate) fn join_site_of_pool(&mut self, host: HostName) -> Result<()> {
        match self.site_of(&HostName::new(host.pool, 1).flat()) {
            FIRST => Ok(()),
            site => self.move_to_site(site, &[host.flat()]),
        }
    }

    fn site_of(&self, node: &str) -> u8 {
        self.sites.moved.get(node).copied().unwrap_or(FIRST)
    }

    /// The fabric's names of the nodes that can move.
    fn nodes(&self) -> impl Iterator<Item = String> {
        let hosts = self.hosts.keys().chain(self.mutes.keys()).map(|host| host.flat());
        hosts.chain(self.controllers.keys().map(|node| format!("c{node}"))).chain(["operator".to_owned()])
    }

    /// The node or the pool's hosts that `name` stands for.
    fn movable(&self, name: &str) -> Result<Vec<String>> {
        let is_meant = |node: &String| match node.parse::<HostName>() {
            Ok(host) => [host.pool_name(), host.to_string(), host.flat()].iter().any(|own| own == name),
            Err(_) => node == name,
        };
        let nodes: Vec<_> = self.nodes().filter(is_meant).collect();
        if nodes.is_empty() { Err(unknown("pool or node", name, self.nodes())) } else { Ok(nodes) }
    }

    fn connect_site(&mut self, site: u8) -> Result<()> {
        if self.sites.connected.contains(&site) {
            return Ok(());
        }
        let (netns, doing) = (self.fabric.netns(), format!("connecting site {site}"));
        for (lane, underlay) in Underlay::BOTH.into_iter().enumerate() {
            let (bridge, uplink) = (bridge(site, underlay), uplink(site, underlay));
            let end = fabric::port(&format!("relay{site}"), underlay);
            let mut lines = if site == FIRST { String::new() } else { fabric::add_bridge(&bridge) };
            lines += &format!("link add {uplink} type veth peer name {end}\n");
            lines += &format!("link set {uplink} master {bridge} up\nlink set {end} up\n");
            netns.ip(&doing, lines)?;
            // The relay needs frames as they are on a wire: segmented, and with their checksums.
            Tool::new("ethtool").args(["-K", &uplink, "tx", "off"]).inside(netns).run(&doing)?;
            let port = netns.enter(|| Port::open(&end, site, lane)).and_then(|port| port);
            self.sites.relay.add(port.map_err(|source| LabError::io(&doing, source))?)?;
        }
        self.sites.connected.insert(site);
        Ok(())
    }

    fn change_links(&self, links: Links, change: impl Fn(&mut Direction, usize)) -> Result<()> {
        let (sites, invalid) = (&self.sites.connected, |what| Err(LabError::Invalid { what }));
        if sites.len() < 2 {
            return invalid("there is only one site: move nodes to another one first".into());
        }
        if let Some(site) = links.ends.iter().flatten().find(|site| !sites.contains(site)) {
            return Err(unknown("site", site, sites));
        }
        if links.ends[0].is_some() && links.ends[0] == links.ends[1] {
            return invalid("a site has no link to itself: expected two different sites".into());
        }
        if links.underlay == Some(Underlay::Vlan) {
            return invalid("invalid link vlan: expected transport, management or both".into());
        }
        let mut state = self.sites.relay.state();
        for (from, to) in (FIRST..=SITES_MAX).flat_map(|from| (FIRST..=SITES_MAX).map(move |to| (from, to))) {
            for (lane, underlay) in Underlay::BOTH.into_iter().enumerate() {
                if links.joins(from, to) && links.underlay.is_none_or(|only| only == underlay) {
                    change(state.direction(from, to), lane);
                }
            }
        }
        Ok(())
    }
}

fn bridge(site: u8, underlay: Underlay) -> String {
    if site == FIRST { underlay.bridge().to_owned() } else { format!("{}{site}", underlay.bridge()) }
}

/// The port of a site's bridge that leads to the relay.
fn uplink(site: u8, underlay: Underlay) -> String {
    fabric::port(&format!("uplink{site}"), underlay)
}
