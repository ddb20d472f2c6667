//! The list of all scenarios, with their laboratories, and the promises that several of them make.

mod moves;
mod sizes;
mod with_controllers;
mod without_controllers;

use std::time::Duration;

use super::{outcome::Promise, run::Run};
use crate::{
    error::Result,
    lab::unknown,
    probe::{FAILOVER, OUTAGE},
};

/// For a failure that the switches repair by themselves.
const FAILS_OVER: &[Promise] = &[Promise::GapBelow(FAILOVER), Promise::BroadcastsOnce];
/// For a planned change. No VM has an outage.
const NO_OUTAGE: &[Promise] = &[Promise::GapBelow(OUTAGE), Promise::NoLoop];
/// For an event on a host or a path that carries no traffic.
const UNNOTICED: &[Promise] = &[Promise::GapBelow(Duration::from_millis(100)), Promise::BroadcastsOnce];

const NINE_HOSTS: Setup = Setup::of(3, 3);
const FOUR_HOSTS: Setup = Setup::of(2, 2);
const SINGLE: Setup = Setup { options: &["--resilience", "single"], ..NINE_HOSTS };
const GENEVE: Setup = Setup { options: &["--encapsulation", "geneve"], ..NINE_HOSTS };
const GRE: Setup = Setup { options: &["--encapsulation", "gre"], ..NINE_HOSTS };

/// Ordered by name.
pub const SCENARIOS: &[Scenario] = &[
    Scenario::tested("both-replaced", NINE_HOSTS, with_controllers::both_replaced),
    Scenario::tested("center-dies", NINE_HOSTS, without_controllers::center_dies),
    Scenario::tested("center-replaced", NINE_HOSTS, with_controllers::center_replaced),
    Scenario::bench_only("detour", NINE_HOSTS, moves::detour),
    Scenario::tested("drain", NINE_HOSTS, moves::drain),
    Scenario::tested("few-hosts", FOUR_HOSTS, moves::few_hosts),
    Scenario::tested("geneve", GENEVE, |run| without_controllers::centers_die_in_turn(run, "geneve")),
    Scenario::tested("gre", GRE, |run| without_controllers::centers_die_in_turn(run, "gre")),
    Scenario::bench_only("hosts-16", Setup::of(1, 2), |run| sizes::pool_grows(run, &[4, 8, 16])),
    // Two cores are too few for this.
    Scenario::bench_only("hosts-32", Setup::of(1, 16), |run| sizes::pool_grows(run, &[32])),
    Scenario::tested("leaf-path", NINE_HOSTS, without_controllers::leaf_path),
    Scenario::tested("management-cut", NINE_HOSTS, with_controllers::management_cut),
    Scenario::bench_only("mesh", Setup::of(2, 3), moves::mesh),
    Scenario::tested("move-center", NINE_HOSTS, moves::move_center),
    Scenario::tested("move-pool-center", NINE_HOSTS, moves::move_pool_center),
    Scenario::bench_only("networks-1", FOUR_HOSTS, sizes::many_networks),
    Scenario::bench_only("networks-10", Setup { networks: 10, ..FOUR_HOSTS }, sizes::many_networks),
    Scenario::bench_only("networks-100", Setup { networks: 100, ..FOUR_HOSTS }, sizes::many_networks),
    Scenario::tested("resilience", SINGLE, moves::resilience),
    Scenario::tested("root-and-center-die", NINE_HOSTS, without_controllers::root_and_center_die),
    Scenario::tested("root-dies", NINE_HOSTS, without_controllers::root_dies),
    Scenario::tested("root-replaced", NINE_HOSTS, with_controllers::root_replaced),
    Scenario::tested("single-dies", SINGLE, with_controllers::single_dies),
    Scenario::tested("standby-dies", NINE_HOSTS, without_controllers::standby_dies),
    Scenario::bench_only("xcp-ng", Setup { xapi_pools: 2, ..Setup::of(2, 3) }, moves::xcp_ng),
];

#[derive(Debug)]
pub struct Scenario {
    pub name: &'static str,
    /// Whether the scenario is too slow or too large for `make test-lab`.
    pub is_bench_only: bool,
    pub(super) setup: Setup,
    /// They begin when the networks have settled and each host has a VM.
    pub(super) steps: Steps,
}

type Steps = fn(&mut Run) -> Result<()>;

/// The laboratory of a scenario, and its networks. Each network spans all pools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setup {
    pub(super) pools: u8,
    /// How many of them have a simulated XAPI.
    pub(super) xapi_pools: u8,
    /// In each pool.
    pub(super) hosts: u8,
    pub(super) networks: usize,
    /// For `asterctl network create`.
    pub(super) options: &'static [&'static str],
}

impl Scenario {
    /// # Errors
    /// When no scenario has this name. The message lists the valid names.
    pub fn named(name: &str) -> Result<&'static Self> {
        let found = SCENARIOS.iter().find(|scenario| scenario.name == name);
        found.ok_or_else(|| unknown("scenario", name, SCENARIOS.iter().map(|scenario| scenario.name)))
    }

    const fn tested(name: &'static str, setup: Setup, steps: Steps) -> Self {
        Self { name, is_bench_only: false, setup, steps }
    }

    const fn bench_only(name: &'static str, setup: Setup, steps: Steps) -> Self {
        Self { name, is_bench_only: true, setup, steps }
    }
}

impl Setup {
    const fn of(pools: u8, hosts: u8) -> Self {
        Self { pools, xapi_pools: 0, hosts, networks: 1, options: &[] }
    }
}
