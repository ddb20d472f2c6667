//! The view of the cluster-wide settings.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, word};
use crate::output::table::pairs;

#[derive(Debug, Serialize, JsonSchema)]
pub struct SettingsView {
    /// In packets per second and host.
    pub bfd_budget: u32,
    pub mode: String,
    /// Whether a network is extended to an XCP-ng pool when one of its VMs arrives there.
    pub auto_extend: bool,
}

impl From<v1::Settings> for SettingsView {
    fn from(settings: v1::Settings) -> Self {
        Self {
            bfd_budget: settings.bfd_budget,
            mode: word!(Mode, "MODE_", settings.mode),
            auto_extend: settings.auto_extend,
        }
    }
}

impl View for SettingsView {
    const KIND: &'static str = "Settings";
    const COLUMNS: &'static [&'static str] = &["BFD BUDGET", "MODE"];

    fn cells(&self) -> Vec<String> {
        vec![self.bfd_budget.to_string(), self.mode.clone()]
    }

    fn text(&self) -> String {
        pairs(&[
            ("BFD budget", format!("{} packets/s per host", self.bfd_budget)),
            ("mode", self.mode.replace('_', "-")),
            ("auto-extend", if self.auto_extend { "on" } else { "off" }.into()),
        ])
    }
}
