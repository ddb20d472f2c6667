//! The views of a network's subnet, its declared interfaces and its addresses.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::{Row, View, time_short};
use crate::output::table::{first_names, list};

generated!("subnet");

/// The most entries of a list that `network show` prints.
const SHOWN: usize = 20;

impl SubnetView {
    /// The rows of `network show`, without those that are not set.
    pub(super) fn rows(&self) -> Vec<(&'static str, String)> {
        let Self { prefix, server, size, used, .. } = self;
        let entries = |map: &BTreeMap<String, String>| {
            first_names(&Vec::from_iter(map.iter().map(|(key, address)| format!("{key}={address}"))), SHOWN)
        };
        let boot_server = self.boot_server.as_ref().map(|it| format!(" from {it}")).unwrap_or_default();
        let mut rows = vec![
            ("subnet", format!("{prefix}, {used} of {size} addresses taken, DHCP from {server}")),
            ("range", self.range.clone().unwrap_or_default()),
            ("reserved", first_names(&self.reserved, SHOWN)),
            ("router", self.router.clone().unwrap_or_default()),
            ("unrouted", first_names(&self.unrouted, SHOWN)),
            ("routes", entries(&self.routes)),
            ("dns", first_names(&self.dns, SHOWN)),
            ("domain", self.domain.clone().unwrap_or_default()),
            ("boot file", self.boot_file.clone().unwrap_or_default() + &boot_server),
            ("pins", entries(&self.pins)),
        ];
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }
}

/// A declared interface with its name.
#[derive(Debug, Serialize, JsonSchema)]
pub struct InterfaceView {
    pub name: String,
    #[serde(flatten)]
    pub interface: DeclaredInterfaceView,
}

impl Row for InterfaceView {
    const COLUMNS: &'static [&'static str] = &["INTERFACE", "MAC", "ADDRESS", "TAGS"];

    fn cells(&self) -> Vec<String> {
        let DeclaredInterfaceView { mac, tags, assigned_address, .. } = &self.interface;
        vec![self.name.clone(), mac.clone(), assigned_address.clone().unwrap_or_default(), tags.join(",")]
    }
}

impl View for InterfaceView {
    const KIND: &'static str = "Interface";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}

impl Row for HeldAddressView {
    const COLUMNS: &'static [&'static str] = &["ADDRESS", "VM", "MAC", "STATE", "PIN"];

    fn cells(&self) -> Vec<String> {
        let since = self.since.as_ref().map(|at| format!(" since {}", time_short(at))).unwrap_or_default();
        let (state, pin) = (self.state.clone() + &since, self.pin.clone().unwrap_or_default());
        vec![self.address.clone(), self.name.clone(), self.mac.clone(), state, pin]
    }
}

impl View for HeldAddressView {
    const KIND: &'static str = "Address";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}
