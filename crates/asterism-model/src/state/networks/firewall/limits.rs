//! The limits that protect other VMs from a guest's loop or flood.

use std::{collections::BTreeSet, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Selector;
use crate::state::requests::scalars;

/// What each VM's port may send. A port that uses the MAC address of another VM is also blocked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "FirewallLimits")]
pub struct Limits {
    /// Broadcasts and multicasts in a second. The excess is dropped.
    #[serde(deserialize_with = "scalars::required")]
    pub max_broadcasts: u32,
    /// Unknown source addresses within 10 s. One more blocks the port for 10 s.
    #[serde(deserialize_with = "scalars::required")]
    pub max_macs: u32,
    /// VMs without limits.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub exempt: BTreeSet<Selector>,
}

/// A change of the limits. An absent field keeps its value, or gets its default if the limits were off.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LimitsChange {
    pub max_broadcasts: Option<u32>,
    pub max_macs: Option<u32>,
    pub exempt: Option<BTreeSet<Selector>>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { max_broadcasts: 200, max_macs: 32, exempt: BTreeSet::new() }
    }
}

impl Limits {
    pub(super) fn changed(self, change: LimitsChange) -> Self {
        Self {
            max_broadcasts: change.max_broadcasts.unwrap_or(self.max_broadcasts),
            max_macs: change.max_macs.unwrap_or(self.max_macs),
            exempt: change.exempt.unwrap_or(self.exempt),
        }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        for (field, value, most) in
            [("max_broadcasts", self.max_broadcasts, 1_000_000), ("max_macs", self.max_macs, 4096)]
        {
            if !(1..=most).contains(&value) {
                return Err(format!("limits.{field}: {value} is not valid; expected 1 to {most}"));
            }
        }
        Ok(())
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} broadcasts a second, {} MAC addresses", self.max_broadcasts, self.max_macs)
    }
}
