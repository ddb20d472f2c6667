//! Feature levels: what replicas of different versions may do together.
//!
//! During an upgrade, two versions share one log, and an older follower must read what a newer leader writes.
//! The state therefore has a *level* that every replica supports. Newer features are disabled until an
//! operator runs `asterctl upgrade finalize`. Until then, any replica can be downgraded.
//!
//! **To add something that older versions would not read, or would apply otherwise:**
//!
//! 1. Add a line to [`FEATURES`]: a name for operators, the level, and which operations use it. That is
//!    the gate: such an operation is refused before it enters the log. Use [`FeatureLevel::HIGHEST`] as long
//!    as that level was in no release, else raise it by one.
//! 2. New fields of old types have a default and are left out while they have it
//!    (`#[serde(default, skip_serializing_if = "is_default")]`), so that what does not use the feature is
//!    written byte for byte as before.
//! 3. If `apply` has to treat an operation differently that older versions know, check
//!    [`NetworkState::level`] there. This includes the text of a [`crate::Refusal`], since the audit trail is
//!    replicated and contains it.
//!
//! A test lists the operations of level 1, and fails for a new operation without a gate
//! (`tests/apply/level.rs`). In test scripts, the line `level 2` enables the features of that level.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Authentication, Guard, NetworkState, Operation, Refusal, SettingsChange, Shape};

/// A release raises the level if it writes something new into the log. A value is never above
/// [`Self::HIGHEST`]: a replica stops at a higher level in its log or in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct FeatureLevel(u32);

impl FeatureLevel {
    /// The level of versions without levels, and the default of a state.
    pub const FIRST: Self = Self(1);
    /// The highest that this program understands.
    pub const HIGHEST: Self = Self(4);
    /// From this level on, the state remembers deleted networks, and leaving hosts and pools can be kept.
    pub const UNDO: Self = Self(4);
    /// From this level on, the state keeps join tokens.
    pub const TOKENS: Self = Self(4);
    /// From this level on, the state records outages and the events of VMs.
    pub const HISTORY: Self = Self(4);
    /// A tunnel object may name another PIF than its VLAN. An older leader would replace such a tunnel.
    pub const TUNNEL_ANCHORS: Self = Self(4);
    /// From this level on, tunnels ignore guests' BFD packets.
    pub const GUESTS_BFD: Self = Self(3);
    /// From this level on, GRE over IPv6 has its own tunnel type on the kernel datapath.
    pub const GRE_OVER_IPV6: Self = Self(3);
    /// From this level on, hosts can be changed in place.
    pub(crate) const HOST_UPDATES: Self = Self(3);
    /// From this level on, adopted networks are hidden from Xen Orchestra's plugin.
    pub const HIDDEN_NETWORKS: Self = Self(3);
    /// From this level on, the state records whether a XAPI pool trusts the cluster.
    pub const POOL_REPORTS: Self = Self(3);
    /// From this level on, the bridge names of new networks end in a digit.
    pub(crate) const NUMBERED_BRIDGES: Self = Self(3);
    /// From this level on, the state records whether a XAPI pool has ever had a network.
    pub const POOLS_REMEMBER: Self = Self(2);

    pub fn number(self) -> u32 {
        self.0
    }
}

impl Default for FeatureLevel {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for FeatureLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// A level that only a newer program understands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "feature level {level} is not one that this version understands; expected 1 to {}",
    FeatureLevel::HIGHEST
)]
pub struct UnknownLevel {
    pub level: u32,
}

impl TryFrom<u32> for FeatureLevel {
    type Error = UnknownLevel;

    fn try_from(number: u32) -> Result<Self, UnknownLevel> {
        let level = Self(number);
        if (Self::FIRST..=Self::HIGHEST).contains(&level) {
            Ok(level)
        } else {
            Err(UnknownLevel { level: number })
        }
    }
}

impl From<FeatureLevel> for u32 {
    fn from(level: FeatureLevel) -> Self {
        level.0
    }
}

/// Something that older versions do not understand.
#[derive(Debug)]
pub struct Feature {
    /// The feature's name in messages for operators.
    pub name: &'static str,
    pub level: FeatureLevel,
    is_used_by: fn(&Operation) -> bool,
}

/// The gates, one a line.
#[rustfmt::skip]
pub const FEATURES: &[Feature] = &[
    Feature { level: FeatureLevel(2), name: "another cluster key for secrets", is_used_by: |operation| matches!(operation, Operation::ResealSecrets { .. }) },
    Feature { level: FeatureLevel(2), name: "encryption of networks", is_used_by: is_about_encryption },
    Feature { level: FeatureLevel(3), name: "correcting the cluster's clock", is_used_by: |operation| matches!(operation, Operation::CorrectClock { .. }) },
    Feature { level: FeatureLevel(3), name: "controllers that join again with an empty data directory", is_used_by: |operation| matches!(operation, Operation::ChangeMembers(change) if change.is_renewal()) },
    Feature { level: FeatureLevel(3), name: "noticing a part of a certificate on hosts", is_used_by: |operation| matches!(operation, Operation::RecordGuard { guard: Guard::PartialCertificate, .. }) },
    Feature { level: FeatureLevel::HOST_UPDATES, name: "changing a host in place", is_used_by: |operation| matches!(operation, Operation::UpdateHost { .. }) },
    Feature { level: FeatureLevel::POOL_REPORTS, name: "repair of a replaced CA in XCP-ng pools", is_used_by: |operation| matches!(operation, Operation::RecordPoolReport { .. }) },
    Feature { level: FeatureLevel(3), name: "extending networks automatically", is_used_by: |operation| matches!(operation, Operation::ExtendNetwork { .. } | Operation::ChangeSettings(SettingsChange { auto_extend: Some(true), .. })) },
    Feature { level: FeatureLevel(3), name: "applying a configuration", is_used_by: |operation| matches!(operation, Operation::Batch(_)) },
    Feature { level: FeatureLevel(3), name: "mesh networks", is_used_by: is_about_meshes },
    Feature { level: FeatureLevel::UNDO, name: "undoing a removal", is_used_by: |operation| matches!(operation, Operation::RestoreNetwork { .. }) },
    Feature { level: FeatureLevel(4), name: "renaming a network", is_used_by: |operation| matches!(operation, Operation::RenameNetwork { .. }) },
    Feature { level: FeatureLevel(4), name: "describing a network", is_used_by: has_description },
    Feature { level: FeatureLevel(4), name: "an outside address for hosts behind NAT", is_used_by: has_outside_address },
    Feature { level: FeatureLevel(4), name: "slower BFD on overloaded hosts", is_used_by: |operation| matches!(operation, Operation::LimitBfd { .. }) },
    Feature { level: FeatureLevel(4), name: "revoking a certificate", is_used_by: |operation| matches!(operation, Operation::RevokeCertificate { .. }) },
    Feature { level: FeatureLevel::TOKENS, name: "joining with a token", is_used_by: |operation| matches!(operation, Operation::IssueToken { .. } | Operation::UseToken { .. }) },
    Feature { level: FeatureLevel::HISTORY, name: "a history of outages and VMs", is_used_by: |operation| matches!(operation, Operation::RecordHistory { .. }) },
    Feature { level: FeatureLevel(4), name: "a gateway to a VLAN", is_used_by: is_about_gateways },
    // No operation needs these: the leader writes them to the hosts' tunnels, and an older leader would
    // remove them.
    Feature { level: FeatureLevel::GUESTS_BFD, name: "BFD between guests", is_used_by: |_| false },
    // An older leader would release a network without restoring the plugin's keys.
    Feature { level: FeatureLevel::HIDDEN_NETWORKS, name: "protection of adopted networks from Xen Orchestra's SDN controller", is_used_by: |_| false },
    Feature { level: FeatureLevel::GRE_OVER_IPV6, name: "GRE over IPv6 in the hosts' kernels", is_used_by: |_| false },
    // An older version would give a new network another id.
    Feature { level: FeatureLevel::NUMBERED_BRIDGES, name: "bridge names that end in a digit", is_used_by: |_| false },
];

fn is_about_encryption(operation: &Operation) -> bool {
    if let Operation::CreateNetwork(spec) = operation {
        return spec.is_encrypted || spec.authentication != Authentication::default();
    }
    if let Operation::UpdateNetwork { change, .. } = operation {
        return change.is_encrypted.is_some() || change.authentication.is_some();
    }
    matches!(operation, Operation::RecordGuard { .. } | Operation::TurnTunnelKeys { .. })
}

fn has_description(operation: &Operation) -> bool {
    matches!(operation, Operation::CreateNetwork(spec) if !spec.description.is_empty())
        || matches!(operation, Operation::UpdateNetwork { change, .. } if change.description.is_some())
}

fn is_about_gateways(operation: &Operation) -> bool {
    matches!(operation, Operation::CreateNetwork(spec) if spec.gateway.is_some())
        || matches!(operation, Operation::UpdateNetwork { change, .. } if change.gateway.is_some())
}

fn has_outside_address(operation: &Operation) -> bool {
    matches!(operation, Operation::AddHost { host, .. } if host.transports.values().any(|it| it.outside.is_some()))
        || matches!(operation, Operation::UpdateHost { change, .. } if change.set_transports.values().any(|it| it.outside.is_some()))
}

fn is_about_meshes(operation: &Operation) -> bool {
    matches!(operation, Operation::CreateNetwork(spec) if spec.shape != Shape::Stars)
        || matches!(operation, Operation::UpdateNetwork { change, .. } if change.shape.is_some())
        || matches!(operation, Operation::RecordProtectedPorts { .. })
}

impl NetworkState {
    /// The level that all replicas support. It never decreases.
    pub fn level(&self) -> FeatureLevel {
        self.level
    }

    /// Checks that every replica can read and apply the operation. Call it before the operation enters the
    /// log, since an older replica would stop at that entry.
    ///
    /// # Errors
    /// The operation needs a higher feature level.
    pub fn check_open(&self, operation: &Operation) -> Result<(), Refusal> {
        let closed = |name: &str, needed| {
            Err(Refusal::FeatureClosed { feature: name.to_owned(), needed, level: self.level })
        };
        if let Operation::RestoreState { state, .. } = operation
            && state.level > self.level
        {
            return closed("a snapshot of a newer version", state.level);
        }
        if let Operation::Batch(batch) = operation {
            batch.steps().iter().try_for_each(|step| self.check_open(&step.operation))?;
        }
        match used_by(operation).find(|feature| feature.level > self.level) {
            Some(feature) => closed(feature.name, feature.level),
            None => Ok(()),
        }
    }
}

/// The features that an operation needs.
pub fn used_by(operation: &Operation) -> impl Iterator<Item = &'static Feature> {
    FEATURES.iter().filter(|feature| (feature.is_used_by)(operation))
}

/// The features that raising the level to the highest would enable.
pub fn opened_after(level: FeatureLevel) -> impl Iterator<Item = &'static Feature> {
    FEATURES.iter().filter(move |feature| feature.level > level)
}
