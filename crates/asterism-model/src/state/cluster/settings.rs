//! What operators set for the whole cluster.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::state::{
    networks::{network::is_default, trunk::TunnelMode},
    requests::{refusal::Refusal, scalars},
};

/// The settings that apply to all controllers and hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterSettings {
    /// How many BFD packets a host may send in a second, over all of its tunnels. BFD intervals grow to stay
    /// within this budget.
    pub bfd_budget: u32,
    pub mode: Mode,
    /// Whether a network is extended to an XCP-ng pool when one of its VMs arrives there.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auto_extend: bool,
    /// The tunnels of a new network that could share tunnels, if the operator does not choose.
    #[serde(default, skip_serializing_if = "is_default")]
    pub default_tunnels: TunnelMode,
    /// Whether the leader measures the paths between hosts with test packets.
    #[serde(default = "on", skip_serializing_if = "is_on")]
    pub measure_paths: bool,
    /// Whether the leader sets [`max-revalidator`](crate::switch_settings) on hosts where it is unset.
    #[serde(default = "on", skip_serializing_if = "is_on")]
    pub set_max_revalidator: bool,
}

fn on() -> bool {
    true
}

fn is_on(setting: &bool) -> bool {
    *setting
}

impl ClusterSettings {
    /// The smallest and the largest valid budget. The smallest suffices for a host with a few tunnels at the
    /// default interval. The largest is more than a switch was seen to handle.
    pub const BFD_BUDGET: (u32, u32) = (100, 1_000_000);

    /// The settings after a change. Refuses a BFD budget that is out of range.
    pub(crate) fn with(self, change: SettingsChange) -> Result<Self, Refusal> {
        let (min, max) = Self::BFD_BUDGET;
        if let Some(value) = change.bfd_budget.filter(|value| !(min..=max).contains(value)) {
            return Err(Refusal::SettingOutOfRange { setting: "bfd-budget".into(), value, min, max });
        }
        Ok(Self {
            bfd_budget: change.bfd_budget.unwrap_or(self.bfd_budget),
            mode: change.mode.unwrap_or(self.mode),
            auto_extend: change.auto_extend.unwrap_or(self.auto_extend),
            default_tunnels: change.default_tunnels.unwrap_or(self.default_tunnels),
            measure_paths: change.measure_paths.unwrap_or(self.measure_paths),
            set_max_revalidator: change.set_max_revalidator.unwrap_or(self.set_max_revalidator),
        })
    }

    /// The change that leads to `wanted`. It has only the fields that differ.
    pub(crate) fn change_to(self, wanted: SettingsConfig) -> SettingsChange {
        SettingsChange {
            bfd_budget: wanted.bfd_budget.filter(|it| *it != self.bfd_budget),
            mode: wanted.mode.filter(|it| *it != self.mode),
            auto_extend: wanted.auto_extend.filter(|it| *it != self.auto_extend),
            default_tunnels: wanted.default_tunnels.filter(|it| *it != self.default_tunnels),
            measure_paths: wanted.measure_paths.filter(|it| *it != self.measure_paths),
            set_max_revalidator: wanted.set_max_revalidator.filter(|it| *it != self.set_max_revalidator),
        }
    }

    /// The settings as a configuration file has them. A setting that a later release adds must be left out
    /// while it has its default, since controllers compare digests of the result.
    pub(crate) fn to_config(self) -> SettingsConfig {
        SettingsConfig {
            bfd_budget: Some(self.bfd_budget),
            mode: Some(self.mode),
            auto_extend: Some(self.auto_extend),
            default_tunnels: Some(self.default_tunnels).filter(|it| !is_default(it)),
            measure_paths: (!self.measure_paths).then_some(false),
            set_max_revalidator: (!self.set_max_revalidator).then_some(false),
        }
    }
}

impl fmt::Display for ClusterSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { bfd_budget, mode, auto_extend, default_tunnels, measure_paths, set_max_revalidator } =
            self;
        let revalidator = if *set_max_revalidator { "" } else { ", max-revalidator not set" };
        let paths = if *measure_paths { "" } else { ", paths not measured" };
        let tunnels = if is_default(default_tunnels) { "" } else { ", shared tunnels by default" };
        let auto_extend = if *auto_extend { ", auto-extend on" } else { "" };
        write!(f, "BFD budget {bfd_budget} packets/s, mode {mode}{auto_extend}{tunnels}{paths}{revalidator}")
    }
}

impl Default for ClusterSettings {
    fn default() -> Self {
        // The budget suffices for 400 tunnels at the default interval.
        Self {
            bfd_budget: 4000,
            mode: Mode::Active,
            auto_extend: false,
            default_tunnels: TunnelMode::Own,
            measure_paths: true,
            set_max_revalidator: true,
        }
    }
}

/// Whether the leader acts upon what it sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Mode {
    /// Configure hosts and elect centers.
    #[default]
    Active,
    /// Only observe and report.
    ReadOnly,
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_tunnels: Option<TunnelMode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measure_paths: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_max_revalidator: Option<bool>,
}

/// The cluster-wide settings. An omitted setting keeps its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsConfig {
    /// In packets per second and host.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    #[schemars(range(min = ClusterSettings::BFD_BUDGET.0, max = ClusterSettings::BFD_BUDGET.1))]
    pub bfd_budget: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<Mode>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    pub auto_extend: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_tunnels: Option<TunnelMode>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    pub measure_paths: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    pub set_max_revalidator: Option<bool>,
}
