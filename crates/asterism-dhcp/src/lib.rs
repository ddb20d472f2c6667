//! The DHCPv4 server of a network with a subnet (RFC 2131), without I/O (ADR 64).
//!
//! No answer depends on an earlier request: each interface has its lease in the replicated state. So any
//! leader gives the same answer, and no guest can use addresses up.
//!
//! | file | job |
//! |---|---|
//! | `request.rs` | reads the frame of a guest, which is untrusted |
//! | `reply.rs` | writes the frames of an answer |
//! | `exchanges.rs` | remembers what each guest was last told |
//! | `guests.rs` | derives from that, and from ARP, what each guest has |
//! | `findings.rs` | finds the guests that lack what they should have |
//! | `duplicates.rs` | finds VMs that use one address |

mod duplicates;
mod exchanges;
mod findings;
mod guests;
mod reply;
mod request;

use std::net::Ipv4Addr;

use asterism_model::{
    PrivateNetwork, Shared,
    addresses::{Addresses, Assignment, Lease, Subnet},
    firewall::{Firewall, Mac},
};

use self::request::{Message, Request};
pub use self::{
    duplicates::{Duplicate, duplicates},
    exchanges::{Exchange, Exchanges},
    findings::{Finding, OVERDUE_S, Obstacle, findings},
    guests::{Interface, report},
    reply::{LEASE_S, REBINDING_S, RENEWAL_S},
    request::MAX_FRAME_BYTES,
};

/// All that the answers of one network depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    pub subnet: Shared<Subnet>,
    /// The address from which it answers.
    pub address: Ipv4Addr,
    pub addresses: Addresses,
    /// The network's members.
    pub record: Firewall,
    pub mtu: u16,
    pub has_gateway: bool,
}

/// What the server does with a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub kind: AnswerKind,
    /// For the guest that has asked.
    pub frames: Vec<Vec<u8>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnswerKind {
    /// The guest has no address, and may take this lease.
    Offer(Lease),
    /// The guest has no address, and must wait for one. It gets no frame.
    NoOffer,
    /// The guest may use this lease.
    Ack(Lease),
    /// The guest must start again. It has this address now, if it was renewing one.
    Nak(Option<Ipv4Addr>),
    /// The guest has an address by other means, and gets only the settings.
    Settings(Ipv4Addr),
    /// The guest has found that another machine uses this address. It gets no frame.
    Declined(Ipv4Addr),
    /// The guest has given up its address, which stays assigned to it. It gets no frame.
    Released,
    /// The MAC address of the server, which the guest needs for a renewal.
    Arp,
}

impl Server {
    /// `None` for a network without a subnet.
    pub fn of(network: &PrivateNetwork) -> Option<Self> {
        let server = Self::new(&network.addresses, network.member_record()?, network.mtu)?;
        Some(Self { has_gateway: network.gateway.is_some(), ..server })
    }

    /// The server of a network without a gateway. `None` if it has no subnet.
    pub fn new(addresses: &Addresses, record: &Firewall, mtu: u16) -> Option<Self> {
        let (subnet, address) = addresses.subnet.clone().zip(addresses.server())?;
        Some(Self {
            subnet,
            address,
            addresses: addresses.clone(),
            record: record.clone(),
            mtu,
            has_gateway: false,
        })
    }

    /// The answer to a frame from the interface with the MAC address `client`, if it is a request.
    pub fn answer(&self, client: Mac, frame: &[u8]) -> Option<Answer> {
        match request::parse(client, frame)? {
            Request::Arp { sender, target } => self
                .answers_at(target)
                .then(|| Answer { kind: AnswerKind::Arp, frames: vec![reply::arp(client, sender, target)] }),
            Request::Dhcp(message) => {
                let kind = self.decide(client, &message)?;
                Some(Answer { kind, frames: reply::dhcp(self, client, &message, kind) })
            }
        }
    }

    /// What the interface gets if it asks now.
    pub fn lease(&self, mac: Mac) -> Option<Lease> {
        let assignment = self.assignment(mac)?;
        if self.addresses.has_leases() {
            return assignment.offered;
        }
        let routes = self.subnet.routes_for(&self.record, mac, assignment.address?);
        Some(Lease::new(assignment.address?, &self.subnet, self.address, &routes))
    }

    pub fn assignment(&self, mac: Mac) -> Option<&Assignment> {
        self.addresses.assignments.get(mac)
    }

    /// The other leases that the interface's guest may still have.
    fn earlier(&self, mac: Mac) -> &[Lease] {
        self.assignment(mac).map_or(&[], |it| &it.earlier)
    }

    fn answers_at(&self, address: Ipv4Addr) -> bool {
        address == self.address || self.addresses.servers().contains(&address)
    }

    /// Whether the server answers at an address that a machine behind the gateway may have.
    fn hides(&self, address: Ipv4Addr) -> bool {
        self.has_gateway && !self.subnet.dynamic_range().contains(address) && self.answers_at(address)
    }

    fn decide(&self, client: Mac, message: &Message<'_>) -> Option<AnswerKind> {
        // The leader is about to record that it runs, and may give it another address then.
        if self.record.members.get(&client).is_some_and(|member| member.is_halted) {
            return None;
        }
        let lease = self.lease(client);
        match message.kind {
            request::DISCOVER => Some(lease.map_or(AnswerKind::NoOffer, AnswerKind::Offer)),
            // The guest has chosen the offer of another server.
            request::REQUEST if message.server.is_some_and(|it| !self.answers_at(it)) => None,
            request::REQUEST => {
                let wanted = message.requested.or(message.own);
                let granted =
                    lease.filter(|it| Some(it.address) == wanted && !self.must_restart(client, *it, message));
                Some(granted.map_or(AnswerKind::Nak(message.own), AnswerKind::Ack))
            }
            request::DECLINE => message.requested.map(AnswerKind::Declined),
            request::RELEASE => Some(AnswerKind::Released),
            request::INFORM => message.own.map(AnswerKind::Settings),
            _ => None,
        }
    }

    /// Whether a guest that keeps its address would not apply the rest of the lease at a renewal. A client
    /// may stay connected to the server's earlier address, and dhclient sets routes and mask only when it
    /// starts.
    fn must_restart(&self, client: Mac, lease: Lease, message: &Message<'_>) -> bool {
        let is_missed = |earlier: &Lease| {
            earlier.server != lease.server
                || message.is_dhclient && (earlier.routes, earlier.length) != (lease.routes, lease.length)
        };
        self.earlier(client).iter().any(|it| Some(it.address) == message.own && is_missed(it))
    }
}
