//! What the links between sites do to a frame: when it arrives, if at all. Pure; time is an argument.

use std::{fmt, time::Duration};

use crate::{
    error::{LabError, Result},
    fabric::Underlay,
};

/// A link with a rate drops the frames that would wait longer than this, as a router with a full queue does.
const QUEUE: Duration = Duration::from_millis(250);

/// The quality of a link. Both directions are alike and independent. The default is a LAN.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkQuality {
    pub round_trip_ms: u16,
    /// The round trip is up to this much shorter or longer. Frames keep their order.
    pub jitter_ms: u16,
    /// Of the frames in each direction.
    pub loss_percent: u8,
    /// 0 is unlimited.
    pub rate_mbit: u16,
}

/// Selects links between sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Links {
    pub(super) ends: [Option<u8>; 2],
    pub(super) underlay: Option<Underlay>,
}

/// One direction between two sites, for both underlays.
#[derive(Debug, Default)]
pub(super) struct Direction {
    /// In the order of [`Underlay::BOTH`].
    pub lanes: [Lane; 2],
    /// The underlays share one rate and one queue: those of the first lane.
    pub is_shared: bool,
}

/// One direction of one underlay.
#[derive(Debug, Default)]
pub(super) struct Lane {
    pub quality: LinkQuality,
    pub is_cut: bool,
    busy_until: Duration,
    last_arrival: Duration,
}

impl LinkQuality {
    /// A link that only delays.
    pub const fn round_trip_ms(round_trip_ms: u16) -> Self {
        Self { round_trip_ms, jitter_ms: 0, loss_percent: 0, rate_mbit: 0 }
    }

    pub(super) fn check(self) -> Result<()> {
        let Self { round_trip_ms, jitter_ms, loss_percent, .. } = self;
        let what = if loss_percent > 100 {
            format!("invalid loss of {loss_percent} %: expected 0 to 100")
        } else if jitter_ms > round_trip_ms {
            format!("invalid jitter of {jitter_ms} ms: expected at most the round trip, {round_trip_ms} ms")
        } else {
            return Ok(());
        };
        Err(LabError::Invalid { what })
    }
}

impl fmt::Display for LinkQuality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ms", self.round_trip_ms)?;
        [(self.jitter_ms, "ms jitter"), (self.loss_percent.into(), "% loss"), (self.rate_mbit, "Mbit/s")]
            .iter()
            .filter(|(value, _)| *value > 0)
            .try_for_each(|(value, unit)| write!(f, ", {value} {unit}"))
    }
}

impl Links {
    /// The links between any two sites, also future ones.
    pub const ALL: Self = Self { ends: [None; 2], underlay: None };

    /// The links between this site and all others.
    pub const fn of(site: u8) -> Self {
        Self { ends: [Some(site), None], underlay: None }
    }

    pub const fn between(one: u8, other: u8) -> Self {
        Self { ends: [Some(one), Some(other)], underlay: None }
    }

    /// Leaves out the other underlay.
    #[must_use]
    pub const fn only(self, underlay: Underlay) -> Self {
        Self { underlay: Some(underlay), ..self }
    }

    pub(super) fn joins(self, one: u8, other: u8) -> bool {
        self.ends.iter().flatten().all(|end| [one, other].contains(end))
    }
}

impl Direction {
    /// When a frame that is sent now arrives; `None` if it is dropped.
    pub fn send(&mut self, lane: usize, bytes: usize, now: Duration, random: u64) -> Option<Duration> {
        let Lane { quality, is_cut, last_arrival, .. } = self.lanes[lane];
        if is_cut || random % 100 < quality.loss_percent.into() {
            return None;
        }
        let mut sent = now;
        if quality.rate_mbit > 0 {
            let busy_until = &mut self.lanes[if self.is_shared { 0 } else { lane }].busy_until;
            if *busy_until > now + QUEUE {
                return None;
            }
            let length = Duration::from_nanos(bytes as u64 * 8000 / u64::from(quality.rate_mbit));
            sent = now.max(*busy_until) + length;
            *busy_until = sent;
        }
        let shortest_us = u64::from(quality.round_trip_ms - quality.jitter_ms) * 500;
        let jitter_us = random / 100 % (u64::from(quality.jitter_ms) * 1000 + 1);
        let arrival = last_arrival.max(sent + Duration::from_micros(shortest_us + jitter_us));
        self.lanes[lane].last_arrival = arrival;
        Some(arrival)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn direction(quality: LinkQuality, is_shared: bool) -> Direction {
        Direction { lanes: [(); 2].map(|()| Lane { quality, ..Lane::default() }), is_shared }
    }

    #[test]
    fn jitter_spreads_the_delay_and_keeps_the_order() {
        let mut link = direction(LinkQuality { jitter_ms: 20, ..LinkQuality::round_trip_ms(100) }, false);
        let arrivals = [0, 2_000_000, 0].map(|random| link.send(0, 60, Duration::ZERO, random).unwrap());
        assert_eq!(arrivals, [40, 60, 60].map(Duration::from_millis));
    }

    #[test]
    fn a_full_queue_drops_frames_of_the_other_underlay_only_if_it_is_shared() {
        for is_shared in [false, true] {
            let mut link = direction(LinkQuality { rate_mbit: 10, ..LinkQuality::default() }, is_shared);
            // Each frame takes a millisecond.
            assert_eq!((0..300).filter_map(|_| link.send(0, 1250, Duration::ZERO, 0)).count(), 251);
            assert_eq!(link.send(1, 60, Duration::ZERO, 0).is_none(), is_shared);
        }
    }
}
