//! The output of `pool check`.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::View;
use crate::output::table::{counted, names, pairs, table};

generated!("pool_check");

#[derive(Debug, Serialize, JsonSchema)]
pub struct PoolCheckView {
    /// The worst of its items: `ok`, `note`, `warning` or `blocking`.
    pub severity: String,
    pub uuid: String,
    pub label: String,
    pub address: String,
    /// The fingerprint of the master's certificate; empty over plain HTTP.
    pub fingerprint: String,
    pub hosts: Vec<SurveyedHostView>,
    pub networks: Vec<SurveyedNetworkView>,
    /// Worst first.
    pub items: Vec<CheckItemView>,
}

impl From<v1::PoolCheck> for PoolCheckView {
    fn from(check: v1::PoolCheck) -> Self {
        let survey = check.survey.unwrap_or_default();
        let items: Vec<CheckItemView> = check.items.into_iter().map(CheckItemView::from).collect();
        Self {
            severity: items.first().map_or_else(|| "ok".to_owned(), |item| item.severity.clone()),
            uuid: survey.uuid,
            label: survey.label,
            address: survey.address,
            fingerprint: survey.fingerprint,
            hosts: survey.hosts.into_iter().map(SurveyedHostView::from).collect(),
            networks: survey.networks.into_iter().map(SurveyedNetworkView::from).collect(),
            items,
        }
    }
}

impl PoolCheckView {
    /// `1 blocking, 2 warnings, 3 notes`
    pub fn summary(&self) -> String {
        let count = |severity: &str| {
            let count = self.items.iter().filter(|item| item.severity == severity).count();
            u32::try_from(count).unwrap_or(u32::MAX)
        };
        let (warnings, notes) = (counted(count("warning"), "warning"), counted(count("note"), "note"));
        format!("{} blocking, {warnings}, {notes}", count("blocking"))
    }
}

impl View for PoolCheckView {
    const KIND: &'static str = "PoolCheck";

    fn text(&self) -> String {
        let hosts: Vec<&str> = self.hosts.iter().map(|host| host.name.as_str()).collect();
        let seen = pairs(&[
            ("pool", self.label.clone()),
            ("uuid", self.uuid.clone()),
            ("master", self.address.clone()),
            ("hosts", names(&hosts)),
        ]);
        let rows: Vec<Vec<String>> = self
            .items
            .iter()
            .map(|item| {
                vec![
                    item.severity.clone(),
                    item.about.replace('_', " "),
                    item.text.clone(),
                    item.remedy.clone(),
                ]
            })
            .collect();
        let verdict = match self.severity.as_str() {
            "blocking" => "no private network can be created here yet",
            "warning" => "private networks can be created here, but may not work everywhere",
            _ => "private networks can be created here",
        };
        format!("{seen}{}{verdict}: {}\n", table(&["SEVERITY", "ABOUT", "WHAT", "DO"], &rows), self.summary())
    }
}
