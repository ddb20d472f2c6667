//! Words the problem of a VM that is cut off by an address that it may not use.
//!
//! Only parsed addresses come from the guest, so it can't put text into a message.

use std::{collections::BTreeSet, fmt::Display};

use asterism_firewall::Forgery;
use asterism_model::{
    Name,
    firewall::{Firewall, Mac, Prefix, Selector},
};

/// The cause and the remedy for the interface with the MAC address `own`. `None` if the firewall admits the
/// addresses by now.
pub fn explain(network: &Name, firewall: &Firewall, own: Mac, forgery: Forgery) -> Option<[String; 2]> {
    let (mac, ip) = forgery.refused(firewall, own);
    if let Some(mac) = mac.filter(|mac| firewall.members.contains_key(mac)) {
        return Some([
            format!("its VM sends from MAC address {mac}, which belongs to {}", firewall.label(mac)),
            format!("set the guest's MAC address to {own}"),
        ]);
    }
    // This selector names one interface, whatever the names and tags of VMs are.
    let (vm, policy) = (Selector::Mac(own), firewall.policy());
    let (mut used, mut right, mut commands) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(mac) = mac {
        used.push(format!("MAC address {mac} instead of {own}"));
        right.push(format!("MAC address {own}"));
        commands.push(format!("`asterctl firewall macs {network} {vm} {}`", with(policy.macs.get(&vm), mac)));
    }
    if let Some(ip) = ip {
        used.push(format!("IP address {ip}, which is not in its `addresses`"));
        right.push(
            if policy.assigned_addresses { "its address by DHCP" } else { "a listed IP address" }.into(),
        );
        let all = with(policy.addresses.get(&vm), Prefix::from(ip));
        commands.push(format!("`asterctl firewall addresses {network} {vm} {all}`"));
    }
    let [used, right, commands] = [used, right, commands].map(|parts| parts.join(" and "));
    (!used.is_empty()).then(|| {
        [
            format!("its VM sends from {used}"),
            format!("if the VM may do that, run {commands}; otherwise give the guest {right}"),
        ]
    })
}

/// A command replaces the whole list, so it must repeat the present entries.
fn with<T: Display>(listed: Option<&BTreeSet<T>>, new: T) -> String {
    Vec::from_iter(listed.into_iter().flatten().chain([&new]).map(T::to_string)).join(" ")
}

#[cfg(test)]
mod tests {
    use asterism_model::firewall::Member;
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_command_keeps_the_listed_addresses_and_never_takes_that_of_another_vm() {
        let mac = |last| Mac([2, 0, 0, 0, 0, last]);
        let members = [(1, "web"), (2, "db")]
            .map(|(last, vm)| (mac(last), Member { vm: vm.into(), ..Member::default() }));
        let policy = json!({
            "mode": "enforce",
            "default": "allow",
            "addresses": { "mac:02:00:00:00:00:01": ["10.0.0.1"], "vm:web": ["10.0.1.0/24"] },
            "macs": { "mac:02:00:00:00:00:01": [mac(7)] },
        });
        let firewall = Firewall::new(serde_json::from_value(policy).unwrap(), members.into());
        let lines = [(9, "10.0.0.1"), (1, "10.0.0.22"), (9, "fd00::1"), (2, "10.0.0.1"), (7, "10.0.1.5")]
            .map(|(last, ip)| {
                let forgery = Forgery { mac: mac(last), ip: ip.parse().ok() };
                let found = explain(&"blue".parse().unwrap(), &firewall, mac(1), forgery);
                found.map_or("admitted".into(), |both| both.join("\n  "))
            });
        expect![[r#"
            its VM sends from MAC address 02:00:00:00:00:09 instead of 02:00:00:00:00:01
              if the VM may do that, run `asterctl firewall macs blue mac:02:00:00:00:00:01 02:00:00:00:00:07 02:00:00:00:00:09`; otherwise give the guest MAC address 02:00:00:00:00:01
            its VM sends from IP address 10.0.0.22, which is not in its `addresses`
              if the VM may do that, run `asterctl firewall addresses blue mac:02:00:00:00:00:01 10.0.0.1 10.0.0.22`; otherwise give the guest a listed IP address
            its VM sends from MAC address 02:00:00:00:00:09 instead of 02:00:00:00:00:01 and IP address fd00::1, which is not in its `addresses`
              if the VM may do that, run `asterctl firewall macs blue mac:02:00:00:00:00:01 02:00:00:00:00:07 02:00:00:00:00:09` and `asterctl firewall addresses blue mac:02:00:00:00:00:01 10.0.0.1 fd00::1`; otherwise give the guest MAC address 02:00:00:00:00:01 and a listed IP address
            its VM sends from MAC address 02:00:00:00:00:02, which belongs to db
              set the guest's MAC address to 02:00:00:00:00:01
            admitted"#]].assert_eq(&lines.join("\n"));
    }
}
