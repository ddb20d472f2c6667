//! The view of a network's place in shared tunnels.

use asterism_api::v1;
use asterism_model::Listing;

generated!("sharing");

impl SharingView {
    /// `shared with green, red; VLAN 3 inside the tunnels`
    pub fn text(&self) -> String {
        let more = (self.others as usize).saturating_sub(self.shared_with.len());
        let others = Listing { shown: self.shared_with.iter().collect(), more };
        let others = if others.is_empty() { "no other network yet".into() } else { others.to_string() };
        format!("shared with {others}; VLAN {} inside the tunnels", self.vlan)
    }
}

/// `None` from an older controller, which would refuse a document that is sent back with the field.
pub(super) fn mode_word(mode: v1::TunnelMode) -> Option<String> {
    match mode {
        v1::TunnelMode::Unspecified => None,
        v1::TunnelMode::Own => Some("own".into()),
        v1::TunnelMode::Shared => Some("shared".into()),
    }
}
