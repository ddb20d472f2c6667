//! The view of a pool.

use asterism_api::v1::{self, xapi_trust::By};
use schemars::JsonSchema;
use serde::Serialize;

use super::{Row, View, pool_check::CheckItemView, pool_vm::PoolVmView, time_short};
use crate::output::table::{counted, indent, names, pairs, table};

generated!("pool");

/// How the certificates of the pool's hosts are verified.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TrustView {
    Unknown,
    /// The CA certificate, as PEM.
    Authority(String),
    Fingerprints(Vec<String>),
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct UnservedVmsView {
    pub problem: String,
    pub remedy: String,
    pub vms: Vec<PoolVmView>,
}

impl PoolView {
    fn management(pool: &v1::Pool) -> &'static str {
        if pool.xapi.is_some() { "xapi" } else { "static" }
    }
}

impl XapiHostView {
    /// The host's state in its pool; empty if it is normal.
    pub fn remark(&self) -> &'static str {
        match (self.is_listed, self.is_live, self.is_enabled) {
            (false, _, _) => "not listed by its pool",
            (true, false, _) => "down according to its pool",
            (true, true, false) => "disabled in its pool",
            (true, true, true) => "",
        }
    }
}

impl PoolStatusView {
    fn unserved_vms(status: &v1::PoolStatus) -> Vec<UnservedVmsView> {
        status
            .leftovers
            .iter()
            .filter(|left| !left.problem.is_empty())
            .cloned()
            .map(|v1::PoolLeftover { problem, remedy, vms, .. }| UnservedVmsView {
                problem,
                remedy,
                vms: vms.into_iter().map(Into::into).collect(),
            })
            .collect()
    }

    /// The last error, or else what the leader is waiting for.
    fn remark(&self) -> String {
        if self.last_error.is_empty() { self.waiting_for.join("; ") } else { self.last_error.clone() }
    }

    /// `waiting_for` without the entries about VMs.
    pub fn awaited(&self) -> Vec<&str> {
        let is_of_vms = |text: &str| self.unserved_vms.iter().any(|it| text.starts_with(&it.problem));
        self.waiting_for.iter().map(String::as_str).filter(|text| !is_of_vms(text)).collect()
    }

    fn text(&self) -> String {
        let lag = self.event_lag_ms.map(|lag| format!("{} s ago", lag / 1000));
        let mut rows = vec![
            ("session", format!("{} since {}", self.session, time_short(&self.since))),
            ("address", self.address.clone()),
            ("version", self.version.clone()),
            ("last heard", lag.unwrap_or_default()),
            ("last error", self.last_error.clone()),
            ("waiting for", self.awaited().join("; ")),
        ];
        let warning = |it: &UnservedVmsView| ("warning", format!("{}: {}", it.problem, it.remedy));
        rows.extend(self.unserved_vms.iter().map(warning));
        rows.extend(self.alarms.iter().map(|it| ("alarm", format!("{}; {}", it.text, it.remedy))));
        pairs(&rows)
    }
}

impl XapiPoolView {
    fn trust(pool: &v1::XapiPool) -> TrustView {
        match pool.trust.clone().and_then(|trust| trust.by) {
            Some(By::AuthorityPem(pem)) => TrustView::Authority(pem),
            Some(By::Fingerprints(v1::Fingerprints { sha256 })) => TrustView::Fingerprints(sha256),
            Some(By::FirstUse(_)) | None => TrustView::Unknown,
        }
    }

    fn pairs(&self) -> Vec<(&'static str, String)> {
        let trust = match &self.trust {
            TrustView::Unknown => String::new(),
            TrustView::Authority(_) => "a CA".to_owned(),
            TrustView::Fingerprints(known) => {
                counted(u32::try_from(known.len()).unwrap_or(u32::MAX), "certificate")
            }
        };
        let mut pairs = vec![
            ("uuid", self.uuid.clone()),
            ("addresses", names(&self.addresses)),
            ("user", self.user.clone()),
            ("trusts", trust),
            ("master", self.master.clone()),
        ];
        if self.is_leaving {
            pairs.push(("removed", "its hosts are leaving".to_owned()));
        }
        pairs
    }

    fn sections(&self) -> String {
        let hosts: Vec<Vec<String>> = self.hosts.iter().map(XapiPoolHostView::cells).collect();
        let transports: Vec<Vec<String>> = self.transports.iter().map(PoolTransportView::cells).collect();
        let hosts = section("hosts", &["HOST", "VERSION", "REMARK"], &hosts);
        let transports = section("transports", &["NAME", "NETWORK", "HOSTS"], &transports);
        let status = self.status.as_ref().map(|status| indent(&status.text()));
        let status = status.map(|text| format!("as the leader sees it:\n{text}")).unwrap_or_default();
        format!("{hosts}{transports}{status}")
    }
}

impl XapiPoolHostView {
    fn cells(&self) -> Vec<String> {
        vec![self.name.clone(), self.xapi.version.clone(), self.xapi.remark().to_owned()]
    }
}

impl PoolTransportView {
    fn cells(&self) -> Vec<String> {
        vec![self.name.clone(), self.label.clone(), self.hosts.to_string()]
    }
}

fn section(title: &str, columns: &[&str], rows: &[Vec<String>]) -> String {
    if rows.is_empty() { String::new() } else { format!("{title}:\n{}", indent(&table(columns, rows))) }
}

impl Row for PoolView {
    const COLUMNS: &'static [&'static str] = &["POOL", "KIND", "HOSTS", "NETWORKS", "SESSION", "REMARK"];

    fn cells(&self) -> Vec<String> {
        let status = self.xapi.as_ref().and_then(|xapi| xapi.status.as_ref());
        vec![
            self.name.clone(),
            self.management.to_owned(),
            self.hosts.len().to_string(),
            names(&self.networks),
            status.map(|status| status.session.clone()).unwrap_or_default(),
            status.map(PoolStatusView::remark).unwrap_or_default(),
        ]
    }
}

impl View for PoolView {
    const KIND: &'static str = "Pool";

    fn text(&self) -> String {
        let mut kept = vec![
            ("pool", self.name.clone()),
            ("id", self.id.to_string()),
            ("kind", self.management.to_owned()),
            ("hosts", names(&self.hosts)),
            ("networks", names(&self.networks)),
        ];
        kept.extend(self.xapi.iter().flat_map(XapiPoolView::pairs));
        pairs(&kept) + &self.xapi.as_ref().map(XapiPoolView::sections).unwrap_or_default()
    }
}
