//! The shared state of a running pool: database, hosts, sessions, faults and change notification.
//!
//! All threads share a [`Pool`]. Its lock is held for reads and writes of the database only, never while an
//! agent works or a client is written to. It starts no thread: `simulator` and `wire` do.

use std::{
    collections::BTreeMap,
    sync::{Arc, Condvar, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use crate::{
    agent::{AgentHost, HostAgent},
    clock::Clock,
    database::Database,
    datamodel::{Methods, Version},
    failure::Failure,
    fault::Fault,
    journal::Journal,
};

/// How long a test may hold something back: longer than any test runs.
pub(crate) const FOR_EVER: Duration = Duration::from_secs(24 * 3600);

/// A pool, shared by all threads.
pub(crate) struct Pool {
    pub(crate) clock: Clock,
    pub(crate) journal: Journal,
    pub(crate) agent: Arc<dyn HostAgent>,
    pub(crate) methods: Methods,
    state: Mutex<State>,
    changed: Condvar,
}

/// What changes while a pool runs.
pub(crate) struct State {
    pub(crate) database: Database,
    /// The last backup, for an emergency transition.
    pub(crate) backup: Option<Database>,
    /// By the reference of the host.
    pub(crate) machines: BTreeMap<String, Machine>,
    pub(crate) user: String,
    pub(crate) password: String,
    pub(crate) faults: Vec<Fault>,
    /// Sessions of `slave_local_login_with_password`.
    pub(crate) local_sessions: Vec<String>,
    /// What sessions registered for with `event.register`: lower-case classes, and the last reported
    /// generation.
    pub(crate) registered: BTreeMap<String, (Vec<String>, u64)>,
    /// The number of the next `xapiN`.
    pub(crate) bridges: u64,
    /// The last domain id. VMs that start concurrently need distinct ids, because port names contain them.
    pub(crate) domains: i64,
    /// How many more `tunnel.create` must pass their check before any of them continues.
    pub(crate) racers: usize,
    /// How many hosts a starting master may enable for now.
    pub(crate) enabling_limit: usize,
    pub(crate) is_closing: bool,
}

/// The runtime state of a host.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) condition: Condition,
    /// The address in its pool.conf; `None` on a master.
    pub(crate) slave_of: Option<String>,
    /// Whether a slave can ask its master.
    pub(crate) reaches_master: bool,
    /// The error code that the host returns in emergency mode.
    pub(crate) emergency: Option<String>,
    /// When the toolstack of a member started, until the member is enabled.
    pub(crate) starting: Option<Instant>,
    /// When its last heartbeat was.
    pub(crate) heartbeat: Instant,
    /// The CA certificates in its file system, as PEM, by name.
    pub(crate) certificates: BTreeMap<String, String>,
}

/// Whether a machine runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    Up,
    /// It is silent: connections open, and nothing is answered.
    Crashed,
    /// It is off, or its toolstack is: connections close.
    Stopped,
}

impl Pool {
    pub(crate) fn new(agent: Arc<dyn HostAgent>, clock: Clock, version: Version, state: State) -> Pool {
        let (journal, methods) = (Journal::default(), Methods::of(version));
        Pool { clock, journal, agent, methods, state: Mutex::new(state), changed: Condvar::new() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panics while holding the pool")
    }

    /// Reads the database.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&Database) -> T) -> T {
        read(&self.lock().database)
    }

    /// Changes the database and wakes all waiters.
    pub(crate) fn write<T>(&self, write: impl FnOnce(&mut Database) -> T) -> T {
        self.change(|state| write(&mut state.database))
    }

    /// A number for a domain that is about to start.
    pub(crate) fn next_domain(&self) -> i64 {
        let mut state = self.lock();
        state.domains += 1;
        state.domains
    }

    /// Changes the state and wakes all waiters.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = change(&mut self.lock());
        self.changed.notify_all();
        result
    }

    /// Waits until `look` returns a value. Returns `None` after `limit` or on shutdown.
    pub(crate) fn wait<T>(&self, limit: Duration, mut look: impl FnMut(&State) -> Option<T>) -> Option<T> {
        let deadline = Instant::now() + limit;
        let mut state = self.lock();
        loop {
            if let Some(found) = look(&state) {
                return Some(found);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() || state.is_closing {
                return None;
            }
            state =
                self.changed.wait_timeout(state, left).expect("no thread panics while holding the pool").0;
        }
    }

    /// Sleeps for `time`, or until shutdown.
    pub(crate) fn sleep(&self, time: Duration) {
        self.wait(time, |_| None::<()>);
    }

    /// Returns a host for an agent operation.
    ///
    /// A host that is marked dead is refused at once. After an undetected crash, the call waits until the
    /// host is marked dead or TCP times out.
    pub(crate) fn host(&self, host: &str) -> Result<AgentHost, Failure> {
        const TCP_TIMEOUT: Duration = Duration::from_secs(120);
        if !self.read(|database| database.is_live(host)) {
            return Err(Failure::host_offline(host));
        }
        let is_decided = |state: &State| {
            // A host that only an edit of the database made has no machine that could fail.
            let is_up = state.machines.get(host).is_none_or(|machine| machine.condition == Condition::Up);
            (is_up || !state.database.is_live(host)).then_some(is_up)
        };
        match self.wait(self.clock.scaled(TCP_TIMEOUT), is_decided) {
            Some(true) => self.agent_host(host).ok_or_else(|| Failure::host_offline(host)),
            Some(false) => Err(Failure::host_offline(host)),
            None => Err(Failure::cannot_contact_host(host)),
        }
    }

    /// A host as agents know it, whatever its condition.
    pub(crate) fn agent_host(&self, host: &str) -> Option<AgentHost> {
        let state = self.lock();
        let row = state.database.row("host", host)?;
        let uuid = row.text("uuid").to_owned();
        let (name, address) = match state.machines.get(host) {
            Some(machine) => (machine.name.clone(), machine.address.clone()),
            None => (row.text("name_label").to_owned(), row.text("address").to_owned()),
        };
        Some(AgentHost { uuid, name, address })
    }
}
