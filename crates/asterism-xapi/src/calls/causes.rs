//! Explains XAPI's refusals in an administrator's words. Pure.

use asterism_model::ObjectRef;

use crate::{failure::XapiFailure, records::Records};

/// The cause with its remedy, followed by XAPI's code.
pub(super) fn explain(failure: &XapiFailure, records: &Records) -> String {
    let pif = failure.params.iter().find_map(|it| records.pifs.get(&ObjectRef(it.clone()))?.uuid);
    let pif = pif.map_or_else(|| "UUID".to_owned(), |uuid| uuid.to_string());
    let cause = match failure.code.as_str() {
        "PIF_DOES_NOT_ALLOW_UNPLUG" => {
            &format!("its PIF must not be unplugged; run `xe pif-param-set uuid={pif} disallow-unplug=false`")
        }
        "TRANSPORT_PIF_NOT_CONFIGURED" => {
            &format!("the transport has no IPv4 address; set one with `xe pif-reconfigure-ip uuid={pif}`")
        }
        "PIF_CONFIGURATION_ERROR" => {
            &format!("the host could not configure PIF {pif}; see its /var/log/xensource.log")
        }
        "NETWORK_CONTAINS_PIF" => {
            &format!("the network still has a PIF; see `xe pif-list uuid={pif}`, and remove its VLAN or bond")
        }
        "VIF_IN_USE" | "NETWORK_CONTAINS_VIF" => {
            "a running VM uses the network; migrate it, or unplug its interface"
        }
        "OPENVSWITCH_NOT_ACTIVE" => {
            "a host does not use Open vSwitch; run `xe-switch-network-backend openvswitch` there, and reboot it"
        }
        "HA_IS_ENABLED" => "high availability forbids it; see `xe pool-ha-disable`",
        "REDO_LOG_IS_ENABLED" => "the redo log forbids it; see `xe pool-disable-redo-log`",
        "NOT_SUPPORTED_DURING_UPGRADE" => "the pool is being upgraded; finish the upgrade of all hosts",
        // The parameters of the following name the host or the permission.
        "HOST_OFFLINE" | "CANNOT_CONTACT_HOST" => {
            return format!("the master can't reach a host; start it or its toolstack: {failure}");
        }
        "RBAC_PERMISSION_DENIED" => return format!("the user needs the role pool operator: {failure}"),
        "SESSION_INVALID" => "the session had ended, and is renewed",
        _ => return format!("XAPI refuses with {failure}; see /var/log/xensource.log on the master"),
    };
    format!("{cause} ({})", failure.code)
}
