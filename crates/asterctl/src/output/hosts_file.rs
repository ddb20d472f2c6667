//! The addresses of VMs as lines of `/etc/hosts`.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::addresses::host_name;

use crate::view::vm::VmView;

/// One line for each interface that has an address in a subnet: `ADDRESS VM.DOMAIN VM`. `domains` has those
/// of the networks; a network without one gives its own name. Also returns the names that several VMs share.
pub fn lines(vms: &[VmView], domains: &BTreeMap<String, String>) -> (String, BTreeSet<String>) {
    // A migrating VM has two ports.
    let mut entries = BTreeMap::<_, BTreeMap<&String, &String>>::new();
    for vm in vms {
        let name = [&vm.name, &vm.vm, &vm.port].into_iter().find_map(|text| host_name(text));
        let domain = domains.get(&vm.network).cloned().or_else(|| host_name(&vm.network));
        if let Some((key, address)) = domain.zip(name).zip(vm.address()) {
            entries.entry(key).or_default().insert(address, if vm.vm.is_empty() { &vm.mac } else { &vm.vm });
        }
    }
    let lines = entries.iter().flat_map(|((domain, name), all)| {
        all.keys().map(move |address| format!("{address}\t{name}.{domain} {name}\n"))
    });
    let shared = entries.iter().filter(|(_, all)| BTreeSet::from_iter(all.values()).len() > 1);
    (lines.collect(), shared.map(|((domain, name), _)| format!("{name}.{domain}")).collect())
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
        let vms = Vec::from_iter(vms.into_iter().map(VmView::from));
        assert_eq!(lines(&vms, &BTreeMap::new()), (expected.into(), BTreeSet::new()));
    }

    #[test]
    fn a_line_has_the_address_in_use_and_the_domain_and_namesakes_are_reported() {
        let vms = [("db", "10.0.0.1"), ("DB", "10.0.0.2")].map(|(name, address)| {
            VmView::from(v1::VmInterface {
                vm: name.into(),
                network: "blue".into(),
                assigned_address: Some("10.0.0.9".into()),
                address_in_use: Some(address.into()),
                ..Default::default()
            })
        });
        let (text, shared) = lines(&vms, &[("blue".into(), "shop.internal".into())].into());
        assert_eq!(text, "10.0.0.1\tdb.shop.internal db\n10.0.0.2\tdb.shop.internal db\n");
        assert_eq!(shared, ["db.shop.internal".into()].into());
    }
}
