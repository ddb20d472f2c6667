//! Feature levels: what controllers of different versions may do together.
//!
//! During an upgrade, two versions share one log, and an older follower must read what a newer leader writes.
//! The state therefore has a *level* that every controller supports. Newer features are disabled until an
//! operator runs `asterctl upgrade finalize`. Until then, any controller can be downgraded.
//!
//! Only `apply` knows the levels below [`FeatureLevel::FLOOR`], since it replays old logs. A leader raises
//! such a cluster to the floor before it does anything else.
//!
//! **To add something that older versions would not read, or would apply otherwise:**
//!
//! 1. Add a line to [`FEATURES`]: a name for operators, the level, and which operations use it. That is
//!    the gate: such an operation is refused before it enters the log. Use [`FeatureLevel::HIGHEST`] as long
//!    as that level was in no release, else raise it by one.
//! 2. New fields of old types have a default and are left out while they have it
//!    (`#[serde(default, skip_serializing_if = "is_default")]`), so that what does not use the feature is
//!    written byte for byte as before.
//! 3. If `apply` has to treat an operation differently that older versions know, give the line a constant
//!    with `as NAME`, and compare it with [`NetworkState::level`] there. This includes the text of a
//!    [`crate::Refusal`], since the audit trail is replicated and contains it.
//!
//! A test lists the operations of the floor, and fails for a new operation without a gate
//! (`tests/apply/level.rs`).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::state::{
    NetworkState,
    networks::network::Detection,
    requests::{
        command::{NetworkSpec, Operation},
        refusal::Refusal,
    },
};

/// A number that says which features all controllers understand.
///
/// A release raises the level if it writes something new into the log. A value is never above
/// [`Self::HIGHEST`]: a controller stops at a higher level in its log or in a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct FeatureLevel(pub(super) u32);

impl FeatureLevel {
    /// The level of versions without levels, and the default of a state.
    pub const FIRST: Self = Self(1);
    /// The lowest level at which this program works: that of 0.4.0, the oldest release that may run beside
    /// it.
    pub const FLOOR: Self = Self(7);
    /// The highest level that this program understands.
    pub const HIGHEST: Self = Self(8);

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

/// A feature that older versions do not understand, and the level that enables it.
#[derive(Debug)]
pub struct Feature {
    /// The feature's name in messages for operators.
    pub name: &'static str,
    pub level: FeatureLevel,
    is_used_by: fn(&Operation) -> bool,
}

/// Declares [`FEATURES`] and the constants of [`FeatureLevel`] from one list, so that no code can check a
/// gate that the list lacks.
macro_rules! features {
    ($($level:literal $(as $constant:ident)?, $name:literal, $is_used_by:expr;)*) => {
        /// The gates.
        pub const FEATURES: &[Feature] =
            &[$(Feature { level: FeatureLevel($level), name: $name, is_used_by: $is_used_by }),*];

        impl FeatureLevel {
            $($(
                #[doc = concat!("The level that enables ", $name, ".")]
                pub const $constant: Self = Self($level);
            )?)*
        }
    };
}

features! {
    8 as ALARM_IDS, "alarms and silences that no rename concerns", |operation| matches!(operation, Operation::RecordAlarms(report) if report.has_ids);
    8 as CUT_LISTS, "marking an incomplete list of a host's VMs", has_cut_list;
    8 as IMPORTS, "networks and bridges that have come into a pool from elsewhere", has_imports;
    8 as HOST_ACCESS, "replacing the hosts' CA, and knowing hosts by their keys", is_about_host_access;
    8 as LEASES, "declared interfaces, the newer settings of subnets, and following guests' leases", is_about_leases;

    // No operation needs the rest. An older leader would neither add nor remove these rows.
    8 as BARRIERS, "keeping hosts out of their networks, and ports shut while a switch lacks its rules", |_| false;
    8 as GUEST_TAGS, "VLAN tags of guests on shared tunnels", |_| false;
    // An older version would store another state.
    8 as SECRET_KEYS, "keys of tunnels that can't be guessed", |_| false;
    8 as STEADY_NAMES, "names of XCP-ng hosts that change only with their own label", |_| false;
    8 as HELD_RESTORES, "waiting for the operator after a restore onto new machines", |_| false;
    8 as SAFE_FIREWALLS, "firewalls that fail closed, and protection of VMs' addresses", |_| false;
    8 as SHARED_BY_DEFAULT, "shared tunnels for new networks, and normal detection for all", |_| false;
}

fn has_imports(operation: &Operation) -> bool {
    matches!(operation, Operation::RecordInventory { inventory, .. } if !inventory.imported.is_empty() || !inventory.taken.is_empty())
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other operation concerns addresses")]
fn is_about_leases(operation: &Operation) -> bool {
    let in_spec = |spec: &NetworkSpec| {
        !spec.interfaces.is_empty() || spec.subnet.as_ref().is_some_and(|it| it.has_newer_settings())
    };
    match operation {
        Operation::CreateNetwork(spec) => in_spec(spec),
        Operation::RestoreNetwork { from, .. } => from.as_ref().is_some_and(|it| in_spec(&it.spec)),
        Operation::UpdateNetwork { change, .. } => {
            !change.interfaces.is_empty() || change.subnet.iter().flatten().any(|it| it.has_newer_settings())
        }
        Operation::RecordMembers(report) => {
            let mut members = report.networks.values().flat_map(|it| it.values().flatten());
            !report.guests.is_empty() || members.any(|member| member.is_halted)
        }
        Operation::ReleaseAddresses { .. } => true,
        _ => false,
    }
}

fn is_about_host_access(operation: &Operation) -> bool {
    matches!(operation, Operation::ReplaceHostCa(_) | Operation::RecordHostAccess(_))
        || matches!(operation, Operation::UpdateHost { change, .. } if change.has_new_key)
}

fn has_cut_list(operation: &Operation) -> bool {
    let Operation::RecordHistory { report, .. } = operation else { return false };
    let of_outages = report.begun.iter().flat_map(|outage| &outage.vms);
    report.last_vms.values().flat_map(|vms| vms.iter()).chain(of_outages).any(|vm| vm.is_last_that_fits)
}

/// Whether the operation may enter the log below the floor: it is needed to get there, and all versions read
/// it.
fn leads_to_floor(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::InitCluster { .. }
            | Operation::OpenSession
            | Operation::ClaimEpoch { .. }
            | Operation::RecoverCluster { .. }
            | Operation::RaiseLevel { .. }
    ) || matches!(operation, Operation::ChangeMembers(change) if !change.is_renewal())
}

/// Refuses fast detection, which only old logs contain.
fn check_detection(operation: &Operation) -> Result<(), Refusal> {
    if let Operation::CreateNetwork(spec) = operation
        && spec.detection == Detection::Fast
    {
        Err(Refusal::FastDetection { network: spec.name.clone() })
    } else if let Operation::UpdateNetwork { network, change } = operation
        && change.detection == Some(Detection::Fast)
    {
        Err(Refusal::FastDetection { network: network.clone() })
    } else if let Operation::Batch(batch) = operation {
        batch.steps().iter().try_for_each(|step| check_detection(&step.operation))
    } else {
        Ok(())
    }
}

impl NetworkState {
    /// The level that all controllers support. It never decreases.
    pub fn level(&self) -> FeatureLevel {
        self.level
    }

    /// Checks that an operation may enter the log. `apply` accepts more, since it replays old logs.
    ///
    /// # Errors
    /// The operation needs a higher feature level, or has an option that this version lacks.
    pub fn check_open(&self, operation: &Operation) -> Result<(), Refusal> {
        if self.cluster.is_some() && self.level < FeatureLevel::FLOOR && !leads_to_floor(operation) {
            return Err(self.closed("this version", FeatureLevel::FLOOR));
        }
        check_detection(operation)?;
        self.check_gates(operation)
    }

    /// Checks that every controller can read and apply the operation. An older one would stop at that entry.
    pub(crate) fn check_gates(&self, operation: &Operation) -> Result<(), Refusal> {
        if let Operation::RestoreState { state, .. } = operation
            && state.level > self.level
        {
            return Err(self.closed("a snapshot of a newer version", state.level));
        }
        if let Operation::Batch(batch) = operation {
            batch.steps().iter().try_for_each(|step| self.check_gates(&step.operation))?;
        }
        match used_by(operation).find(|feature| feature.level > self.level) {
            Some(feature) => Err(self.closed(feature.name, feature.level)),
            None => Ok(()),
        }
    }

    fn closed(&self, feature: &str, needed: FeatureLevel) -> Refusal {
        Refusal::FeatureClosed { feature: feature.to_owned(), needed, level: self.level }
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
