//! The client workload: operators, a watcher per controller, two event listeners, `verify` and waits. All use
//! the real client in the operator's namespace.

mod caller;
mod listener;
mod networks;
mod operator;
mod roles;
mod verifier;
mod waiter;
mod watcher;

use std::sync::Arc;

use asterism_lab::{Ending, HostName, Result, Worker};
use tokio::task::{JoinSet, LocalSet};

use super::{client_pool::ClientPool, record::Record};
use crate::sim::Rng;
use caller::Caller;
use listener::listen;
use networks::NetworkOperator;
use operator::Operator;
pub(super) use roles::Roles;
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
    /// The preferred host of the networks with VMs.
    pub preferred: Option<HostName>,
}

/// Operators and watchers, until told to stop.
#[derive(Debug)]
pub(super) struct Traffic {
    work: Worker,
    watch: Worker,
}

impl Traffic {
    /// `stale` lists controllers that operators read without the leader. It is empty except in the self-test.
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
        let work = start_tasks("operators", client_pool, move |ending, tasks| {
            for number in 1..=OPERATORS {
                let caller = Caller::new(&at, &seen, format!("op{number}"), ending.clone());
                let rng = Rng::of(seed, &format!("operator {number}"));
                tasks.spawn_local(Operator::new(caller, number, rng, stale.clone()).work());
            }
            let caller = Caller::new(&at, &seen, "networks".into(), ending.clone());
            tasks.spawn_local(NetworkOperator::new(caller, site, Rng::of(seed, "networks")).work());
        })?;
        let (at, seen) = (client_pool.clone(), Arc::clone(record));
        let watch = start_tasks("watchers", client_pool, move |ending, tasks| {
            for node in at.nodes() {
                tasks.spawn_local(Watcher::new(&at, &seen, *node, ending.clone()).work());
            }
            tasks.spawn_local(verifier::verify(at.clone(), seen.clone(), ending.clone()));
            tasks.spawn_local(waiter::wait(at.clone(), seen.clone(), ending.clone()));
            let backwards: Vec<u8> = at.nodes().iter().rev().copied().collect();
            for nodes in [at.nodes(), &backwards] {
                tasks.spawn_local(listen(at.client(nodes, listener::TIMEOUT), seen.clone(), ending.clone()));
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

/// Runs the tasks that `spawn` starts on a new thread in the operator's namespace.
fn start_tasks(
    name: &str,
    client_pool: &ClientPool,
    spawn: impl FnOnce(&Ending, &mut JoinSet<()>) + Send + 'static,
) -> Result<Worker> {
    let client_pool = client_pool.clone();
    Worker::start(name, move |ending| {
        let done = client_pool.work(async || {
            let all = async {
                let mut tasks = JoinSet::new();
                spawn(&ending, &mut tasks);
                tasks.join_all().await;
            };
            LocalSet::new().run_until(all).await;
        });
        done.expect("the namespaces exist as long as the laboratory");
    })
}
