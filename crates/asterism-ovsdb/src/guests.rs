//! What is plugged into networks' bridges: VMs' interfaces, as the software that runs the VMs describes them.

use asterism_model::{BridgeOwner, ObservedGuest};

use crate::{barriers::is_protected_by_others, row::Row};

/// `Interface.type` of devices whose MTU is that of the VM's interface. Tunnels and patch ports have none of
/// their own, and with DPDK only the VM knows it.
const KINDS: [&str; 6] = ["", "system", "internal", "tap", "afxdp", "afxdp-nonpmd"];
/// Keys of `Interface.external_ids` with the VM's id: XCP-ng and XenServer, libvirt, OpenStack.
const VM_KEYS: [&str; 3] = ["xs-vm-uuid", "vm-id", "vm-uuid"];
/// The same for the VM's interface.
const INTERFACE_KEYS: [&str; 2] = ["xs-vif-uuid", "iface-id"];
const MAC_KEY: &str = "attached-mac";

/// The name and the description of an interface; `None` for tunnels and patch ports.
pub fn guest(port: &Row, interface: &Row, owner: BridgeOwner) -> Option<(String, ObservedGuest)> {
    let name = interface.text("name");
    let of =
        |keys: &[&str]| keys.iter().find_map(|key| interface.get("external_ids", key)).unwrap_or_default();
    let (number, device) = by_proxmox(name).unzip();
    let text = |written: &str, named: Option<&str>| {
        named.filter(|_| written.is_empty()).unwrap_or(written).to_owned()
    };
    let reported = |column| Some(interface.text(column)).filter(|text| !text.is_empty());
    let guest = ObservedGuest {
        mtu: mtu(interface, owner),
        mac: of(&[MAC_KEY]).to_ascii_lowercase(),
        vm: text(of(&VM_KEYS), number),
        interface: text(of(&INTERFACE_KEYS), device),
        // VLAN 0 is none.
        vlan: port.integer("tag").and_then(|tag| u16::try_from(tag).ok()).filter(|tag| *tag != 0),
        is_protected: is_protected_by_others(port),
        is_link_up: reported("link_state").map(|state| state == "up"),
        error: reported("error").map(str::to_owned),
    };
    let is_plugged = KINDS.contains(&interface.text("type")) || !guest.vm.is_empty();
    is_plugged.then(|| (name.to_owned(), guest))
}

/// Whether an interface has the keys or the name that hypervisors give to those of VMs.
pub(crate) fn is_of_vm(interface: &Row) -> bool {
    let name = interface.text("name");
    let mut keys = VM_KEYS.into_iter().chain(INTERFACE_KEYS).chain([MAC_KEY]);
    keys.any(|key| interface.get("external_ids", key).is_some())
        || ["tap", "vif", "vnet"].iter().any(|prefix| name.starts_with(prefix))
        || by_proxmox(name).is_some()
}

fn mtu(interface: &Row, owner: BridgeOwner) -> Option<u16> {
    // A network's MTU is given to a VM's `vif1.0`, and not to the `tap1.0` that is used until the VM has
    // loaded its drivers.
    let is_stand_in = owner != BridgeOwner::Ours && interface.text("name").starts_with("tap");
    let mtu = interface.integer("mtu").filter(|_| KINDS.contains(&interface.text("type")) && !is_stand_in)?;
    Some(u16::try_from(mtu).unwrap_or(u16::MAX))
}

/// The VM's number and its interface in a name that Proxmox VE gives: `tap100i0`, `veth100i0` for a
/// container, and `fwln100o0` or `fwpr100p0` behind its firewall.
fn by_proxmox(name: &str) -> Option<(&str, &str)> {
    let numbers = [("tap", 'i'), ("veth", 'i'), ("fwln", 'o'), ("fwpr", 'p')]
        .into_iter()
        .find_map(|(prefix, middle)| name.strip_prefix(prefix).and_then(|rest| rest.split_once(middle)));
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    numbers.filter(|(vm, device)| is_number(vm) && is_number(device))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_proxmox_tell_the_vm() {
        assert_eq!(by_proxmox("tap100i0"), Some(("100", "0")));
        assert_eq!(by_proxmox("fwpr7p12"), Some(("7", "12")));
        assert_eq!(by_proxmox("fwln100o1"), Some(("100", "1")));
        assert_eq!(by_proxmox("veth101i0"), Some(("101", "0")));
        for other in ["tap1.0", "tapi0", "tap100i", "vif1.0", "fwln100i0", "tap12345678-9a", "tap1i2i3"] {
            assert_eq!(by_proxmox(other), None, "{other}");
        }
    }
}
