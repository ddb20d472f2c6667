//! The view of the cluster-wide settings.

use asterism_api::v1;

use super::{View, sharing::mode_word};
use crate::output::table::pairs;

generated!("settings");

impl SettingsView {
    fn default_tunnels(settings: &v1::Settings) -> Option<String> {
        mode_word(settings.default_tunnels())
    }
}

impl View for SettingsView {
    const KIND: &'static str = "Settings";

    fn text(&self) -> String {
        pairs(&[
            ("BFD budget", format!("{} packets/s per host", self.bfd_budget)),
            ("mode", self.mode.replace('_', "-")),
            ("auto-extend", if self.auto_extend { "on" } else { "off" }.into()),
            ("tunnels", format!("{} by default", self.default_tunnels.as_deref().unwrap_or("own"))),
            ("paths", if self.measure_paths == Some(true) { "measured" } else { "not measured" }.into()),
            (
                "max-revalidator",
                if self.set_max_revalidator == Some(true) { "set where unset" } else { "not set" }.into(),
            ),
        ])
    }
}
