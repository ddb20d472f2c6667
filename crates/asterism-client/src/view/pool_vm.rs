//! The view of a VM in an XCP-ng pool that has an interface on a network.

use std::collections::BTreeMap;

generated!("pool_vm");

/// The maximum number of VMs named per pool. Further VMs are only counted.
const NAMED: usize = 10;

impl PoolVmView {
    fn text(&self) -> String {
        let kind = if self.kind == "vm" { String::new() } else { format!("{} ", self.kind) };
        let plugged = if self.is_plugged { "" } else { " (unplugged)" };
        format!("{kind}{}{plugged}", self.name)
    }
}

/// `web, db (unplugged) and 3 more in pool xcp; mail in pool other`
pub fn listed(vms: &[PoolVmView]) -> String {
    let mut pools: BTreeMap<&str, Vec<&PoolVmView>> = BTreeMap::new();
    for vm in vms {
        pools.entry(&vm.pool).or_default().push(vm);
    }
    let of_pool = |(pool, vms): (&str, Vec<&PoolVmView>)| {
        let named = vms.iter().filter(|vm| !vm.name.is_empty()).take(NAMED);
        let named: Vec<String> = named.map(|vm| vm.text()).collect();
        let who = match (named.as_slice(), vms.len() - named.len()) {
            ([], 1) => "1 VM".to_owned(),
            ([], count) => format!("{count} VMs"),
            (named, 0) => named.join(", "),
            (named, more) => format!("{} and {more} more", named.join(", ")),
        };
        format!("{who} in pool {pool}")
    };
    pools.into_iter().map(of_pool).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use asterism_api::v1;

    use super::*;

    #[test]
    fn vms_are_listed_by_pool() {
        let vm = |pool: &str, name: &str, kind: v1::pool_vm::Kind, is_plugged| {
            let (pool, name) = (pool.into(), name.into());
            PoolVmView::from(v1::PoolVm { pool, name, kind: kind.into(), is_plugged, ..Default::default() })
        };
        let mut vms = vec![
            vm("b", "web", v1::pool_vm::Kind::Vm, true),
            vm("b", "nightly", v1::pool_vm::Kind::Snapshot, false),
            vm("a", "", v1::pool_vm::Kind::Vm, true),
        ];
        assert_eq!(listed(&vms), "1 VM in pool a; web, snapshot nightly (unplugged) in pool b");
        vms.extend((0..9).map(|number| vm("b", &format!("vm{number}"), v1::pool_vm::Kind::Vm, true)));
        assert!(listed(&vms).ends_with("vm7 and 1 more in pool b"), "{}", listed(&vms));
    }
}
