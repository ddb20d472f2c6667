//! Tests a reconciler with a scripted log and an in-memory pool. No host answers here.

use asterism_model::{Command, NetworkState, Reply, XapiUuid};
use asterism_testkit::{model::script, pool::FakePool};

use super::*;
use crate::{
    Event, Reconciler, Settings,
    pools::{Blocked, PoolSession},
    reconciler::removal::UNLISTED,
    testing::state,
};

mod failures;
mod trust;

const POOL: PoolId = PoolId(1);
const SAVE: &str = "write the pool's database to disk";
const CARRYING: &str = "
    xapi-pool x1 pin=aa
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2
    network n x1:xenbr1";

struct Story {
    state: NetworkState,
    reconciler: Reconciler,
    pool: FakePool,
    now: Tick,
    /// Actions that this test does not execute.
    said: Vec<String>,
    /// Calls that were made and are not answered.
    calls: Vec<(u64, PoolCall)>,
}

impl Story {
    fn of(script: &str) -> Self {
        let state = state(script);
        let cluster = state.cluster().unwrap().id;
        let now = Tick(0);
        let (shared, epoch) = (Arc::new(state.clone()), state.epoch());
        let reconciler = Reconciler::new(Settings::default(), cluster, epoch, shared, now);
        let inventory = state.pools()[&POOL].xapi().unwrap().inventory.clone().unwrap();
        let pool = FakePool::of(&inventory);
        let mut story = Self { state, reconciler, pool, now, said: Vec::new(), calls: Vec::new() };
        story.drain();
        story
    }

    fn handle(&mut self, event: Event) {
        self.reconciler.handle(event, self.now);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(action) = self.reconciler.poll_action() {
            match action {
                Action::ConnectPool { pool } => self.said.push(format!("connect {pool}")),
                Action::DisconnectPool { pool } => self.said.push(format!("disconnect {pool}")),
                Action::CallPool { ticket, call, .. } => self.calls.push((ticket, call)),
                Action::Propose(operation) => {
                    let outcome = self.commit(&operation);
                    self.reconciler.handle(Event::Proposed { operation, outcome }, self.now);
                    self.reconciler.handle(Event::State(Arc::new(self.state.clone())), self.now);
                }
                Action::Connect { host, endpoint, .. } => {
                    self.said.push(format!("connect {host} {endpoint}"));
                    let why = "no answer".to_owned();
                    self.reconciler.handle(Event::SessionLost { host, why }, self.now);
                }
                Action::Disconnect { host } => self.said.push(format!("disconnect {host}")),
                Action::Claim { .. } | Action::Transact { .. } | Action::StepDown { .. } => {
                    panic!("no host answers: {action:?}")
                }
            }
        }
    }

    fn commit(&mut self, operation: &Operation) -> ProposalOutcome {
        let command =
            Command { caller: None, request: None, at: self.state.clock(), operation: operation.clone() };
        match self.state.apply(&command) {
            Reply::Applied { .. } => ProposalOutcome::Applied,
            Reply::Refused(refusal) => ProposalOutcome::Refused(refusal),
        }
    }

    /// An operator's line, committed.
    fn ask(&mut self, line: &str) {
        let command = script::parse(line, &self.state);
        let reply = self.state.apply(&command);
        assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
        self.handle(Event::State(Arc::new(self.state.clone())));
    }

    /// Sends the pool's picture, by default with the inventory from the state.
    fn show(&mut self, inventory: Option<PoolInventory>) {
        let known = self.state.pools()[&POOL].xapi().unwrap().inventory.clone();
        let inventory = Arc::new(inventory.or(known).unwrap());
        let picture = Arc::new(self.pool.shows.clone());
        self.handle(Event::PoolPicture { pool: POOL, inventory, picture });
    }

    /// The inventory that a script line describes.
    fn listing(&self, line: &str) -> PoolInventory {
        let operation = script::parse(&format!("inventory x1 {line}"), &self.state).operation;
        let Operation::RecordInventory { inventory, .. } = operation else { panic!("{operation:?}") };
        inventory
    }

    /// Answers calls and sends pictures until no call is left.
    fn settle(&mut self) {
        self.show(None);
        while !self.calls.is_empty() {
            for (ticket, call) in std::mem::take(&mut self.calls) {
                let outcome = self.pool.call(&call);
                self.handle(Event::PoolCalled { pool: POOL, ticket, outcome });
            }
            self.show(None);
        }
    }

    /// The same, and the pool's database is written to disk.
    fn settle_and_save(&mut self) {
        self.settle();
        self.wait(Duration::from_secs(1));
        self.settle();
        assert_eq!(self.pool.done.last().unwrap(), SAVE);
    }

    /// Takes the ticket of a pending call, which the test then has to answer.
    fn take(&mut self, call: &PoolCall) -> Option<u64> {
        let place = self.calls.iter().position(|(_, made)| made == call)?;
        Some(self.calls.remove(place).0)
    }

    fn answer(&mut self, ticket: u64, outcome: CallOutcome) {
        self.handle(Event::PoolCalled { pool: POOL, ticket, outcome });
    }

    fn wait(&mut self, time: Duration) {
        self.now = self.now + time;
        self.handle(Event::Wake);
    }

    fn said(&mut self) -> Vec<String> {
        std::mem::take(&mut self.said)
    }

    fn lane(&self) -> &PoolLane {
        self.reconciler.pools().next().unwrap().1
    }
}

#[test]
fn a_pool_gets_its_objects_and_then_nothing_is_called() {
    let mut story = Story::of(CARRYING);
    assert_eq!(story.said(), ["connect h1 ssl:10.0.0.1:6640", "connect h2 ssl:10.0.0.2:6640", "connect p1"]);
    story.settle();
    assert_eq!(story.pool.shows.networks.len(), 1);
    assert!(story.pool.shows.networks.values().all(|network| network.tunnels.len() == 2));
    // No host answers here, and may lack our CA.
    story.wait(DEAF);
    story.settle();
    let calls = story.pool.done.len();
    story.show(None);
    story.wait(Duration::from_secs(600));
    story.show(None);
    assert_eq!(story.pool.done.len(), calls, "{:?}", story.pool.done);
    assert_eq!(story.calls, []);
}

#[test]
fn a_new_leader_calls_nothing_where_all_is_there() {
    let mut story = Story::of(CARRYING);
    story.settle();
    let mut next = Story::of(CARRYING);
    next.pool = story.pool;
    next.pool.done.clear();
    next.settle();
    assert_eq!(next.pool.done, Vec::<String>::new());
}

#[test]
fn hosts_that_stay_deaf_are_given_our_ca_once() {
    let mut story = Story::of(CARRYING);
    story.settle_and_save();
    story.pool.done.clear();
    story.wait(DEAF);
    story.settle();
    assert_eq!(story.pool.done, ["copy certificates to all hosts"]);
    story.wait(DEAF * 2);
    story.settle();
    assert_eq!(story.pool.done.len(), 1);
    // A joining host lacks the CA that was installed earlier.
    let more = story.listing("a#1@10.0.0.1 b#2@10.0.0.2 c#3@10.0.0.3");
    story.show(Some(more));
    story.wait(NEWCOMER);
    story.settle();
    assert_eq!(story.pool.done.iter().filter(|what| what.starts_with("copy")).count(), 2);
}

#[test]
fn hosts_have_their_time_to_listen_after_our_ca_was_installed() {
    let mut story = Story::of(CARRYING);
    story.wait(DEAF * 2);
    story.settle();
    assert!(!story.pool.done.iter().any(|what| what.starts_with("copy")), "{:?}", story.pool.done);
    story.wait(DEAF);
    story.settle();
    assert!(story.pool.done.iter().any(|what| what.starts_with("copy")), "{:?}", story.pool.done);
}

#[test]
fn a_host_that_hangs_holds_up_its_own_calls_alone() {
    let mut story = Story::of(CARRYING);
    story.pool.hanging.insert(XapiUuid(1));
    story.settle();
    let network = story.pool.shows.networks.values().next().unwrap();
    assert_eq!(network.tunnels.keys().collect::<Vec<_>>(), [&XapiUuid(2)]);
    let troubles: Vec<_> = story.lane().troubles().map(|(host, why)| (host, why.to_owned())).collect();
    assert_eq!(troubles, [(Some(XapiUuid(1)), "no answer".to_owned())]);

    story.pool.hanging.clear();
    story.wait(Duration::from_secs(2));
    story.settle();
    assert!(story.pool.shows.networks.values().all(|network| network.tunnels.len() == 2));
    assert_eq!(story.lane().troubles().count(), 0);
}

#[test]
fn a_picture_that_was_begun_before_a_call_was_done_does_not_repeat_it() {
    let mut story = Story::of(CARRYING);
    story.show(None);
    let (ticket, call) = story.calls.remove(0);
    let mut late = story.pool.shows.clone();
    let outcome = story.pool.call(&call);
    late.picture = story.pool.shows.picture;
    let done = std::mem::replace(&mut story.pool.shows, late);
    story.handle(Event::PoolCalled { pool: POOL, ticket, outcome });
    story.show(None);
    assert!(story.calls.iter().all(|(_, next)| *next != call), "{:?}", story.calls);
    let picture = story.pool.shows.picture + 1;
    story.pool.shows = asterism_model::ObservedPool { picture, ..done };
    story.show(None);
    assert!(
        !story.calls.is_empty() && story.calls.iter().all(|(_, next)| *next != call),
        "{:?}",
        story.calls
    );
}

#[test]
fn a_pool_that_is_lost_is_called_for_nothing_and_changes_nothing() {
    let mut story = Story::of(CARRYING);
    story.settle();
    let before = story.state.clone();
    story.handle(Event::PoolLost { pool: POOL, why: "no route".into() });
    story.ask("network m x1:xenbr1");
    story.wait(Duration::from_secs(600));
    assert_eq!(story.calls, []);
    assert_eq!(story.state.hosts(), before.hosts());
    assert!(matches!(&story.lane().session, PoolSession::Down { why, .. } if why == "no route"));
}

#[test]
fn inventories_go_to_the_log_when_they_say_something_new() {
    let mut story = Story::of(CARRYING);
    let revision = story.state.revision();
    story.show(None);
    assert_eq!(story.state.revision(), revision);
    let more = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.9 b#2@10.0.0.2,xenbr1=10.1.0.2 c#3@10.0.0.3");
    story.show(Some(more));
    assert_eq!(story.state.hosts().len(), 3);
    assert_eq!(story.said().last().unwrap(), "connect h3 ssl:10.0.0.3:6640");
    let moved = story.listing("a#1@10.0.0.7,xenbr1=10.1.0.9 b#2@10.0.0.2,xenbr1=10.1.0.2 c#3@10.0.0.3");
    story.show(Some(moved));
    assert_eq!(story.said(), ["disconnect h1", "connect h1 ssl:10.0.0.7:6640"]);
}

/// Each restart of a master's toolstack took all standbys away for some seconds, and moved centers.
#[test]
fn hosts_are_not_taken_for_disabled_while_their_xapi_starts() {
    let mut story = Story::of(CARRYING);
    let is_enabled = |story: &Story| {
        let hosts = story.state.hosts().values();
        hosts.map(|host| host.xapi.as_ref().unwrap().is_enabled).collect::<Vec<_>>()
    };
    story.show(None);
    story.wait(STARTING);
    let disabled = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1,disabled b#2@10.0.0.2,xenbr1=10.1.0.2");
    let enabled = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2");
    let revision = story.state.revision();
    story.handle(Event::PoolLost { pool: POOL, why: "restarting".into() });
    story.show(Some(disabled.clone()));
    story.wait(STARTING / 2);
    story.show(Some(enabled.clone()));
    story.wait(STARTING);
    assert_eq!(story.state.revision(), revision);

    // An established session shows maintenance at once, and a new session after a delay.
    story.show(Some(disabled.clone()));
    assert_eq!(is_enabled(&story), [false, true]);
    story.show(Some(enabled));
    story.handle(Event::PoolLost { pool: POOL, why: "restarting".into() });
    story.show(Some(disabled));
    assert_eq!(is_enabled(&story), [true, true]);
    story.wait(STARTING);
    assert_eq!(is_enabled(&story), [false, true]);
}

/// A deadline that nothing ends would wake the leader without a pause.
#[test]
fn an_unlisted_host_sets_no_deadline_in_read_only_mode() {
    let mut story = Story::of(CARRYING);
    let fewer = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1");
    story.show(Some(fewer));
    story.ask("settings mode=read-only");
    story.wait(UNLISTED * 2);
    assert_eq!(story.state.hosts().len(), 2);
    assert_eq!(story.reconciler.poll_deadline().filter(|(at, _)| *at <= story.now), None);
    story.ask("settings mode=active");
    assert_eq!(story.state.hosts().len(), 1);
}

#[test]
fn a_host_that_is_listed_no_longer_is_forgotten_once_it_has_been_silent_for_long() {
    let mut story = Story::of(CARRYING);
    let fewer = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1");
    story.show(Some(fewer));
    assert_eq!(story.state.hosts().len(), 2);
    story.wait(UNLISTED / 2);
    assert_eq!(story.state.hosts().len(), 2);
    let (at, what) = story.reconciler.poll_deadline().unwrap();
    assert!(at <= Tick(0) + UNLISTED, "{at} {what}");
    story.wait(UNLISTED / 2);
    assert_eq!(story.state.hosts().keys().collect::<Vec<_>>(), [&HostId(1)]);
}

#[test]
fn another_access_makes_another_session_and_certificates_that_the_pool_reports_do_not() {
    let mut story = Story::of(CARRYING);
    story.settle();
    story.said();
    let told = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1,cert=ab b#2@10.0.0.2,xenbr1=10.1.0.2,cert=ac");
    story.show(Some(told));
    // The hosts' OVSDB endpoints now have another certificate.
    let hosts =
        ["disconnect h1", "disconnect h2", "connect h1 ssl:10.0.0.1:6640", "connect h2 ssl:10.0.0.2:6640"];
    let mut said = story.said();
    said.sort_by_key(|said| !said.starts_with("disconnect"));
    assert_eq!(said, hosts);
    story.ask("access x1 address=10.0.0.2 pin=ab");
    assert_eq!(story.said(), ["disconnect p1", "connect p1"]);
    story.handle(Event::PoolLost { pool: POOL, why: "unknown certificate".into() });
    story.ask("access x1 address=10.0.0.2 pin=ad");
    assert_eq!(story.said(), ["disconnect p1", "connect p1"]);
}

#[test]
fn a_pool_that_leaves_is_emptied_and_its_session_ends() {
    let mut story = Story::of(CARRYING);
    story.settle();
    story.ask("delete n");
    story.ask("remove-pool x1");
    story.settle();
    assert_eq!(story.pool.shows.networks.len(), 0);
    story.said();
    story.ask("forget h1");
    story.ask("forget h2");
    assert_eq!(story.said(), ["disconnect h1", "disconnect h2", "disconnect p1"]);
}

/// An addition made by mistake can be undone.
#[test]
fn a_pool_that_never_had_a_network_is_removed_though_its_hosts_listen_to_nobody() {
    let mut story = Story::of(
        "
        level 2
        xapi-pool x1 pin=aa
        inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1",
    );
    story.show(None);
    story.ask("remove-pool x1");
    assert!(story.state.pools().is_empty() && story.state.hosts().is_empty());
}

#[test]
fn in_read_only_mode_nothing_is_called_and_nothing_reported() {
    let mut story = Story::of(&format!("{CARRYING}\nsettings mode=read-only"));
    let fewer = story.listing("a#1@10.0.0.1,xenbr1=10.1.0.1");
    story.show(Some(fewer));
    story.wait(UNLISTED * 2);
    assert_eq!((story.calls.len(), story.state.hosts().len()), (0, 2));
}

/// XAPI saves only every five minutes. A master that loses power earlier loses the new objects.
#[test]
fn the_pools_database_is_written_to_disk_once_for_what_is_made_together() {
    let mut story = Story::of(&format!("{CARRYING}\nnetwork m x1:xenbr1"));
    let saved = |story: &Story| story.pool.done.iter().filter(|what| *what == SAVE).count();
    story.settle();
    assert_eq!(saved(&story), 0);
    story.wait(Duration::from_secs(1));
    story.settle();
    assert_eq!(saved(&story), 1);
    story.ask("network o x1:xenbr1");
    story.settle();
    story.wait(Duration::from_secs(30));
    story.settle();
    assert_eq!(saved(&story), 1);
    story.wait(Duration::from_secs(30));
    story.settle();
    assert_eq!(saved(&story), 2);
    story.wait(Duration::from_secs(600));
    story.settle();
    assert_eq!(saved(&story), 2);
}

#[test]
fn hosts_without_certificates_are_dialled_again_when_their_pool_is_known_by_another_authority() {
    let mut story = Story::of(CARRYING);
    story.said();
    let access = story.state.pools()[&POOL].xapi().unwrap().access.clone();
    let trust = asterism_model::XapiTrust::Authority("PEM".into());
    let access = Box::new(asterism_model::XapiAccess { trust, ..access });
    let outcome = story.commit(&Operation::ChangeXapiAccess { pool: "x1".parse().unwrap(), access });
    assert_eq!(outcome, ProposalOutcome::Applied);
    story.handle(Event::State(Arc::new(story.state.clone())));
    assert!(story.said().contains(&"connect h1 ssl:10.0.0.1:6640".to_owned()));
}
