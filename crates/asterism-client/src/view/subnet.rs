//! The view of a network's subnet.

use crate::output::table::{first_names, names};

generated!("subnet");

impl SubnetView {
    /// The rows of `network show`, without those that are not set.
    pub(super) fn rows(&self) -> Vec<(&'static str, String)> {
        let Self { prefix, range, router, dns, pins, server, size, used } = self;
        let pins = Vec::from_iter(pins.iter().map(|(vm, address)| format!("{vm}={address}")));
        let mut rows = vec![
            ("subnet", format!("{prefix}, {used} of {size} addresses taken, DHCP from {server}")),
            ("range", range.clone().unwrap_or_default()),
            ("router", router.clone().unwrap_or_default()),
            ("dns", names(dns)),
            ("pins", first_names(&pins, 20)),
        ];
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }
}
