//! What openraft needs to compile of the crate of this name, whose tables take 25 MiB of each replica.
//!
//! openraft records its own statistics in histograms and shows them with its feature `runtime-stats` alone,
//! which is off here. Asterism's metrics have histograms of their own. To be deleted once the crate makes
//! only the tables that are asked for.

use std::{fmt, marker::PhantomData};

/// Counts what is recorded.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Histogram<T = ()> {
    samples: u64,
    slots: PhantomData<T>,
}

impl<T> Histogram<T> {
    pub fn new() -> Self {
        Self { samples: 0, slots: PhantomData }
    }

    pub fn record(&mut self, value: u64) {
        self.record_n(value, 1);
    }

    pub fn record_n(&mut self, _value: u64, count: u64) {
        self.samples += count;
    }

    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats { samples: self.samples, ..PercentileStats::default() }
    }
}

/// All but the number of samples is 0.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PercentileStats {
    pub samples: u64,
    pub p0_1: u64,
    pub p1: u64,
    pub p5: u64,
    pub p10: u64,
    pub p50: u64,
    pub p90: u64,
    pub p99: u64,
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} samples", self.samples)
    }
}

/// Shows nothing.
#[derive(Debug, Clone, Default)]
pub struct AsciiChart;

impl AsciiChart {
    pub fn new() -> Self {
        Self
    }

    #[must_use]
    pub fn add<T>(self, _name: impl fmt::Display, _histogram: Histogram<T>) -> Self {
        self
    }
}
