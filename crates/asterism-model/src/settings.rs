//! What operators set for the whole cluster.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::network::is_default;

/// The settings that apply to all controllers and hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterSettings {
    /// How many BFD packets a host may send in a second, over all of its tunnels. Intervals are lengthened to
    /// keep it.
    pub bfd_budget: u32,
    pub mode: Mode,
    /// Whether a network is extended to an XCP-ng pool when one of its VMs arrives there.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auto_extend: bool,
}

impl ClusterSettings {
    /// Smallest budget: a host with a few tunnels at the default interval. Largest: more than a switch was
    /// seen to handle.
    pub const BFD_BUDGET: (u32, u32) = (100, 1_000_000);
}

impl Default for ClusterSettings {
    fn default() -> Self {
        // 400 tunnels at the default interval.
        Self { bfd_budget: 4000, mode: Mode::Active, auto_extend: false }
    }
}

/// Whether the leader acts upon what it sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Mode {
    /// Configure hosts and elect centers.
    #[default]
    Active,
    /// Only observe and report.
    ReadOnly,
}

impl Mode {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::ReadOnly => "read-only",
        }
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A change of the settings; absent fields keep their values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SettingsChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bfd_budget: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_extend: Option<bool>,
}
