//! Remembers the last exchange of each guest with the server, during one leadership.

use std::{collections::BTreeMap, net::Ipv4Addr};

use asterism_model::{Timestamp, addresses::Lease, firewall::Mac};

use crate::{AnswerKind, Server};

/// The exchanges of one network's running interfaces.
#[derive(Debug, Clone, Default)]
pub struct Exchanges(BTreeMap<Mac, Exchange>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exchange {
    /// When the guest last asked, or else when it started.
    pub at: Timestamp,
    /// `None` if the guest has not asked since it started.
    pub answer: Option<AnswerKind>,
    /// The last address that the guest has declined, and when.
    pub(crate) declined: Option<(Ipv4Addr, Timestamp)>,
    /// `None` if no request has shown it.
    pub(crate) holding: Option<Holding>,
}

/// What a guest has, as its requests show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holding {
    Nothing,
    /// It has this address from an earlier leader, or by other means.
    Address(Ipv4Addr),
    Lease(Lease),
}

impl Exchanges {
    pub fn get(&self, mac: Mac) -> Option<Exchange> {
        self.0.get(&mac).copied()
    }

    pub fn note(&mut self, mac: Mac, answer: AnswerKind, now: Timestamp) {
        let mut exchange =
            Exchange { at: now, answer: Some(answer), ..self.get(mac).unwrap_or(Exchange::started(now)) };
        exchange.holding = match (answer, exchange.holding) {
            (AnswerKind::Arp, _) => return,
            (AnswerKind::Ack(lease), _) => Some(Holding::Lease(lease)),
            // A guest has its lease until it shows that it has heard the refusal.
            (AnswerKind::Nak(own), Some(Holding::Lease(lease))) if own == Some(lease.address) => {
                exchange.holding
            }
            (AnswerKind::Nak(None), before) => before,
            (AnswerKind::Nak(Some(own)) | AnswerKind::Settings(own), _) => Some(Holding::Address(own)),
            (AnswerKind::Declined(address), _) => {
                exchange.declined = Some((address, now));
                Some(Holding::Nothing)
            }
            (AnswerKind::Offer(_) | AnswerKind::NoOffer | AnswerKind::Released, _) => Some(Holding::Nothing),
        };
        self.0.insert(mac, exchange);
    }

    /// Forgets the interfaces that have stopped, and notes those that have started. `old` is the server that
    /// this leader had before. Without one, each guest may have asked an earlier leader.
    pub fn follow(&mut self, old: Option<&Server>, new: &Server, now: Timestamp) {
        self.0.retain(|mac, _| new.record.runs(*mac));
        let Some(old) = old.filter(|old| old.addresses.has_leases()) else { return };
        let had_lease = |mac: &Mac| old.assignment(*mac).is_some_and(|it| it.leases().next().is_some());
        for &mac in new.record.members.keys().filter(|mac| new.record.runs(**mac) && !had_lease(mac)) {
            self.0.entry(mac).or_insert(Exchange::started(now));
        }
    }
}

impl Exchange {
    fn started(at: Timestamp) -> Self {
        Self { at, answer: None, declined: None, holding: None }
    }
}
