//! The view of a host.

use std::collections::BTreeMap;

use asterism_api::v1;
use asterism_model::OvsVersion;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    View,
    pool::XapiHostView,
    time, time_short,
    traffic::TrafficView,
    vm::{self, VmView},
    word,
};
use crate::output::table::{counted, indent, pairs, table};

#[derive(Debug, Serialize, JsonSchema)]
pub struct HostView {
    /// `pool/host`.
    pub name: String,
    pub id: u32,
    pub ovsdb: String,
    pub datapath: String,
    pub transports: BTreeMap<String, TransportView>,
    pub standing: String,
    pub revision: u64,
    /// How many uplinks it can have in a network: `several` or `one`.
    pub uplinks: String,
    /// Why the host can't join encrypted networks; empty if it can.
    pub encryption_obstacle: String,
    /// The name in its certificate for IPsec; null where it has none.
    pub certificate: Option<String>,
    /// The BFD settings of its tunnels; null without tunnels.
    pub bfd: Option<BfdView>,
    /// The host's current and upcoming roles as center or standby.
    pub offices: Vec<RoleView>,
    /// The host as its pool's XAPI reports it; null in a static pool.
    pub xapi: Option<XapiHostView>,
    /// The number of running VMs; omitted if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vm_count: Option<u32>,
    /// Their interfaces; omitted if there are none, and in lists of hosts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vm_interfaces: Vec<VmView>,
    /// All of its tunnels together; omitted until it is measured, and in lists of hosts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tunnel_traffic: Option<TrafficView>,
    /// What the leader sees; null in a stale answer.
    pub status: Option<HostStatusView>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct TransportView {
    pub address: String,
    pub mtu: Option<u32>,
    /// The label of the XAPI network; null if there is none or it is unknown.
    pub label: Option<String>,
    /// Where other hosts reach it; omitted unless it is behind NAT.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside: Option<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct BfdView {
    pub sessions: u32,
    /// In networks with normal detection; null where it has none.
    pub interval_ms: Option<u32>,
    /// On one tunnel to each peer; omitted unless it is shorter than `interval_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sentinel_interval_ms: Option<u32>,
    /// In networks with fast detection; null where it has none.
    pub fast_interval_ms: Option<u32>,
    /// In meshes; null where it has none.
    pub mesh_interval_ms: Option<u32>,
    pub packets_per_second: u32,
    pub budget: u32,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct RoleView {
    pub network: String,
    pub rank: String,
    pub is_coming: bool,
    pub successor: Option<String>,
    pub waiting_for: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct HostStatusView {
    pub session: String,
    pub since: String,
    pub last_error: String,
    pub phase: String,
    pub waiting_for: String,
    pub target: String,
    pub pending_rows: u32,
    pub fence: Option<FenceView>,
    pub ovs_version: String,
    /// The limitations of an unsupported, old Open vSwitch; empty for supported versions.
    pub ovs_shortcomings: String,
    pub ipsec_daemon: String,
    pub tunnels: u32,
    pub tunnels_up: u32,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct FenceView {
    pub cluster_id: String,
    pub epoch: u64,
    pub revision: u64,
}

impl From<v1::Host> for HostView {
    fn from(host: v1::Host) -> Self {
        let transports = host.transports.into_iter().map(|(name, transport)| {
            let v1::Transport { address, mtu, label, outside } = transport;
            (name, TransportView { address, mtu, label, outside })
        });
        Self {
            name: host.name,
            id: host.id,
            ovsdb: host.ovsdb,
            datapath: word!(Datapath, "DATAPATH_", host.datapath),
            transports: transports.collect(),
            standing: word!(Standing, "STANDING_", host.standing),
            revision: host.revision,
            uplinks: word!(Uplinks, "UPLINKS_", host.uplinks),
            encryption_obstacle: host.encryption_obstacle,
            certificate: host.certificate,
            bfd: host.bfd.map(BfdView::from),
            offices: host.offices.into_iter().map(RoleView::from).collect(),
            xapi: host.xapi.map(XapiHostView::from),
            vm_count: host.vm_count,
            vm_interfaces: host.vm_interfaces.into_iter().map(VmView::from).collect(),
            tunnel_traffic: host.tunnel_traffic.map(TrafficView::from),
            status: host.status.map(HostStatusView::from),
        }
    }
}

impl From<v1::BfdLoad> for BfdView {
    fn from(load: v1::BfdLoad) -> Self {
        let v1::BfdLoad {
            sessions,
            interval_ms,
            sentinel_interval_ms,
            fast_interval_ms,
            mesh_interval_ms,
            packets_per_second,
            budget,
        } = load;
        Self {
            sessions,
            interval_ms,
            sentinel_interval_ms,
            fast_interval_ms,
            mesh_interval_ms,
            packets_per_second,
            budget,
        }
    }
}

impl BfdView {
    /// `12 sessions, every 100 ms, fast ones every 15 ms: 240 of 4000 packets/s`
    fn text(&self) -> String {
        let normal = self.interval_ms.map(|interval| format!("every {interval} ms"));
        let sentinels =
            self.sentinel_interval_ms.map(|interval| format!("one to each peer every {interval} ms"));
        let fast = self.fast_interval_ms.map(|interval| format!("fast ones every {interval} ms"));
        let mesh = self.mesh_interval_ms.map(|interval| format!("every {interval} ms in meshes"));
        let intervals: Vec<String> = [normal, sentinels, fast, mesh].into_iter().flatten().collect();
        let sessions = counted(self.sessions, "session");
        let (sends, budget) = (self.packets_per_second, self.budget);
        format!("{sessions}, {}: {sends} of {budget} packets/s", intervals.join(", "))
    }
}

impl From<v1::Office> for RoleView {
    fn from(role: v1::Office) -> Self {
        Self {
            rank: word!(Rank, "RANK_", role.rank),
            network: role.network,
            is_coming: role.is_coming,
            successor: role.successor,
            waiting_for: role.waiting_for,
        }
    }
}

impl RoleView {
    fn cells(&self) -> Vec<String> {
        let rank = self.rank.replace('_', " ");
        vec![
            self.network.clone(),
            if self.is_coming { format!("becoming {rank}") } else { rank },
            self.successor.clone().unwrap_or_default(),
            self.waiting_for.clone(),
        ]
    }
}

impl From<v1::HostStatus> for HostStatusView {
    fn from(status: v1::HostStatus) -> Self {
        Self {
            session: word!(Session, "SESSION_", status.session),
            since: time(status.since_ms),
            last_error: status.last_error,
            phase: word!(LanePhase, "LANE_PHASE_", status.phase),
            waiting_for: status.waiting_for,
            target: word!(TargetState, "TARGET_STATE_", status.target),
            pending_rows: status.pending_rows,
            fence: status.fence.map(|fence| FenceView {
                cluster_id: fence.cluster_id,
                epoch: fence.epoch,
                revision: fence.revision,
            }),
            ovs_shortcomings: shortcomings(&status.ovs_version),
            ovs_version: status.ovs_version,
            ipsec_daemon: status.ipsec_daemon,
            tunnels: status.tunnels,
            tunnels_up: status.tunnels_up,
        }
    }
}

fn shortcomings(ovs_version: &str) -> String {
    ovs_version.parse().ok().and_then(OvsVersion::shortcomings).unwrap_or_default()
}

impl HostStatusView {
    /// A short summary of whether the host matches its target.
    fn target_word(&self) -> String {
        match self.target.as_str() {
            "differs" => format!("{} off", counted(self.pending_rows, "row")),
            other => other.to_owned(),
        }
    }

    /// What is wrong, if anything.
    fn remark(&self) -> String {
        match (self.waiting_for.as_str(), self.last_error.as_str()) {
            ("", last_error) => last_error.to_owned(),
            // `waiting_for` may already include the error.
            (waiting_for, last_error) if waiting_for.contains(last_error) => waiting_for.to_owned(),
            (waiting_for, last_error) => format!("{waiting_for}; {last_error}"),
        }
    }

    fn ovs_text(&self) -> String {
        match self.ovs_shortcomings.as_str() {
            "" => self.ovs_version.clone(),
            shortcomings => format!("{}, {shortcomings}; upgrade it", self.ovs_version),
        }
    }

    fn text(&self, traffic: Option<TrafficView>) -> String {
        let traffic = traffic.map(|it| format!("sent {}; received {}", it.sent.text(), it.received.text()));
        let fence =
            self.fence.as_ref().map(|fence| format!("epoch {}, revision {}", fence.epoch, fence.revision));
        pairs(&[
            ("session", format!("{} since {}", self.session, time_short(&self.since))),
            ("last error", self.last_error.clone()),
            ("phase", self.phase.clone()),
            ("waiting for", self.waiting_for.clone()),
            ("target", self.target_word()),
            ("fence", fence.unwrap_or_default()),
            ("Open vSwitch", self.ovs_text()),
            ("IPsec daemon", self.ipsec_daemon.clone()),
            ("tunnels up", format!("{} of {}", self.tunnels_up, self.tunnels)),
            ("tunnel traffic", traffic.unwrap_or_else(|| "not measured yet; ask again in 5 s".into())),
        ])
    }
}

impl HostView {
    fn encryption_text(&self) -> String {
        match (self.encryption_obstacle.as_str(), &self.certificate) {
            ("", None) => "available".to_owned(),
            ("", Some(name)) => format!("available, with the certificate of `{name}`"),
            (obstacle, _) => format!("no: {obstacle}"),
        }
    }

    /// The problems that the pool and the leader report for this host.
    fn remark(&self) -> String {
        let from_pool = self.xapi.as_ref().map(XapiHostView::remark).unwrap_or_default();
        let seen = self.status.as_ref().map(HostStatusView::remark).unwrap_or_default();
        if from_pool.is_empty() || seen.is_empty() {
            format!("{from_pool}{seen}")
        } else {
            format!("{from_pool}; {seen}")
        }
    }

    fn xapi_text(&self) -> String {
        let Some(xapi) = &self.xapi else { return String::new() };
        let remark = xapi.remark();
        format!("{}, {}", xapi.version, if remark.is_empty() { "in service" } else { remark })
    }

    fn transports_text(&self) -> String {
        let transports =
            self.transports.iter().map(|(name, transport)| format!("{name}={}", transport.address));
        transports.collect::<Vec<_>>().join(" ")
    }
}

impl View for HostView {
    const KIND: &'static str = "Host";
    const COLUMNS: &'static [&'static str] =
        &["HOST", "STANDING", "OVSDB", "TRANSPORTS", "SESSION", "TARGET", "TUNNELS", "REMARK"];

    fn cells(&self) -> Vec<String> {
        let status = self.status.as_ref();
        let of = |text: fn(&HostStatusView) -> String| status.map(text).unwrap_or_default();
        vec![
            self.name.clone(),
            self.standing.clone(),
            self.ovsdb.clone(),
            self.transports_text(),
            of(|status| status.session.clone()),
            of(HostStatusView::target_word),
            of(|status| format!("{}/{}", status.tunnels_up, status.tunnels)),
            self.remark(),
        ]
    }

    fn text(&self) -> String {
        let transports = self.transports.iter().map(|(name, transport)| {
            let mtu = transport.mtu.map_or_else(String::new, |mtu| format!(", MTU {mtu}"));
            let label = transport.label.as_ref().map_or_else(String::new, |label| format!(", `{label}`"));
            let outside = transport.outside.as_ref().map_or_else(String::new, |it| format!(", outside {it}"));
            format!("{name}={}{outside}{mtu}{label}", transport.address)
        });
        let kept = pairs(&[
            ("host", self.name.clone()),
            ("id", self.id.to_string()),
            ("standing", self.standing.clone()),
            ("ovsdb", self.ovsdb.clone()),
            ("datapath", self.datapath.clone()),
            ("transports", transports.collect::<Vec<_>>().join("; ")),
            ("XAPI", self.xapi_text()),
            ("uplinks", self.uplinks.clone()),
            ("encryption", self.encryption_text()),
            ("BFD", self.bfd.as_ref().map(BfdView::text).unwrap_or_default()),
            ("revision", self.revision.to_string()),
        ]);
        let roles = match self.offices.as_slice() {
            [] => String::new(),
            roles => {
                let rows: Vec<Vec<String>> = roles.iter().map(RoleView::cells).collect();
                let table = table(&["NETWORK", "ROLE", "MOVING TO", "WAITING FOR"], &rows);
                format!("roles:\n{}", indent(&table))
            }
        };
        let vms = vm::section(&self.vm_interfaces, &format!("--host {}", self.name));
        match &self.status {
            Some(status) => format!(
                "{kept}{roles}as the leader sees it:\n{}{vms}",
                indent(&status.text(self.tunnel_traffic))
            ),
            None => kept + &roles,
        }
    }
}
