//! Trouble between pools: what moves, what `verify` names, and what the history records.

use std::{sync::Arc, time::Duration};

use asterism_model::{
    HostId, NetworkId, Operation, PoolId, Timestamp,
    history::{Fault, Outage, Report},
};
use asterism_planner::{
    outages::{OutageChange, OutageTracker},
    timing::{self, HealthTimeouts},
    verify::{Kind, Severity},
};
use asterism_testkit::{Delivery, World};

const NETWORK: NetworkId = NetworkId(1);

/// One network over pools of equal size. The first pool is the pool-center.
struct Sites {
    world: World,
    tracker: OutageTracker,
    /// The outages with events: `+` begins one, `-` ends it.
    events: Vec<String>,
    /// Hosts of which the leader hears nothing, not even the end of their sessions.
    muted: Vec<HostId>,
    first_roles: Vec<(HostId, Option<HostId>)>,
}

impl Sites {
    fn new(pools: u32, hosts: u32, options: &str) -> Self {
        let (mut script, mut names) = (String::new(), String::new());
        for pool in 1..=pools {
            script += &format!("pool p{pool}\n");
            script.extend((1..=hosts).map(|host| format!("host p{pool}/h{host} 10.0.{pool}.{host}\n")));
            names += &format!(" p{pool}");
        }
        let mut world = World::of(&script);
        world.elect();
        world.settle();
        world.operate(&format!("network n{names} {options}"));
        world.settle();
        world.pass(Duration::from_secs(60));
        Self {
            first_roles: roles(&world),
            world,
            tracker: OutageTracker::default(),
            events: Vec::new(),
            muted: Vec::new(),
        }
    }

    fn hosts(&self, pool: u32) -> Vec<HostId> {
        self.world.state().hosts_of(PoolId(pool)).map(|host| host.id).collect()
    }

    /// Cuts or restores the paths from a host to all other pools.
    fn cut_host(&mut self, host: HostId, is_cut: bool) {
        let state = Arc::clone(self.world.state());
        for peer in state.hosts().keys().filter(|peer| state.pool_link(host, **peer).is_some()) {
            self.world.set_link_cut(host, *peer, is_cut);
        }
        self.world.follow_bonds();
    }

    /// The center notices last, and returns last.
    fn cut_pool(&mut self, pool: u32, is_cut: bool) {
        for host in self.hosts(pool).into_iter().rev() {
            self.cut_host(host, is_cut);
            self.pass(if is_cut { 0 } else { 1500 });
        }
    }

    /// The sessions end one after the other, and show nothing until then.
    fn lose_site(&mut self, pool: u32) {
        self.muted = self.hosts(pool);
        self.cut_pool(pool, true);
        self.muted.iter().for_each(|host| self.world.set_reachable(*host, false));
        self.pass(2500);
        while !self.muted.is_empty() {
            self.muted.remove(0);
            self.pass(500);
        }
        self.pass(20_000);
    }

    fn reach(&mut self, hosts: impl Iterator<Item = HostId>) {
        for host in hosts {
            self.world.set_reachable(host, true);
            self.pass(1500);
        }
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 250 {
            self.deliver();
            self.record();
            self.world.pass(Duration::from_millis(250));
        }
        self.deliver();
    }

    fn deliver(&mut self) {
        let is_heard = |next: &Delivery| !matches!(next, Delivery::Show(_, host) | Delivery::Lose(_, host) if self.muted.contains(host));
        while let Some(next) = self.world.deliverable().into_iter().find(is_heard) {
            self.world.deliver(next);
        }
    }

    fn record(&mut self) {
        let (state, evidence) = (Arc::clone(self.world.state()), self.world.leader().reconciler.evidence());
        let changes = self.tracker.update(&state, &evidence, &HealthTimeouts::default(), self.world.now);
        for ((fault, change), number) in changes.into_iter().zip(state.history().reports + 1..) {
            let outage = Arc::new(Outage { fault, since: Timestamp(0), vms: Vec::new() });
            let (sign, report) = match change {
                OutageChange::Began { .. } => ('+', Report { begun: vec![outage], ..Report::default() }),
                OutageChange::Ended { .. } | OutageChange::Dropped => {
                    ('-', Report { ended: [fault].into(), ..Report::default() })
                }
            };
            let kind = format!("{sign}{fault:?}").split('(').next().map(str::to_owned);
            self.events.extend(kind.filter(|_| !matches!(fault, Fault::Unseen(_))));
            let report = Report { number, ..report }.into();
            self.world.commit(Operation::RecordHistory { epoch: state.epoch(), report });
        }
    }

    /// The problems that are neither notes nor effects of another.
    fn alarms(&self) -> Vec<Kind> {
        let all = super::found(&self.world, None).problems.into_iter();
        let causes =
            all.filter(|it| it.severity != Severity::Note && (it.host.is_none() || it.pools.is_empty()));
        causes.map(|problem| problem.kind).collect()
    }

    fn pool_center(&self) -> u32 {
        self.world.state().topologies()[&NETWORK].pool_center.as_ref().unwrap().holder.0
    }

    #[track_caller]
    fn assert_pools_undisturbed(&self) {
        assert_eq!(roles(&self.world), self.first_roles);
        assert!(self.world.state().hosts().values().all(|host| host.min_bfd_ms == 0));
    }

    /// Interrupts these hosts four times, each for half a second.
    fn flap(&mut self, hosts: &[HostId], cut: fn(&mut Self, HostId, bool)) {
        for is_cut in [true, false].repeat(4) {
            hosts.iter().for_each(|host| cut(self, *host, is_cut));
            self.pass(if is_cut { 500 } else { 2000 });
        }
    }

    fn multiplier(&self, host: HostId, peer: HostId) -> Option<&str> {
        self.world.hosts[&host].tunnel(NETWORK, peer).unwrap().1.bfd.get("mult")
    }
}

fn roles(world: &World) -> Vec<(HostId, Option<HostId>)> {
    world.state().topologies()[&NETWORK]
        .stars
        .values()
        .map(|star| (star.center.holder, star.standby))
        .collect()
}

/// Two pools, in each shape and size, and the pool that fails.
#[expect(clippy::print_stdout, reason = "a failed test shows its case")]
fn cases() -> impl Iterator<Item = (Sites, u32)> {
    let layouts = ["resilience=dual", "resilience=single", "shape=mesh"].into_iter();
    layouts.flat_map(|options| {
        [(2, 1), (2, 2), (3, 1), (3, 2)].into_iter().map(move |(hosts, pool)| {
            println!("{options}, {hosts} hosts, p{pool} fails");
            (Sites::new(2, hosts, options), pool)
        })
    })
}

#[test]
fn pools_that_are_apart_have_one_alarm_and_keep_their_roles() {
    for (mut sites, pool) in cases() {
        let before = sites.world.state().topologies().clone();
        sites.cut_pool(pool, true);
        sites.pass(20_000);
        assert_eq!(sites.alarms(), [Kind::PoolsApart]);
        sites.cut_pool(pool, false);
        sites.pass(15_000);
        assert_eq!(sites.alarms(), []);
        assert_eq!(sites.events, ["+Apart", "-Apart"]);
        assert_eq!(*sites.world.state().topologies(), before);
    }
}

#[test]
fn a_site_that_leaves_and_returns_has_one_alarm_and_keeps_its_roles() {
    for (mut sites, pool) in cases() {
        let before = sites.world.state().topologies().clone();
        sites.lose_site(pool);
        assert_eq!(sites.alarms(), [Kind::PoolUnreachable]);
        sites.cut_pool(pool, false);
        sites.reach(sites.hosts(pool).into_iter().rev());
        sites.pass(15_000);
        assert_eq!(sites.alarms(), []);
        assert_eq!(sites.events, ["+Unreachable", "-Unreachable"]);
        assert_eq!(*sites.world.state().topologies(), before);
    }
}

#[test]
fn a_new_leader_moves_nothing_if_the_center_answers_before_its_tunnels_are_up() {
    for (mut sites, pool) in cases() {
        sites.lose_site(pool);
        sites.world.elect();
        sites.pass(15_000);
        sites.reach(sites.hosts(pool).into_iter());
        sites.cut_pool(pool, false);
        sites.world.settle();
        sites.assert_pools_undisturbed();
        sites.world.check_healed();
    }
}

#[test]
fn two_pools_stay_connected_without_their_pool_center() {
    let faults: [fn(&mut Sites); 2] = [|sites| sites.lose_site(1), |sites| sites.cut_pool(1, true)];
    for (fault, options) in
        faults.into_iter().flat_map(|it| ["", "resilience=dual prefer=p1"].map(|options| (it, options)))
    {
        let mut sites = Sites::new(3, 3, options);
        fault(&mut sites);
        sites.pass(60_000);
        assert_eq!(sites.pool_center(), 2);
        assert!(sites.world.is_up(NETWORK, HostId(4), HostId(7)));
        sites.cut_pool(1, false);
        sites.reach(sites.hosts(1).into_iter());
        sites.world.settle();
        sites.assert_pools_undisturbed();
        sites.world.check_healed();
    }
}

#[test]
fn a_pool_can_drain_its_center_while_the_pool_center_is_unreachable() {
    let mut sites = Sites::new(2, 3, "resilience=dual");
    sites.lose_site(1);
    assert_eq!(sites.pool_center(), 1);
    sites.world.operate("disable p2/h1");
    sites.world.settle();
    assert_eq!((sites.pool_center(), roles(&sites.world)[1].0), (2, HostId(5)));
}

#[test]
fn a_center_that_dies_while_its_site_is_away_is_replaced_and_recorded_when_the_site_returns() {
    let mut sites = Sites::new(2, 3, "resilience=dual");
    sites.lose_site(2);
    sites.world.set_alive(HostId(4), false);
    sites.cut_pool(2, false);
    sites.reach(sites.hosts(2).into_iter());
    sites.pass(30_000);
    assert_eq!(roles(&sites.world)[1], (HostId(5), Some(HostId(6))));
    assert_eq!(sites.events, ["+Unreachable", "-Unreachable", "+Lost"]);
}

#[test]
fn the_first_root_is_in_a_pool_with_a_standby() {
    let hosts = "host small/a 10.0.0.1\nhost large/b 10.0.0.2\nhost large/c 10.0.0.3";
    let mut world =
        World::of(&format!("pool small\npool large\n{hosts}\nnetwork n small large resilience=dual"));
    world.elect();
    world.settle();
    assert_eq!(world.state().topologies()[&NetworkId(1)].root(), Some(HostId(2)));
}

#[test]
fn a_lossy_link_gets_a_higher_multiplier_in_steps_and_returns_in_steps() {
    for hosts in 1..=3 {
        let mut sites = Sites::new(2, hosts, "resilience=dual");
        let (root, far) = (HostId(1), sites.hosts(2));
        for multiplier in ["10", "30", "30"] {
            sites.flap(&far, Sites::cut_host);
            assert_eq!(
                [sites.multiplier(root, far[0]), sites.multiplier(far[0], root)],
                [Some(multiplier); 2]
            );
            assert!(far[1..].iter().all(|leaf| sites.multiplier(far[0], *leaf).is_none()));
        }
        assert!(super::found(&sites.world, None).problems.iter().any(|it| it.kind == Kind::LossyLink));
        for (multiplier, times) in [(Some("10"), 1), (None, 2)] {
            sites.world.pass(timing::BFD_RETRY * times);
            sites.world.settle();
            assert_eq!(sites.multiplier(root, far[0]), multiplier);
        }
        sites.assert_pools_undisturbed();
    }
}

#[test]
fn a_busy_center_is_not_a_lossy_link() {
    let mut sites = Sites::new(2, 3, "resilience=dual");
    sites.flap(&[HostId(4)], |sites, host, is_cut| sites.world.set_cut(host, is_cut));
    let state = sites.world.state();
    assert_eq!(Vec::from_iter(state.hosts().values().map(|host| host.min_bfd_ms)), [0, 0, 0, 300, 0, 0]);
    assert_eq!(state.lossy_links().count(), 0);
}

/// The returning host reports its tunnels as down, and soon afterwards as up. That is no brief outage.
#[test]
fn hosts_that_return_from_long_outages_slow_no_bfd() {
    for hosts in 1..=3 {
        for host in [HostId(1), HostId(hosts + 1)] {
            let mut sites = Sites::new(2, hosts, "resilience=dual");
            for _ in 0..4 {
                sites.world.set_reachable(host, false);
                sites.world.set_cut(host, true);
                sites.pass(8000);
                sites.world.set_reachable(host, true);
                sites.pass(1000);
                sites.world.set_cut(host, false);
                sites.pass(8000);
            }
            let state = sites.world.state();
            assert_eq!(state.lossy_links().count(), 0, "{host} of {hosts}");
            assert!(state.hosts().values().all(|host| host.min_bfd_ms == 0), "{host} of {hosts}");
            assert!(!sites.world.leader().reconciler.evidence().interruptions.concerns(NETWORK));
        }
    }
}
