//! The DHCPv4 server of a network with a subnet (RFC 2131), without I/O (ADR 64).
//!
//! A [`Server`] keeps nothing about a request: each interface has its address in the replicated state. So any
//! leader gives the same answer, and no guest can use addresses up.
//!
//! | file | job |
//! |---|---|
//! | `request.rs` | reads the frame of a guest, which is untrusted |
//! | `reply.rs` | writes the frame of an answer |
//! | `duplicates.rs` | finds VMs that use one address |

mod duplicates;
mod reply;
mod request;

use std::net::Ipv4Addr;

use asterism_model::{
    PrivateNetwork, Shared,
    addresses::{Assignments, Subnet},
    firewall::Mac,
};

use self::request::{Message, Request};
pub use self::{
    duplicates::{Duplicate, Interface, duplicates},
    reply::{LEASE_S, REBINDING_S, RENEWAL_S},
    request::MAX_FRAME_BYTES,
};

/// All that the answers of one network depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    pub subnet: Shared<Subnet>,
    pub assignments: Shared<Assignments>,
    pub mtu: u16,
}

/// A frame for the guest that has asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub kind: AnswerKind,
    pub frame: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnswerKind {
    /// The guest has no address, and may take this one.
    Offer(Ipv4Addr),
    /// The guest may use this address.
    Ack(Ipv4Addr),
    /// The guest has asked for a wrong address, and must start again.
    Nak,
    /// The MAC address of the server, which the guest needs for a renewal.
    Arp,
}

impl Server {
    /// `None` for a network without a subnet.
    pub fn of(network: &PrivateNetwork) -> Option<Self> {
        let (subnet, assignments) =
            (network.addresses.subnet.clone()?, network.addresses.assignments.clone());
        Some(Self { subnet, assignments, mtu: network.mtu })
    }

    /// The answer to a frame from the interface with the MAC address `client`, if it needs one.
    pub fn answer(&self, client: Mac, frame: &[u8]) -> Option<Answer> {
        match request::parse(client, frame)? {
            Request::Arp { sender, target } => (target == self.subnet.server())
                .then(|| Answer { kind: AnswerKind::Arp, frame: reply::arp(client, sender, target) }),
            Request::Dhcp(message) => {
                let kind = self.decide(client, &message)?;
                Some(Answer { kind, frame: reply::dhcp(self, client, &message, kind) })
            }
        }
    }

    fn decide(&self, client: Mac, message: &Message<'_>) -> Option<AnswerKind> {
        let assigned = self.assignments.address_of(client);
        match message.kind {
            request::DISCOVER => assigned.map(AnswerKind::Offer),
            // The guest has chosen the offer of another server.
            request::REQUEST if message.server.is_some_and(|it| it != self.subnet.server()) => None,
            request::REQUEST => {
                let wanted = message.requested.unwrap_or(message.own);
                Some(if assigned == Some(wanted) { AnswerKind::Ack(wanted) } else { AnswerKind::Nak })
            }
            // An interface keeps its address also if it releases or declines it.
            _ => None,
        }
    }
}
