//! A network definition for `virsh net-define`.

use std::fmt::Write as _;

use anyhow::Result;

use super::svg::escape;
use crate::{exit::usage, view::network::NetworkView};

/// Renders a definition that attaches VMs to the network's bridge.
///
/// # Errors
/// The bridge is unknown, or differs between pools.
pub fn render(network: &NetworkView) -> Result<String> {
    let bridges = network.bridges();
    let [bridge] = bridges.as_slice() else {
        let problem = match bridges.as_slice() {
            [] => "the replica runs a version that does not report the bridge".to_owned(),
            several => format!("its pools have different bridges: {}", several.join(", ")),
        };
        return Err(usage(format!("no libvirt definition of network `{}`: {problem}", network.name)));
    };
    let mut text = String::from("<network>\n");
    let _ = writeln!(text, "  <name>{}</name>", escape(&network.name));
    text.push_str("  <forward mode=\"bridge\"/>\n");
    let _ = writeln!(text, "  <bridge name=\"{}\"/>", escape(bridge));
    text.push_str("  <virtualport type=\"openvswitch\"/>\n</network>\n");
    Ok(text)
}

#[cfg(test)]
mod tests {
    use asterism_api::v1;

    use super::*;

    #[test]
    fn pools_with_different_bridges_have_no_common_definition() {
        let pools = ["xcp", "p1"].map(|pool| (pool.to_owned(), v1::PoolAttachment::default()));
        let bridges = [("xcp".to_owned(), "xapi3".to_owned()), ("p1".to_owned(), "ast1".to_owned())];
        let network = v1::Network { name: "blue".into(), pools: pools.into(), ..Default::default() };
        let why = |network: v1::Network| render(&NetworkView::from(network)).unwrap_err().to_string();
        let refused = why(v1::Network { bridges: bridges.into(), ..network.clone() });
        assert!(refused.ends_with("its pools have different bridges: ast1, xapi3"), "{refused}");
        assert!(why(network).contains("version"));
    }
}
