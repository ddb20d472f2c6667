//! The output of `whatif`: the predicted effect of failures.

use std::collections::BTreeMap;

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, word};
use crate::output::table::{first_names, indent, table};

generated!("forecast");

#[derive(Debug, Serialize, JsonSchema)]
pub struct InterruptionView {
    pub pairs: u64,
    pub examples: Vec<[String; 2]>,
    /// Null if the interruption is permanent.
    pub heals_within_ms: Option<u32>,
    pub remedy: Option<String>,
}

impl From<v1::Interruption> for InterruptionView {
    fn from(interruption: v1::Interruption) -> Self {
        let examples = interruption.examples.into_iter().map(|v1::HostPair { one, other }| [one, other]);
        let remedy = interruption.heals_within_ms.map(|_| word!(Remedy, "REMEDY_", interruption.remedy));
        Self {
            pairs: interruption.pairs,
            examples: examples.collect(),
            heals_within_ms: interruption.heals_within_ms,
            remedy,
        }
    }
}

/// Describes how connectivity is restored.
fn remedy_text(remedy: &str) -> &'static str {
    match remedy {
        "data_plane" => "by the switches alone",
        "election" => "by an election",
        _ => "by an unknown mechanism",
    }
}

impl GatewayForecastView {
    fn text(&v1::GatewayForecast { heals_within_ms, remedy, hosts_cut }: &v1::GatewayForecast) -> String {
        let how = remedy_text(&word!(Remedy, "REMEDY_", remedy));
        let heals = heals_within_ms.map(|ms| format!("interrupted for at most {ms} ms, restored {how}"));
        let cut = (hosts_cut > 0).then(|| format!("permanently lost for {hosts_cut} of the live hosts"));
        format!("gateway: {}", Vec::from_iter(heals.into_iter().chain(cut)).join("; "))
    }
}

impl SuccessionView {
    fn cells(&self) -> Vec<String> {
        let subject = self.subject.replace('_', "-");
        vec![
            self.pool.as_ref().map_or_else(|| subject.clone(), |pool| format!("{subject} of {pool}")),
            self.from.clone().unwrap_or_default(),
            self.to.clone().unwrap_or_default(),
            remedy_text(&self.remedy).to_owned(),
        ]
    }
}

impl InterruptionView {
    /// `12 of 66 pairs`, followed by examples.
    fn pairs_text(&self, all: u64) -> String {
        let examples: Vec<String> =
            self.examples.iter().take(3).map(|[one, other]| format!("{one} - {other}")).collect();
        let more = if self.pairs > 3 { ", .." } else { "" };
        let examples =
            if examples.is_empty() { String::new() } else { format!(" ({}{more})", examples.join(", ")) };
        format!("{} of {all} pairs{examples}", self.pairs)
    }
}

impl NetworkForecastView {
    fn cut(network: &v1::NetworkForecast) -> Option<InterruptionView> {
        network.cut.clone().filter(|cut| cut.pairs > 0).map(Into::into)
    }

    /// `names` are the networks in its tunnels.
    fn text(&self, names: &[String]) -> String {
        let mut text = format!("{}:\n", first_names(names, 8));
        if !self.killed.is_empty() {
            text.push_str(&indent(&format!("killed: {}", self.killed.join(", "))));
        }
        if !self.successions.is_empty() {
            let rows: Vec<Vec<String>> = self.successions.iter().map(SuccessionView::cells).collect();
            text.push_str(&indent(&table(&["ROLE", "FROM", "TO", "HOW"], &rows)));
        }
        for interruption in &self.interruptions {
            let pairs = interruption.pairs_text(self.pairs);
            let how = interruption.remedy.as_deref().map(remedy_text).unwrap_or_default();
            let within = interruption.heals_within_ms.unwrap_or_default();
            text.push_str(&indent(&format!("interrupted for at most {within} ms, restored {how}: {pairs}")));
        }
        text.extend(self.gateway.iter().map(|gateway| indent(&gateway.text)));
        match &self.cut {
            Some(cut) => {
                text.push_str(&indent(&format!("permanently disconnected: {}", cut.pairs_text(self.pairs))))
            }
            None if self.interruptions.is_empty() => {
                text.push_str(&indent("no pair of live hosts loses a frame"));
            }
            None => text.push_str(&indent("no pair of live hosts stays disconnected")),
        }
        text
    }
}

impl ControllersView {
    fn text(&self) -> String {
        let Self { voters, voters_left, has_quorum, leader_within_ms, without_dhcp } = self;
        let mut text = format!("controllers: {voters_left} of {voters} voters left");
        if let Some(within) = leader_within_ms {
            text.push_str(&format!(", a new leader within {within} ms"));
        }
        if !has_quorum {
            text.push_str(
                ", no quorum: nothing can be changed, and failed centers are not replaced; networks keep working, \
                with failover by the switches alone",
            );
        }
        if !without_dhcp.is_empty() {
            text.push_str(&format!(
                "\nDHCP in {}: running VMs keep their addresses. Until a controller leads, VMs that start get none, \
                and some that migrate lose theirs",
                first_names(without_dhcp, 10)
            ));
        }
        text + "\n"
    }
}

impl View for ForecastView {
    const KIND: &'static str = "Forecast";

    fn text(&self) -> String {
        let mut names: BTreeMap<&String, Vec<String>> = BTreeMap::new();
        for it in &self.networks {
            names.entry(it.same_as.as_ref().unwrap_or(&it.network)).or_default().push(it.network.clone());
        }
        let mut text: String =
            self.networks.iter().filter_map(|it| Some(it.text(names.get(&it.network)?))).collect();
        text.push_str(&match (self.networks.len(), self.untouched) {
            (0, _) => "no network changes\n".to_owned(),
            (_, 0) => String::new(),
            (_, 1) => "1 network stays as it is\n".to_owned(),
            (_, untouched) => format!("{untouched} networks stay as they are\n"),
        });
        if let Some(controllers) = self.controllers.as_ref().filter(|it| it.voters != it.voters_left) {
            text.push_str(&controllers.text());
        }
        text
    }
}
