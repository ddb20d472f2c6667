//! Adds the decision of a network's firewall to a trace.

use std::{net::IpAddr, str::FromStr};

use asterism_api::v1::{self, evaluate_firewall_request as request, problem};
use asterism_model::firewall::Service;

use super::End;
use crate::view::{firewall::FirewallVerdictView, trace::TraceView};

/// What a firewall needs to know beside the two ends.
#[derive(Debug, Clone, Copy, Default)]
pub struct Connection {
    pub service: Option<OneService>,
    pub from_address: Option<IpAddr>,
    pub to_address: Option<IpAddr>,
}

/// A protocol without ports, or a single port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OneService {
    Tcp(u16),
    Udp(u16),
    Icmp,
    Protocol(u8),
}

impl FromStr for OneService {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(Service::Tcp(ports)) if ports.first == ports.last => Ok(Self::Tcp(ports.first)),
            Ok(Service::Udp(ports)) if ports.first == ports.last => Ok(Self::Udp(ports.first)),
            Ok(Service::Icmp) => Ok(Self::Icmp),
            Ok(Service::Protocol(number)) => Ok(Self::Protocol(number)),
            _ => Err(format!(
                "`{text}` is not valid: expected icmp, or one port as in tcp/22 and udp/53, or a protocol as in vrrp"
            )),
        }
    }
}

impl Connection {
    pub(super) fn request(
        self,
        network: &str,
        [from, to]: [(&End, &v1::VmInterface); 2],
    ) -> v1::EvaluateFirewallRequest {
        let service = self.service.map(|service| match service {
            OneService::Tcp(port) => format!("tcp/{port}"),
            OneService::Udp(port) => format!("udp/{port}"),
            OneService::Icmp => "icmp".into(),
            OneService::Protocol(number) => Service::Protocol(number).to_string(),
        });
        let (from, to) = (end(from, self.from_address), end(to, self.to_address));
        v1::EvaluateFirewallRequest { network: network.into(), from, to, service }
    }
}

pub(super) fn add_verdict(trace: &mut TraceView, verdict: FirewallVerdictView) {
    if verdict.refuses() {
        let problem = v1::Problem {
            severity: problem::Severity::Broken.into(),
            kind: problem::Kind::FirewallRefuses.into(),
            network: Some(trace.network.clone()),
            text: format!("firewall: {}", verdict.text),
            remedy: format!("see `asterctl firewall show {}`", trace.network),
            ..Default::default()
        };
        trace.problems.push(problem.into());
    }
    trace.firewall = Some(verdict);
}

fn end((end, interface): (&End, &v1::VmInterface), address: Option<IpAddr>) -> Option<request::End> {
    let own = interface.address_in_use.as_ref().or(interface.assigned_address.as_ref());
    let address = address.map(|it| it.to_string()).or(own.cloned());
    let v1::VmInterface { port, vm, mac, .. } = interface.clone();
    match end {
        End::Vm(_) => Some(request::End { port, vm, mac, address }),
        End::Gateway => Some(request::End { address, ..Default::default() }),
        End::Host(_) => None,
    }
}
