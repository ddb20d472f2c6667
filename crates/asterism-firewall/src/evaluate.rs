//! Tells what the flows do with the first packet of a connection, and why.

use std::{fmt, net::IpAddr};

use asterism_model::{
    Name,
    firewall::{Action, Mac, Prefix, Rule, Service},
};

use crate::{
    Policy,
    policy::{Groups, Station},
    table::packet::{BRIDGES, FAMILIES, Family, VRRP},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attempt {
    pub from: End,
    pub to: End,
    pub traffic: Traffic,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct End {
    /// `None` for a machine behind a gateway.
    pub mac: Option<Mac>,
    /// `None` for an address that the VM may use, and that is in no prefix.
    pub ip: Option<IpAddr>,
}

/// A protocol, with the target's port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Traffic {
    Tcp(u16),
    Udp(u16),
    Icmp,
    /// Another IP protocol.
    Protocol(u8),
    /// No IP.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// In mode `enforce`.
    pub allowed: bool,
    pub reason: Reason,
    /// A multicast that is allowed, but not for all VMs.
    pub is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    Rule(Name),
    Default,
    /// DHCP with a router or the outside needs no rule.
    Dhcp,
    /// Neither do VRRP and spanning tree.
    BetweenRouters,
    /// No other VM may serve DHCP.
    NotRouter,
    /// The sender may not use its IP address.
    UndeclaredAddress,
}

impl Policy {
    /// A multicast is allowed if any VM gets it.
    pub fn evaluate(&self, attempt: &Attempt) -> Verdict {
        let others =
            self.receivers.iter().filter(|mac| attempt.is_multicast() && Some(**mac) != attempt.from.mac);
        let verdicts = Vec::from_iter(others.map(|mac| self.evaluate_for(attempt, Some(*mac))));
        match verdicts.iter().min_by_key(|verdict| !verdict.allowed) {
            Some(best) => Verdict {
                is_partial: verdicts.iter().any(|other| other.allowed != best.allowed),
                ..best.clone()
            },
            None => self.evaluate_for(attempt, attempt.to.mac),
        }
    }

    fn evaluate_for(&self, attempt: &Attempt, receiver: Option<Mac>) -> Verdict {
        let Attempt { from, to, traffic } = *attempt;
        let (sender, receiver) = (self.station(from.mac), self.station(receiver));
        let families = match from.ip.or(to.ip) {
            Some(ip) => std::slice::from_ref(Family::of(ip)),
            None => &FAMILIES,
        };
        let asks_dhcp = families.iter().any(|family| traffic == Traffic::Udp(family.dhcp_server));
        let has_no_lease = asks_dhcp && from.ip == Some([0_u8; 4].into());
        if !has_no_lease && from.ip.is_some_and(|ip| !self.may_use_part(&sender, ip.into())) {
            return verdict(false, Reason::UndeclaredAddress);
        }
        if !sender.is_guest() && receiver.is_router && to.mac == Some(BRIDGES) && traffic == Traffic::Other {
            return verdict(true, Reason::BetweenRouters);
        }
        let [source, target] =
            [(sender, from.ip), (receiver, to.ip)].map(|(it, ip)| self.party(&it, ip.map(Into::into)));
        let rules = self.firewall.policy().rules.iter().zip(&self.ends);
        let rules = rules.filter(|(_, [from, to])| source.is_in(*from) && target.is_in(*to));
        self.decide([source, target], families, traffic, rules.map(|(rule, _)| rule))
    }

    /// How the rules see a machine that uses an address of this prefix, and of no longer one.
    pub(crate) fn party(&self, station: &Station, address: Option<Prefix>) -> Party {
        let by_address = address.map_or(0, |it| self.prefixes_for(station.is_guest()).groups_around(it));
        let outside = if station.is_outside() { self.outside } else { 0 };
        Party {
            groups: station.groups | by_address | outside,
            is_guest: station.is_guest(),
            is_router: station.is_router,
        }
    }

    /// Decides about traffic from a permitted address. `rules` match both ends, and are in their order.
    pub(crate) fn decide<'a>(
        &self,
        [source, target]: [Party; 2],
        families: &[Family],
        traffic: Traffic,
        mut rules: impl Iterator<Item = &'a Rule>,
    ) -> Verdict {
        let server = families.iter().find_map(|family| {
            let asks = (traffic == Traffic::Udp(family.dhcp_server)).then_some(target);
            asks.or((traffic == Traffic::Udp(family.dhcp_client)).then_some(source))
        });
        if let Some(server) = server {
            return verdict(!server.is_guest, if server.is_guest { Reason::NotRouter } else { Reason::Dhcp });
        }
        let (action, reason) = match rules.find(|rule| rule.ports.iter().any(|it| traffic.is_in(*it))) {
            Some(rule) => (rule.action, Reason::Rule(rule.name.clone())),
            None if !source.is_guest
                && target.is_router
                && traffic == Traffic::Protocol(VRRP.value as u8) =>
            {
                (Action::Allow, Reason::BetweenRouters)
            }
            None => (self.firewall.policy().default, Reason::Default),
        };
        verdict(action == Action::Allow, reason)
    }

    /// Whether a machine may send from any address of this prefix.
    pub(crate) fn may_use_part(&self, station: &Station, prefix: Prefix) -> bool {
        let declared = station.declared_by.iter().flat_map(|it| &self.declared[it]).copied();
        let link_local = Prefix::new([0xfe80, 0, 0, 0, 0, 0, 0, 0_u16].into(), 10);
        station.declared_by.is_empty()
            || declared.chain(link_local).any(|own| own.contains(prefix) || prefix.contains(own))
    }
}

fn verdict(allowed: bool, reason: Reason) -> Verdict {
    Verdict { allowed, reason, is_partial: false }
}

/// All that a decision needs to know about one end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Party {
    groups: Groups,
    is_guest: bool,
    is_router: bool,
}

impl Party {
    /// Whether the `from` or `to` of a rule matches. `any` has no bit.
    pub fn is_in(self, end: Groups) -> bool {
        self.groups & end == end
    }

    pub fn has_same_rights(self, other: Self) -> bool {
        (self.is_guest, self.is_router) == (other.is_guest, other.is_router)
    }
}

impl Attempt {
    /// Also true for a broadcast.
    pub fn is_multicast(&self) -> bool {
        self.to.mac.is_some_and(Mac::is_multicast)
    }
}

impl Traffic {
    fn is_in(self, service: Service) -> bool {
        match service {
            Service::Any => true,
            Service::Tcp(ports) => matches!(self, Self::Tcp(port) if ports.contains(port)),
            Service::Udp(ports) => matches!(self, Self::Udp(port) if ports.contains(port)),
            Service::Protocol(number) => self == Self::Protocol(number),
            Service::Icmp => self == Self::Icmp,
        }
    }
}

impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(port) => write!(f, "tcp/{port}"),
            Self::Udp(port) => write!(f, "udp/{port}"),
            Self::Icmp => f.write_str("icmp"),
            Self::Protocol(number) => Service::Protocol(*number).fmt(f),
            Self::Other => f.write_str("other"),
        }
    }
}
