//! The assigned addresses of VMs as lines of `/etc/hosts`.

use std::collections::BTreeSet;

use crate::view::vm::VmView;

/// The longest part of a host name (RFC 1035 §2.3.4).
const MAX_LABEL: usize = 63;

/// One line for each interface that has an assigned address: `ADDRESS VM.NETWORK VM`.
pub fn lines(vms: &[VmView]) -> String {
    // A migrating VM has two ports.
    let entries = BTreeSet::from_iter(vms.iter().filter_map(|it| {
        let name = [&it.name, &it.vm, &it.port].into_iter().find_map(|text| label(text))?;
        Some((label(&it.network)?, name, it.assigned_address.as_ref()?))
    }));
    entries.iter().map(|(network, name, address)| format!("{address}\t{name}.{network} {name}\n")).collect()
}

/// A text as a part of a host name. Whoever names a VM must not be able to add lines or other names, or to
/// take `localhost`.
fn label(text: &str) -> Option<String> {
    let words =
        Vec::from_iter(text.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty()));
    let joined = format!("{:.MAX_LABEL$}", words.join("-").to_ascii_lowercase());
    let label = joined.trim_end_matches('-');
    // Resolvers take a number for an address. Proxmox VE numbers its VMs.
    let prefix = if label.bytes().all(|it| it.is_ascii_digit()) || label == "localhost" { "vm-" } else { "" };
    (!label.is_empty()).then(|| format!("{:.MAX_LABEL$}", [prefix, label].concat()))
}

#[cfg(test)]
mod tests {
    use asterism_api::v1;

    use super::*;

    #[test]
    fn each_address_gets_one_line_whatever_the_name_is() {
        let names =
            ["Web 01 (copy)", "db\n10.0.0.1 bank.example", "localhost", "100", "数据", "Web 01 (copy)"];
        let mut vms =
            Vec::from_iter(names.iter().zip([1, 2, 3, 4, 5, 1]).map(|(name, last)| v1::VmInterface {
                name: (*name).into(),
                network: "blue".into(),
                port: "vif1.0".into(),
                assigned_address: Some(format!("192.168.7.{last}")),
                ..Default::default()
            }));
        vms.push(v1::VmInterface { name: "other".into(), network: "red".into(), ..Default::default() });
        let expected = "\
192.168.7.2\tdb-10-0-0-1-bank-example.blue db-10-0-0-1-bank-example
192.168.7.5\tvif1-0.blue vif1-0
192.168.7.4\tvm-100.blue vm-100
192.168.7.3\tvm-localhost.blue vm-localhost
192.168.7.1\tweb-01-copy.blue web-01-copy
";
        assert_eq!(lines(&Vec::from_iter(vms.into_iter().map(VmView::from))), expected);
    }
}
