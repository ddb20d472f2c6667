//! Class `VM_guest_metrics`: the addresses that a VM's guest tools report. The guest controls these values.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::{Fields, Record};

/// The most addresses that are kept of one interface.
const MAX_ADDRESSES: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GuestMetricsRecord {
    /// By `VIF.device`.
    pub addresses: BTreeMap<u8, BTreeSet<IpAddr>>,
}

impl Record for GuestMetricsRecord {
    /// The keys of `networks` are `0/ip`, `0/ipv4/1` or `0/ipv6/0`. A value may have several addresses.
    fn read(fields: &Fields<'_>) -> Self {
        let mut addresses: BTreeMap<u8, BTreeSet<IpAddr>> = BTreeMap::new();
        for (key, value) in fields.map("networks") {
            let Some(device) = key.split_once("/ip").and_then(|(device, _)| device.parse().ok()) else {
                continue;
            };
            let known = addresses.entry(device).or_default();
            let valid = value.split_whitespace().filter_map(|address| address.parse::<IpAddr>().ok());
            known.extend(valid.take(MAX_ADDRESSES - known.len()));
        }
        Self { addresses }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn valid_addresses_are_kept_once_and_up_to_a_limit() {
        let many: Vec<String> = (0..200).map(|number| format!("10.0.2.{number}")).collect();
        let record = json!({ "networks": {
            "0/ip": "10.0.0.1", "0/ipv4/0": "10.0.0.1", "0/ipv6/0": "fd00:0000::0001", "0/ipv4/1": "<b>",
            "x/ip": "10.0.1.1", "2/ip": many.join(" "), "2/ipv6/0": "fd00::2",
        }});
        let addresses = GuestMetricsRecord::read(&Fields::of(&record)).addresses;
        assert_eq!(format!("{:?}", addresses[&0]), "{10.0.0.1, fd00::1}");
        assert_eq!((addresses.len(), addresses[&2].len()), (2, MAX_ADDRESSES));
    }
}
