//! A range of IPv4 addresses.

use std::{fmt, net::Ipv4Addr, str::FromStr};

use ipnet::{IpAdd as _, IpSub as _, Ipv4Net, Ipv4Subnets};

use crate::state::networks::firewall::{Prefix, text_form};

/// Consecutive IPv4 addresses, with both ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct AddressRange {
    pub first: Ipv4Addr,
    pub last: Ipv4Addr,
}

impl AddressRange {
    /// The prefix of this length around an address, without its first and its last address. These stand for
    /// the prefix and for broadcasts.
    pub(super) fn of_hosts(address: Ipv4Addr, length: u8) -> Self {
        let prefix = Ipv4Net::new(address, length).unwrap_or_default();
        Self { first: prefix.network().saturating_add(1), last: prefix.broadcast().saturating_sub(1) }
    }

    /// The part of this range that is in another one.
    pub(super) fn within(self, other: Self) -> Option<Self> {
        let (first, last) = (self.first.max(other.first), self.last.min(other.last));
        (first <= last).then_some(Self { first, last })
    }

    /// The fewest prefixes that cover exactly this range.
    pub fn prefixes(self) -> impl Iterator<Item = Prefix> {
        let blocks = Ipv4Subnets::new(self.first, self.last, 0);
        blocks.filter_map(|block| Prefix::new(block.addr().into(), block.prefix_len()))
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        (self.first..=self.last).contains(&address)
    }

    /// The number of addresses.
    pub fn size(self) -> u64 {
        u64::from(self.last.to_bits().saturating_sub(self.first.to_bits())) + 1
    }
}

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ends = text.split_once('-').and_then(|(first, last)| {
            Some(Self { first: first.trim().parse().ok()?, last: last.trim().parse().ok()? })
        });
        ends.filter(|it| it.first <= it.last).ok_or_else(|| {
            format!(
                "`{text}` is not a range: expected the lower address first, as in 192.168.7.100-192.168.7.199"
            )
        })
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.first, self.last)
    }
}

text_form!("Subnet", AddressRange, "Two IPv4 addresses, as in 192.168.7.100-192.168.7.199.");
