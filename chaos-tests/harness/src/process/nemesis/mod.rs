//! The fault types. Each defines its prerequisites, its injection and its repair.

mod certificate;
mod clock;
mod controller;
mod disk;
mod host;
mod maintenance;
mod management;
mod members;
mod migration;
mod pool;
mod requests;
mod reset;
mod revert;
mod sickness;
mod sites;
mod undo;
mod vlan;

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
};

use asterism_lab::{HostName, Result};

use super::{Effect, world::World};
use crate::sim::Rng;

/// One kind of fault.
pub struct Nemesis {
    pub name: &'static str,
    /// Description for the help text.
    pub about: &'static str,
    /// Relative frequency in a plan.
    pub weight: u64,
    /// Shortest and longest duration; zero for instant faults.
    pub lasts_ms: (u64, u64),
    /// Checks the fault's prerequisites.
    pub(super) available: fn(&World) -> Result<(), String>,
    pub(super) inject: fn(&mut World, &mut Rng) -> Result<Injected>,
}

/// The result of an injection.
pub(super) enum Injected {
    Installed(Installed),
    /// Nothing was done, and why.
    Skipped(String),
    /// It may have happened.
    Indeterminate(Installed),
}

/// An active fault.
pub(super) struct Installed {
    /// Describes the target and the effect.
    pub what: String,
    /// Targets that other faults must avoid meanwhile.
    pub controllers: BTreeSet<u8>,
    pub hosts: BTreeSet<HostName>,
    /// What happens after the fault's duration and before `heal`, each with the milliseconds until the next.
    pub steps: VecDeque<(Heal, u64)>,
    pub heal: Heal,
}

/// Repairs a fault.
pub(super) type Heal = Box<dyn FnOnce(&mut World) -> Result<()>>;

/// All fault types.
pub const ALL: &[&Nemesis] = &[
    &controller::KILL,
    &controller::KILL_ALL,
    &controller::PAUSE,
    &reset::RESET,
    &controller::RESTART,
    &revert::REVERT,
    &revert::WIPE,
    &management::PARTITION,
    &management::ONE_WAY,
    &management::BRIDGE,
    &disk::POWER,
    &disk::BLACKOUT,
    &requests::TRANSFER,
    &clock::JUMP,
    &disk::FULL,
    &disk::SLOW,
    &disk::BROKEN,
    &disk::DAMAGE,
    &members::REPLACE,
    &requests::SNAPSHOT,
    &management::LOSSY,
    &management::SLOW,
    &controller::STARVE,
    &certificate::CERTIFICATE,
    &management::CUT,
    &management::HOLD_BACK,
    &host::DEATH,
    &host::REBOOT,
    &host::RESTART,
    &host::FREEZE,
    &host::HANG,
    &host::STOP,
    &host::PATH,
    &host::FLAP,
    &sickness::SICK,
    &vlan::LINK,
    &vlan::BLOCK,
    &vlan::OUTAGE,
    &vlan::ROWS,
    &vlan::BRIDGE,
    &vlan::RETAG,
    &sites::CUT,
    &sites::FAR,
    &sites::LOSSY,
    &sites::FLOOD,
    &requests::CONVERT,
    &requests::SHARE,
    &requests::RULES,
    &undo::DELETE,
    &undo::ROLLBACK,
    &pool::HANG,
    &pool::AWAY,
    &pool::MASTER,
    &maintenance::RESTORE,
    &maintenance::BOND,
    &maintenance::DISABLE,
    &maintenance::HA,
    &maintenance::RESTART,
    &maintenance::FORGETS,
    &migration::MIGRATE,
    &migration::EMPTY,
];

/// # Errors
/// When the name is unknown. The message lists the valid names.
pub(super) fn find(name: &str) -> Result<&'static Nemesis, String> {
    ALL.iter().copied().find(|nemesis| nemesis.name == name).ok_or_else(|| {
        let names: Vec<&str> = ALL.iter().map(|nemesis| nemesis.name).collect();
        format!("`{name}` is not a fault: expected some of {}", names.join(", "))
    })
}

impl fmt::Debug for Nemesis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Injected {
    /// An instant fault that has happened.
    fn passed(what: String) -> Self {
        Self::Installed(Installed::passed(what))
    }

    /// Records the effect from now until the fault has been repaired.
    fn with_effect(mut self, world: &World, effect: Effect) -> Self {
        if let Self::Installed(installed) = &mut self {
            world.record.begin(effect);
            let heal = std::mem::replace(&mut installed.heal, Box::new(|_| Ok(())));
            installed.heal = Box::new(move |world| heal(world).map(|()| world.record.end(effect)));
        }
        self
    }
}

impl Installed {
    fn of_controller(
        node: u8,
        what: String,
        heal: impl FnOnce(&mut World) -> Result<()> + 'static,
    ) -> Injected {
        Self::of_controllers([node].into(), what, heal)
    }

    fn of_controllers(
        controllers: BTreeSet<u8>,
        what: String,
        heal: impl FnOnce(&mut World) -> Result<()> + 'static,
    ) -> Injected {
        Injected::Installed(Self { controllers, heal: Box::new(heal), ..Self::passed(what) })
    }

    fn of_host(
        host: HostName,
        what: String,
        heal: impl FnOnce(&mut World) -> Result<()> + 'static,
    ) -> Injected {
        Injected::Installed(Self { hosts: [host].into(), heal: Box::new(heal), ..Self::passed(what) })
    }

    /// A fault that reserves no controller or host.
    fn without_target(what: String, heal: impl FnOnce(&mut World) -> Result<()> + 'static) -> Injected {
        Injected::Installed(Self { heal: Box::new(heal), ..Self::passed(what) })
    }

    /// An instant fault that needs no repair.
    fn passed(what: String) -> Self {
        Self {
            what,
            controllers: BTreeSet::new(),
            hosts: BTreeSet::new(),
            steps: VecDeque::new(),
            heal: Box::new(|_| Ok(())),
        }
    }
}

/// For faults without prerequisites.
fn always(_: &World) -> Result<(), String> {
    Ok(())
}

/// Unwraps a target, or skips the fault with the reason.
macro_rules! target {
    ($picked:expr) => {
        match $picked {
            Ok(target) => target,
            Err(why) => return Ok(super::Injected::Skipped(why)),
        }
    };
}
use target;

pub(super) use clock::prepare as prepare_clock;
pub(super) use members::replace;
pub(super) use revert::await_readmissions;
pub(super) use sites::{prepare as prepare_sites, record_detours, site_of};
pub(super) use undo::{restore_what_is_due, undoes_writes};
pub(super) use vlan::gateway_pool;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_found_by_its_unique_name() {
        let names: BTreeSet<&str> = ALL.iter().map(|nemesis| nemesis.name).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(names.iter().all(|name| find(name).is_ok_and(|found| found.name == *name)));
        assert!(find("rain").unwrap_err().contains("expected some of kill, "));
    }
}
