//! The output of `upgrade status` and `upgrade finalize`.

use asterism_api::v1;
use asterism_model::{FEATURES, FeatureLevel};
use schemars::JsonSchema;
use serde::Serialize;

use super::View;
use crate::output::table::{NONE, pairs, table};

generated!("upgrade");

#[derive(Debug, Serialize, JsonSchema)]
pub struct UpgradeView {
    /// The cluster's level. Features of higher levels are disabled.
    pub feature_level: u32,
    #[serde(rename = "replicas")]
    pub controllers: Vec<VersionView>,
    /// The features that `asterctl upgrade finalize` would enable, as far as this asterctl knows.
    pub opens: Vec<&'static str>,
    /// The controllers that must first be upgraded or become reachable.
    pub waits_for: Vec<String>,
}

/// The version of a controller.
#[derive(Debug, Serialize, JsonSchema)]
pub struct VersionView {
    pub node: u64,
    pub address: String,
    /// Null if the controller is unreachable.
    pub version: Option<String>,
    /// The highest level that the controller supports; null if it is unreachable.
    pub feature_level: Option<u32>,
}

impl From<v1::ClusterStatus> for UpgradeView {
    fn from(status: v1::ClusterStatus) -> Self {
        let controllers: Vec<VersionView> = status.controllers.iter().map(VersionView::of).collect();
        let feature_level = status.feature_level;
        let known = controllers.iter().filter_map(|controller| controller.feature_level);
        let newest = known.max().unwrap_or_default().max(FeatureLevel::HIGHEST.number());
        let opened = FEATURES.iter().filter(|feature| feature.level.number() > feature_level);
        let waits_for = if newest > feature_level {
            let hung = status.controllers.iter().filter(|controller| controller.hung_disk().is_some());
            let hung =
                hung.map(|controller| format!("the disk of controller {}, which hangs", controller.node));
            controllers.iter().filter_map(|controller| controller.lacks(newest)).chain(hung).collect()
        } else {
            Vec::new()
        };
        Self { feature_level, opens: opened.map(|feature| feature.name).collect(), waits_for, controllers }
    }
}

impl VersionView {
    fn of(controller: &v1::Controller) -> Self {
        let status = controller.reachable();
        Self {
            node: controller.node,
            address: controller.address.clone(),
            version: status.map(|status| status.version.clone()),
            feature_level: status.map(|status| status.feature_level),
        }
    }

    fn lacks(&self, newest: u32) -> Option<String> {
        match self.feature_level {
            Some(known) if known >= newest => None,
            Some(known) => {
                Some(format!("controller {} to run a newer version: it supports level {known}", self.node))
            }
            None => Some(format!("controller {} to answer", self.node)),
        }
    }
}

impl View for UpgradeView {
    const KIND: &'static str = "Upgrade";

    fn text(&self) -> String {
        let rows = self.controllers.iter().map(|controller| {
            let known = controller.feature_level.map_or_else(|| NONE.to_owned(), |level| level.to_string());
            let version = controller.version.clone().unwrap_or_else(|| "unreachable".to_owned());
            vec![controller.node.to_string(), controller.address.clone(), version, known]
        });
        let rows: Vec<Vec<String>> = rows.collect();
        let mut text = pairs(&[("feature level", self.feature_level.to_string())]);
        text.push_str(&format!("\n{}\n", table(&["CONTROLLER", "ADDRESS", "VERSION", "MAX LEVEL"], &rows)));
        if self.opens.is_empty() {
            text.push_str("All features are enabled.\n");
            return text;
        }
        text.push_str(&format!("`asterctl upgrade finalize` enables: {}\n", self.opens.join(", ")));
        for waited_for in &self.waits_for {
            text.push_str(&format!("it waits for {waited_for}\n"));
        }
        text
    }
}

impl View for FinalizedView {
    const KIND: &'static str = "UpgradeFinalized";

    fn text(&self) -> String {
        let opened = if self.opened.is_empty() {
            "all features were already enabled".to_owned()
        } else {
            format!("enabled: {}", self.opened.join(", "))
        };
        format!("feature level {}; {opened}\n", self.feature_level)
    }
}
