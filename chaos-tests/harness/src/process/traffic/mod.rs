//! The client workload: operators, a watcher per replica and two event listeners. All use the real client in
//! the operator's namespace.

mod caller;
mod listener;
mod networks;
mod operator;
mod watcher;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use asterism_lab::{HostName, LabError, Result};
use tokio::task::{JoinSet, LocalSet};

use super::{client_pool::ClientPool, record::Record};
use crate::sim::Rng;
use caller::Caller;
use listener::Listener;
use networks::NetworkOperator;
use operator::Operator;
use watcher::Watcher;

/// Number of operators whose changes affect no host. One more operator changes networks.
const OPERATORS: u8 = 3;

/// The pools, hosts and network that operators work on.
#[derive(Clone, Debug)]
pub(super) struct Site {
    /// By pool, the transport that networks use.
    pub transports: Vec<(String, String)>,
    pub hosts: Vec<HostName>,
    /// The network that all VMs are in.
    pub network: String,
}

/// Operators and watchers, until told to stop.
#[derive(Debug)]
pub(super) struct Traffic {
    work: Workers,
    watch: Workers,
}

/// Some tasks on a thread.
#[derive(Debug)]
struct Workers {
    ending: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Traffic {
    /// `stale` lists replicas that operators read without the leader. It is empty except in the self-test.
    ///
    /// # Errors
    /// When no thread can be started.
    pub fn start(
        client_pool: &ClientPool,
        record: &Arc<Record>,
        site: Site,
        seed: u64,
        stale: Vec<u8>,
    ) -> Result<Self> {
        let (at, seen) = (client_pool.clone(), Arc::clone(record));
        let work = Workers::start("operators", client_pool, move |ending, tasks| {
            for number in 1..=OPERATORS {
                let caller = Caller::new(&at, &seen, format!("op{number}"), Arc::clone(ending));
                let rng = Rng::of(seed, &format!("operator {number}"));
                tasks.spawn_local(Operator::new(caller, number, rng, stale.clone()).work());
            }
            let caller = Caller::new(&at, &seen, "networks".into(), Arc::clone(ending));
            tasks.spawn_local(NetworkOperator::new(caller, site, Rng::of(seed, "networks")).work());
        })?;
        let (at, seen) = (client_pool.clone(), Arc::clone(record));
        let watch = Workers::start("watchers", client_pool, move |ending, tasks| {
            for node in at.nodes() {
                tasks.spawn_local(Watcher::new(&at, &seen, *node, Arc::clone(ending)).work());
            }
            let backwards: Vec<u8> = at.nodes().iter().rev().copied().collect();
            for nodes in [at.nodes(), &backwards] {
                tasks.spawn_local(Listener::new(&at, nodes, &seen, Arc::clone(ending)).work());
            }
        })?;
        Ok(Self { work, watch })
    }

    /// Waits until every operator has finished its last call.
    pub fn rest(&mut self) {
        self.work.end();
    }

    /// Ends the watchers too.
    pub fn end(mut self) {
        self.work.end();
        self.watch.end();
    }
}

impl Workers {
    fn start(
        name: &str,
        client_pool: &ClientPool,
        hire: impl FnOnce(&Arc<AtomicBool>, &mut JoinSet<()>) + Send + 'static,
    ) -> Result<Self> {
        let ending = Arc::new(AtomicBool::new(false));
        let (client_pool, end) = (client_pool.clone(), Arc::clone(&ending));
        let work = move || {
            let done = client_pool.work(async || {
                let crew = async {
                    let mut tasks = JoinSet::new();
                    hire(&end, &mut tasks);
                    tasks.join_all().await;
                };
                LocalSet::new().run_until(crew).await;
            });
            done.expect("the namespaces exist as long as the laboratory");
        };
        let thread = thread::Builder::new().name(name.into()).spawn(work);
        let thread = thread.map_err(|source| LabError::io(format!("starting the {name}"), source))?;
        Ok(Self { ending, thread: Some(thread) })
    }

    fn end(&mut self) {
        self.ending.store(true, Ordering::SeqCst);
        if let Some(thread) = self.thread.take() {
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.ending.store(true, Ordering::SeqCst);
    }
}
