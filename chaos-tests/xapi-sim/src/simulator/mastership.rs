//! Changes of the pool master: planned handovers, emergency transitions and recovery of slaves.

use super::Simulator;
use crate::{
    database::Database,
    pool::{Machine, State},
    value::Value,
};

/// What the toolstack asks hosts for when it starts.
const LIVE: &[(&str, &[&str])] = &[
    ("VM", &["power_state", "resident_on", "domid"]),
    ("VIF", &["currently_attached"]),
    ("PIF", &["currently_attached"]),
];

impl Simulator {
    /// Another host becomes master gracefully: both restart, sessions die.
    pub fn hand_over_mastership(&self, name: &str) {
        let host = self.host(name);
        let old = self.0.pool.read(Database::master);
        self.0.pool.change(|state| {
            set_master(&mut state.database, &host);
            state.database.clear_volatile_state();
            notify_all_hosts(state, &host);
        });
        self.cut_connections(&old);
        self.cut_connections(&host);
    }

    /// A slave becomes master by an emergency transition, with the database of the last backup. The other
    /// slaves go on pointing at the old master until [`recover_slaves`](Self::recover_slaves).
    pub fn seize_mastership(&self, name: &str) {
        let host = self.host(name);
        self.0.pool.change(|state| {
            let present = state.database.clone();
            let mut database = state.backup.clone().unwrap_or_else(|| present.clone());
            // References of lost objects must not be reused.
            database.continue_ids(&present);
            set_master(&mut database, &host);
            database.clear_volatile_state();
            state.database = database;
            state.bridges = 0;
            if let Some(machine) = state.machines.get_mut(&host) {
                machine.slave_of = None;
                machine.emergency = None;
            }
        });
        self.cut_connections(&host);
    }

    /// The toolstack of the master ends, and starts with the database as it was when it was written to disk
    /// last.
    pub fn restart_master_with(&self, written: Database) {
        let master = self.0.pool.read(Database::master);
        let name = self.0.pool.read(|database| database.text("host", &master, "name_label").to_owned());
        self.stop_toolstack(&name);
        self.put_back(written);
        self.start_toolstack(&name);
    }

    /// Restarts the master with the last backup, if there is one.
    pub fn restart_master_with_backup(&self) {
        let backup = self.0.pool.lock().backup.clone();
        self.restart_master_with(backup.unwrap_or_else(|| self.database()));
    }

    /// Reverts the database of a stopped master to its last saved state. VM placement and plug states are
    /// kept, because hosts know them.
    pub fn put_back(&self, mut written: Database) {
        self.edit(|database| {
            written.continue_ids(database);
            for (class, fields) in LIVE {
                for row in written.refs(class) {
                    for field in fields.iter().filter(|_| database.has(class, &row)) {
                        written.set(class, &row, field, database.get(class, &row, field).clone());
                    }
                }
            }
            *database = written;
        });
    }

    /// The master tells all hosts that it is master.
    pub fn recover_slaves(&self) {
        self.0.pool.change(|state| notify_all_hosts(state, &state.database.master()));
    }

    /// Has a slave name another address as its master's.
    pub fn set_master_hint(&self, name: &str, address: &str) {
        self.machine(&self.host(name), |machine| {
            machine.slave_of = Some(address.to_owned());
            clear_emergency(machine);
        });
    }

    /// Partitions a slave from its master: a session's call to it waits 14 s, then the connection closes.
    pub fn part_from_master(&self, name: &str, is_parted: bool) {
        let host = self.host(name);
        self.machine(&host, |machine| machine.reaches_master = !is_parted);
    }

    /// Puts a host into emergency mode, where it answers nearly all calls with this code; or takes it out.
    pub fn set_emergency(&self, name: &str, code: Option<&str>) {
        let host = self.host(name);
        self.machine(&host, |machine| machine.emergency = code.map(ToOwned::to_owned));
    }
}

/// A host that starts finds out who is master: an old one that was replaced while it was away is a slave.
pub(super) fn find_master(state: &mut State, host: &str) {
    let master = state.database.master();
    let address = state.machines.get(&master).map(|machine| machine.address.clone());
    if let Some(machine) = state.machines.get_mut(host).filter(|machine| machine.slave_of.is_none()) {
        machine.slave_of = address.filter(|_| master != host);
    }
}

fn set_master(database: &mut Database, host: &str) {
    let pool = database.pool();
    database.set("pool", &pool, "master", Value::text(host));
}

fn notify_all_hosts(state: &mut State, master: &str) {
    let address = state.machines.get(master).map(|machine| machine.address.clone()).unwrap_or_default();
    for (host, machine) in &mut state.machines {
        machine.slave_of = (host != master).then(|| address.clone());
        clear_emergency(machine);
    }
}

fn clear_emergency(machine: &mut Machine) {
    machine.emergency = None;
    machine.reaches_master = true;
}
