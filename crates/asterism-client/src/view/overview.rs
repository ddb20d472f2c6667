//! The output of `status`: the cluster on one screen.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    View,
    cluster::{CONTROLLER_SUMMARY, ClusterView},
    diagnosis::symptoms,
    host::HostView,
    network::NetworkView,
    pool::PoolView,
};
use crate::{
    health::{Networks, Report, Symptom},
    output::table::{counted, names, pairs, table},
};

/// The maximum number of rows per table. Further rows are only counted.
const ROWS: usize = 15;

#[derive(Debug, Serialize, JsonSchema)]
pub struct OverviewView {
    pub cluster: ClusterView,
    /// Why the leader is unavailable and the data is stale; null if the leader answered.
    pub stale: Option<String>,
    pub pools: Vec<PoolView>,
    pub hosts: Vec<HostView>,
    pub networks: Vec<NetworkView>,
    /// The star-centers of each network, by pool.
    pub centers: BTreeMap<String, BTreeMap<String, String>>,
    /// Worst first; notes are left out.
    pub alarms: Vec<Symptom>,
}

impl OverviewView {
    pub fn of(report: Report, Networks { networks, topologies }: Networks) -> Self {
        let centers = topologies.into_iter().map(|topology| {
            let stars = topology.stars.into_iter();
            let centers = stars.filter_map(|star| Some((star.pool, star.center?.holder)));
            (topology.network, centers.collect())
        });
        Self {
            centers: centers.collect(),
            cluster: ClusterView::from(report.cluster),
            stale: report.stale,
            pools: report.pools.into_iter().map(PoolView::from).collect(),
            hosts: report.hosts.into_iter().map(HostView::from).collect(),
            networks: networks.into_iter().map(NetworkView::from).collect(),
            alarms: report.diagnosis.into_alarms(),
        }
    }

    fn head(&self) -> String {
        let cluster = self.cluster.name.clone().unwrap_or_else(|| "not initialised".to_owned());
        let leader = match self.cluster.leader {
            Some(node) => format!("controller {node}"),
            None => "none is known".to_owned(),
        };
        let xapi = self.pools.iter().filter(|pool| pool.xapi.is_some()).count();
        let pools = match xapi {
            0 => self.pools.len().to_string(),
            _ => format!("{}, {xapi} managed by XAPI", self.pools.len()),
        };
        pairs(&[
            ("cluster", cluster),
            ("leader", leader),
            ("quorum", self.cluster.voters_text()),
            ("pools", pools),
            ("hosts", self.hosts_line()),
            ("networks", self.networks.len().to_string()),
        ])
    }

    /// `9: 8 answer, 7 match their target`
    fn hosts_line(&self) -> String {
        let seen: Vec<_> = self.hosts.iter().filter_map(|host| host.status.as_ref()).collect();
        if seen.is_empty() {
            return self.hosts.len().to_string();
        }
        let answer = seen.iter().filter(|status| status.session == "connected").count();
        let reached = seen.iter().filter(|status| status.target == "reached").count();
        format!("{}: {answer} answer, {reached} match their target", self.hosts.len())
    }

    fn controllers_table(&self) -> String {
        let rows = self.cluster.replicas.iter().map(|controller| controller.summary().into()).collect();
        cut(&CONTROLLER_SUMMARY, rows)
    }

    fn networks_table(&self) -> String {
        let rows: Vec<Vec<String>> = self
            .networks
            .iter()
            .map(|network| {
                let of = |some: fn(&super::network::NetworkStatusView) -> (u32, u32)| {
                    let shown = network.status.as_ref().map(some);
                    shown.map(|(is, of)| format!("{is}/{of}")).unwrap_or_default()
                };
                let centers: Vec<&String> =
                    self.centers.get(&network.name).into_iter().flat_map(BTreeMap::values).collect();
                vec![
                    network.name.clone(),
                    network.encapsulation.clone(),
                    of(|status| (status.hosts_programmed, status.hosts)),
                    of(|status| (status.links_up, status.links)),
                    network.root.clone().unwrap_or_default(),
                    if network.is_mesh() { "none (mesh)".into() } else { names(&centers) },
                    network.isolation_cell(),
                ]
            })
            .collect();
        cut(&["NETWORK", "TYPE", "HOSTS", "LINKS UP", "ROOT", "CENTERS", "ISOLATED"], rows)
    }
}

fn cut(columns: &[&str], mut rows: Vec<Vec<String>>) -> String {
    let more = rows.len().saturating_sub(ROWS);
    rows.truncate(ROWS);
    let mut text = table(columns, &rows);
    if more > 0 {
        text.push_str(&format!("and {more} more\n"));
    }
    text
}

impl View for OverviewView {
    const KIND: &'static str = "Status";

    fn text(&self) -> String {
        let mut text = format!("{}\n{}", self.head(), self.controllers_table());
        if !self.networks.is_empty() {
            text.push_str(&format!("\n{}", self.networks_table()));
        }
        if let Some(why) = &self.stale {
            text.push_str(&format!("\nStale data, without the observations of a leader: {why}.\n"));
        }
        let shown = self.alarms.len().min(ROWS);
        text.push_str(&match self.alarms.len() {
            0 => "\nno alarms\n".to_owned(),
            all => {
                let more = if all > shown {
                    format!("and {} more: `asterctl doctor`\n", all - shown)
                } else {
                    String::new()
                };
                format!("\n{}:\n{}{more}", counted(all as u64, "alarm"), symptoms(&self.alarms[..shown]))
            }
        });
        text
    }
}
