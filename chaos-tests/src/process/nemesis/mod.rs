//! What can befall a laboratory, one file each: whether it can happen here, how it is brought about, how it
//! is healed.

mod blackout;
mod certificate;
mod clock;
mod damage;
mod disk;
mod host;
mod kill;
mod lossy;
mod maintenance;
mod management;
mod members;
mod partition;
mod path;
mod pause;
mod pool;
mod reset;
mod restart;
mod revert;
mod slow;
mod snapshot;
mod starve;
mod transfer;

use std::{collections::BTreeSet, fmt};

use asterism_lab::{HostName, Result};

use super::world::World;
use crate::sim::Rng;

/// One kind of fault.
pub struct Nemesis {
    pub name: &'static str,
    /// For those who choose.
    pub about: &'static str,
    /// How often it comes up among others.
    pub weight: u64,
    /// From and to, until it is healed. Zero for what is over at once.
    pub lasts_ms: (u64, u64),
    /// Why it can't happen here, if it can't.
    pub(super) available: fn(&World) -> Result<(), String>,
    pub(super) inject: fn(&mut World, &mut Rng) -> Result<Injected>,
}

/// What came of an injection.
pub(super) enum Injected {
    Installed(Installed),
    /// Nothing was done, and why.
    Skipped(String),
    /// It may have happened.
    Indeterminate(Installed),
}

/// What is so until it is healed.
pub(super) struct Installed {
    /// Whom it hit, and how, in words.
    pub what: String,
    /// Whom no other fault shall hit meanwhile.
    pub controllers: BTreeSet<u8>,
    pub hosts: BTreeSet<HostName>,
    pub heal: Heal,
}

/// The way back.
pub(super) type Heal = Box<dyn FnOnce(&mut World) -> Result<()>>;

/// All there are.
pub const ALL: &[&Nemesis] = &[
    &kill::KILL,
    &kill::KILL_ALL,
    &pause::PAUSE,
    &reset::RESET,
    &restart::RESTART,
    &revert::REVERT,
    &revert::WIPE,
    &partition::PARTITION,
    &partition::ONE_WAY,
    &partition::BRIDGE,
    &blackout::POWER,
    &blackout::BLACKOUT,
    &transfer::TRANSFER,
    &clock::JUMP,
    &disk::FULL,
    &disk::SLOW,
    &disk::BROKEN,
    &damage::DAMAGE,
    &members::REPLACE,
    &snapshot::SNAPSHOT,
    &lossy::LOSSY,
    &slow::SLOW,
    &starve::STARVE,
    &certificate::CERTIFICATE,
    &management::CUT,
    &management::HOLD_BACK,
    &host::DEATH,
    &host::REBOOT,
    &host::FREEZE,
    &host::HANG,
    &path::PATH,
    &pool::HANG,
    &pool::AWAY,
    &pool::MASTER,
    &maintenance::RESTORE,
    &maintenance::BOND,
    &maintenance::DISABLE,
    &maintenance::HA,
    &maintenance::RESTART,
    &maintenance::FORGETS,
];

/// # Errors
/// Says which there are.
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

impl Installed {
    /// Something that befell a controller.
    fn of_controller(
        node: u8,
        what: String,
        heal: impl FnOnce(&mut World) -> Result<()> + 'static,
    ) -> Injected {
        let (controllers, hosts) = ([node].into(), BTreeSet::new());
        Injected::Installed(Self { what, controllers, hosts, heal: Box::new(heal) })
    }

    fn of_host(
        host: HostName,
        what: String,
        heal: impl FnOnce(&mut World) -> Result<()> + 'static,
    ) -> Injected {
        let (controllers, hosts) = (BTreeSet::new(), [host].into());
        Injected::Installed(Self { what, controllers, hosts, heal: Box::new(heal) })
    }

    /// Something that takes no controller and no host away.
    fn without_target(what: String, heal: impl FnOnce(&mut World) -> Result<()> + 'static) -> Injected {
        Injected::Installed(Self { heal: Box::new(heal), ..Self::passed(what) })
    }

    /// Something that is over already, and leaves nothing to heal.
    fn passed(what: String) -> Self {
        Self { what, controllers: BTreeSet::new(), hosts: BTreeSet::new(), heal: Box::new(|_| Ok(())) }
    }
}

/// It can happen anywhere.
fn always(_: &World) -> Result<(), String> {
    Ok(())
}

/// Goes on with a target, or says why there is none.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_a_name_of_its_own_and_is_found_by_it() {
        let names: BTreeSet<&str> = ALL.iter().map(|nemesis| nemesis.name).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(names.iter().all(|name| find(name).is_ok_and(|found| found.name == *name)));
        assert!(find("rain").unwrap_err().contains("expected some of kill, "));
    }
}
