//! Reads the counters of a test: which packets were lost, counted late, or duplicated.
//!
//! A counter that shows more packets than were sent has two possible causes. A switch that counts late shows
//! the packets that earlier tests have missed. It never shows more than were sent in all. So each counter has
//! a debt of missing packets, and only a surplus beyond that debt proves duplicates.
//!
//! A duplicate makes up for a lost packet on the same counter. So each frame gets its own counter on a path
//! that has shown duplicates ([`Test::counts_each_frame`]).

use super::{Direction, PacketCount, Test, Volley};

/// What one direction of a test has shown.
pub(super) struct Arrivals {
    /// The packets of each counter, with their payload size.
    pub counts: Vec<(u16, PacketCount)>,
    /// The packets that earlier tests have missed, with their payload size.
    pub late: Vec<(u16, u32)>,
    /// Whether a counter has a surplus that late counting can't explain.
    pub has_duplicates: bool,
}

/// The debt of each counter of one direction. Empty if none has any.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Debts(Vec<Debt>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Debt {
    /// The packets that the counter may still show. No switch is more than two tests late, so older losses
    /// expire, and hide no duplicates.
    missing: u32,
    /// The packets that the last test has sent to the counter.
    last_sent: u32,
}

impl Test {
    /// The frames of one direction that its receiver counts together. That is each volley with all its
    /// bursts, or each single frame in the order of sending.
    pub fn counters(&self, direction: &Direction) -> Vec<Volley> {
        if !self.counts_each_frame {
            return self.volleys.iter().map(|it| Volley { copies: direction.sent(it), ..*it }).collect();
        }
        let volleys = direction.slots.iter().flat_map(|_| &self.volleys);
        volleys.flat_map(|it| (0..it.copies).map(|_| Volley { copies: 1, ..*it })).collect()
    }
}

impl Debts {
    /// Compares what was sent to each counter with what it shows.
    pub fn settle(&mut self, sent: &[Volley], arrived: impl IntoIterator<Item = u32>) -> Arrivals {
        let mut found = Arrivals { counts: Vec::new(), late: Vec::new(), has_duplicates: false };
        self.0.resize(self.0.len().max(sent.len()), Debt::default());
        for ((&Volley { size, copies }, arrived), debt) in sent.iter().zip(arrived).zip(&mut self.0) {
            let (lost, surplus) = (copies.saturating_sub(arrived), arrived.saturating_sub(copies));
            let late = surplus.min(debt.missing);
            *debt = Debt {
                missing: (debt.missing + lost - late).min(debt.last_sent + copies),
                last_sent: copies,
            };
            found.counts.push((size, PacketCount { sent: copies, lost }));
            found.late.extend((late > 0).then_some((size, late)));
            found.has_duplicates |= surplus > late;
        }
        if self.0.iter().all(|debt| debt.missing == 0) {
            self.0.clear();
        }
        found
    }
}

impl Arrivals {
    pub fn has_surplus(&self) -> bool {
        self.has_duplicates || !self.late.is_empty()
    }
}
