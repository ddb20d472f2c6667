//! The harm, the words and the remedy of each finding about guests' leases.

use std::collections::BTreeSet;

use asterism_dhcp::{Finding, OVERDUE_S, Obstacle, RENEWAL_S, Server};
use asterism_model::{Listing, Name, problem::Harm};
use asterism_planner::verify::Kind;

pub fn judge(finding: Finding) -> (Harm, Kind) {
    match finding {
        Finding::NoAddress(_) | Finding::Declined(_) => (Harm::Loss, Kind::NoAddress),
        Finding::Kept(Obstacle::Full) | Finding::AsksAs(_) => (Harm::Risk, Kind::NoAddress),
        Finding::AlsoAsksAs(_) => (Harm::None, Kind::NoAddress),
        Finding::Apart => (Harm::Loss, Kind::OutdatedLease),
        Finding::KeepsAddress | Finding::KeepsServer(_) => (Harm::Risk, Kind::OutdatedLease),
        Finding::Kept(_) | Finding::Outdated => (Harm::Pending, Kind::OutdatedLease),
        Finding::KeepsSettings => (Harm::None, Kind::OutdatedLease),
        Finding::OtherAddress(_) | Finding::Silent => (Harm::None, Kind::OtherAddress),
    }
}

/// The words for the findings of one network.
pub struct Wording<'a> {
    pub network: &'a Name,
    pub server: &'a Server,
}

impl Wording<'_> {
    /// What follows the names of the ports, and the remedy.
    pub fn of(&self, finding: Finding, is_plural: bool) -> [String; 2] {
        let (s, has) = if is_plural { ("", "have") } else { ("s", "has") };
        let (renewal, overdue) = (RENEWAL_S / 60, OVERDUE_S / 60);
        let wait = format!("wait: most guests renew within {renewal} minutes; or restart their DHCP clients");
        let restart = "restart the guest's DHCP client, or change its fixed settings";
        let own_mac =
            "give the guest's bridge or container the interface's MAC address, or a fixed IP address";
        let network = self.network;
        let (text, remedy) = match finding {
            Finding::NoAddress(obstacle) => {
                (format!("get{s} no address: {}", self.cause(obstacle)), self.remedy(obstacle))
            }
            Finding::Kept(obstacle) => {
                (format!("keep{s} an earlier address: {}", self.cause(obstacle)), self.remedy(obstacle))
            }
            Finding::Apart => ("can't reach all other VMs with an earlier address or mask".into(), wait),
            Finding::Outdated => (format!("{has} yet to follow a change of the subnet"), wait),
            Finding::KeepsAddress => {
                (format!("{has} kept an earlier address or mask for over {overdue} minutes"), restart.into())
            }
            Finding::KeepsServer(address) => (
                format!("still renew{s} at {address}, so no VM reaches that address behind the gateway"),
                restart.into(),
            ),
            Finding::KeepsSettings => (
                format!("{has} kept earlier routes or DNS settings for over {overdue} minutes"),
                restart.into(),
            ),
            Finding::Declined(address) => (
                format!("decline{s} {address}, since another machine answers there"),
                format!(
                    "stop that machine, or add {address} to `asterctl network update {network} --reserve`"
                ),
            ),
            Finding::AsksAs(mac) => (
                format!(
                    "get{s} no address: the guest asks from {mac}, which is not the interface's MAC address"
                ),
                own_mac.into(),
            ),
            Finding::AlsoAsksAs(mac) => {
                (format!("also ask{s} for an address from {mac}, which gets no answer"), own_mac.into())
            }
            Finding::OtherAddress(address) => (
                format!("use{s} {address} instead of the assigned address"),
                format!(
                    "turn DHCP on in the guest, or pin the address with `asterctl network update {network} --pin`"
                ),
            ),
            Finding::Silent => (
                format!("{has} neither asked for an address nor used one of the subnet"),
                "check that the guest has a driver for the interface, and a DHCP client on it".into(),
            ),
        };
        [text, remedy]
    }

    pub fn enlarge(&self) -> String {
        let (network, option) =
            (self.network, if self.server.subnet.range.is_some() { "--range" } else { "--subnet" });
        format!(
            "enlarge it with `asterctl network update {network} {option}`, or free the addresses of removed VMs \
             with `asterctl address release {network} --absent`"
        )
    }

    fn cause(&self, obstacle: Obstacle) -> String {
        let Server { subnet, record, addresses, address, .. } = self.server;
        match obstacle {
            Obstacle::Full => format!("the range {} is full", subnet.dynamic_range()),
            Obstacle::HeldBy(holder) => {
                format!("{} has yet to give up the assigned one", record.label(holder))
            }
            Obstacle::Neighbours => {
                let outdated = addresses
                    .assignments
                    .leases()
                    .filter(|(_, lease)| lease.length > subnet.prefix.length() || lease.server != *address);
                let names = BTreeSet::from_iter(outdated.map(|(mac, _)| record.label(mac)));
                format!("the earlier leases of {} exclude the assigned one", Listing::from_iter(names))
            }
        }
    }

    fn remedy(&self, obstacle: Obstacle) -> String {
        match obstacle {
            Obstacle::Full => self.enlarge(),
            Obstacle::HeldBy(_) | Obstacle::Neighbours => format!(
                "wait {} minutes, or restart the DHCP clients of those VMs; `asterctl address release {} ADDRESS` \
                 ends the wait for one of them",
                RENEWAL_S / 60,
                self.network
            ),
        }
    }
}
