//! The state and event loop of one run.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use asterism_model::{
    ClusterId, ClusterSettings, Command, FeatureLevel, HostRef, NetworkId, NodeId, Operation, SealedSecret,
    SettingsChange, Timestamp, TransportName, XapiAccess, XapiTrust, trunk::TunnelMode,
};
use asterism_planner::Event;
use asterism_testkit::{host::Link, paths::Defect};

use super::{
    Breakage, Fault, Options, Rng, Tally, Time, Violation,
    consensus::Consensus,
    controller::{Controller, Message},
    ethernet::{Mac, Segment, Vm},
    fabric::{Fabric, Place},
    learning::{AGEING, SHORT_AGEING},
    machine::Machine,
    operator::{Operator, OperatorEvent, name},
    pools::{PoolEvent, PoolLink, XapiSide},
    queue::Queue,
    session::{Order, Session},
    trace::Trace,
    vlans::Vlan,
};
use crate::oracle::Oracles;

/// Duration of fault injection.
pub const FIRST_PHASE: Time = Time(30_000_000);
/// The cluster of every run.
pub const CLUSTER: ClusterId = ClusterId(0xa57e);
/// More events than this indicate a livelock.
const MOST_EVENTS: u64 = 400_000;

/// The whole state of a run.
pub struct World {
    pub now: Time,
    queue: Queue<SimEvent>,
    pub trace: Trace,
    pub rng: Streams,
    pub broken: Option<Breakage>,
    pub consensus: Consensus,
    pub controllers: Vec<Controller>,
    /// Faults that cut two controllers off from one another.
    pub cuts: BTreeMap<(usize, usize), BTreeSet<usize>>,
    pub machines: Vec<Machine>,
    /// Faults that cut two machines off from one another.
    pub cut_links: BTreeMap<(usize, usize), BTreeSet<usize>>,
    pub fabric: Fabric,
    /// The links between members and trunks, each with its machine.
    pub links: Vec<(usize, Link)>,
    pub segments: BTreeMap<NetworkId, Segment>,
    /// How long the switches of hosts keep a learned address.
    pub ageing: Duration,
    /// Whether nearly each bridge gets a VM. Bridges without one can be deleted at any moment.
    pub has_many_vms: bool,
    pub has_firewalls: bool,
    /// Whether bridges for test packets call the leader. Otherwise they don't exist, or never call.
    pub measures_paths: bool,
    /// Whether a filter keeps all switches from calling the controllers.
    pub are_calls_filtered: bool,
    /// What is wrong with all paths between pools.
    pub link_defect: Option<Defect>,
    /// Whether leaders are busy, so that they get several events at once.
    pub has_batches: bool,
    pub last_mac: Mac,
    /// The machine that owns each transport address.
    pub addresses: BTreeMap<IpAddr, usize>,
    pub sides: Vec<XapiSide>,
    pub vlans: Vec<Vlan>,
    pub operators: Vec<Operator>,
    pub sessions: BTreeMap<u64, Session>,
    pub pool_sessions: BTreeMap<u64, PoolLink>,
    pub orders: BTreeMap<u64, Order>,
    pub last_session: u64,
    pub last_order: u64,
    pub last_generation: u64,
    pub plan: Vec<Fault>,
    /// Active faults.
    pub on: BTreeSet<usize>,
    pub slow_news: BTreeSet<usize>,
    pub twice: BTreeSet<usize>,
    pub oracles: Oracles,
    pub tally: Tally,
    pub healing: Option<super::heal::Healing>,
    violation: Option<Violation>,
    events: u64,
    is_over: bool,
}

/// Independent random streams.
pub struct Streams {
    pub consensus: Rng,
    pub network: Rng,
    pub vms: Rng,
    pub frames: Rng,
}

/// A scheduled event.
#[derive(Debug)]
pub enum SimEvent {
    FaultBegins(usize),
    FaultEnds(usize),
    /// The next burst of a lossy link.
    LosesPackets(usize),
    /// Ends the first phase and repairs all faults.
    Heals,
    /// Checks convergence.
    Examines,
    RaftTick,
    Replicated(u64),
    Overdue(u64),
    Message {
        controller: usize,
        incarnation: u64,
        message: Message,
    },
    Dial(u64),
    Silence {
        session: u64,
        connection: u64,
    },
    Show(u64),
    /// The counters of a machine's switch have not changed for a while.
    Quiet(usize),
    Executes(u64),
    Answers(u64, Event),
    OrderOverdue(u64),
    BfdTurns(Place, u64),
    VlanProbesTurn(usize),
    Pool(PoolEvent),
    Operator(usize, OperatorEvent),
    Vms,
    Traffic,
    Migrates(NetworkId, Mac),
    Announces(NetworkId, Mac),
    Restarts(NetworkId, Mac, Vm),
    /// The revalidators of a machine's switch run.
    Counts(usize),
    Probes,
}

/// The transport of all tunnels in every pool.
pub fn transport() -> TransportName {
    "lan".parse().expect("the transport name is valid")
}

impl World {
    /// Creates an initialised cluster with pools and without a leader.
    pub fn new(seed: u64, options: &Options, plan: Vec<Fault>) -> Self {
        let mut rng = Rng::of(seed, "layout");
        let controllers = options.controllers.unwrap_or_else(|| if rng.chance(80) { 3 } else { 5 });
        let pools = options.pools.unwrap_or_else(|| rng.choose(&[(3, 1), (5, 2), (3, 3)]));
        let mut world = Self::without_hosts(seed, options, controllers, plan);
        world.operators = (1..=rng.between(1, 3))
            .map(|number| Operator::new(usize::try_from(number).unwrap_or(1) - 1, seed, options))
            .collect();
        world.bootstrap(&mut rng, pools, options.hosts);
        world.create_vlans(pools);
        if seed % 4 == 2 {
            // Hosts with several networks then have slow tunnels and sentinels.
            let bfd_budget = Some(ClusterSettings::BFD_BUDGET.0);
            world.commit_at_start(Operation::ChangeSettings(SettingsChange {
                bfd_budget,
                ..Default::default()
            }));
        }
        world
    }

    /// Creates an initialised cluster in which nothing is scheduled yet.
    pub(crate) fn without_hosts(seed: u64, options: &Options, controllers: usize, plan: Vec<Fault>) -> Self {
        let mut frames = Rng::of(seed, "frames");
        let (ageing, has_many_vms) = (frames.choose(&[(3, AGEING), (1, SHORT_AGEING)]), frames.chance(75));
        let mut world = Self {
            now: Time(0),
            queue: Queue::default(),
            trace: Trace::new(options.is_traced),
            rng: Streams {
                consensus: Rng::of(seed, "consensus"),
                network: Rng::of(seed, "network"),
                vms: Rng::of(seed, "vms"),
                frames,
            },
            broken: options.broken,
            consensus: Consensus::default(),
            controllers: (1..=controllers)
                .map(|node| Controller::new(NodeId(u64::try_from(node).unwrap_or(0))))
                .collect(),
            cuts: BTreeMap::new(),
            machines: Vec::new(),
            cut_links: BTreeMap::new(),
            fabric: Fabric::default(),
            links: Vec::new(),
            segments: BTreeMap::new(),
            ageing,
            has_many_vms,
            has_firewalls: super::firewalls::stream(seed, 0, options).is_some(),
            measures_paths: plan.iter().any(|fault| fault.kind.is_of_paths()),
            are_calls_filtered: false,
            link_defect: None,
            has_batches: super::leader_state::has_batches(seed),
            last_mac: 0,
            addresses: BTreeMap::new(),
            sides: Vec::new(),
            vlans: Vec::new(),
            operators: Vec::new(),
            sessions: BTreeMap::new(),
            pool_sessions: BTreeMap::new(),
            orders: BTreeMap::new(),
            last_session: 0,
            last_order: 0,
            last_generation: 0,
            plan,
            on: BTreeSet::new(),
            slow_news: BTreeSet::new(),
            twice: BTreeSet::new(),
            oracles: Oracles::default(),
            tally: Tally::default(),
            healing: None,
            violation: None,
            events: 0,
            is_over: false,
        };
        world.commit_at_start(Operation::InitCluster { cluster: CLUSTER, name: name("lab") });
        world.commit_at_start(Operation::RaiseLevel { level: FeatureLevel::HIGHEST });
        world.commit_at_start(Operation::SetBfdSecret { secret: asterism_model::BfdSecret([7; 16]) });
        if options.has_own_tunnels_only || !super::sharing::shares_by_default(seed) {
            let change = SettingsChange { default_tunnels: Some(TunnelMode::Own), ..Default::default() };
            world.commit_at_start(Operation::ChangeSettings(change));
        }
        world
    }

    /// Commits the initial pools and hosts, and schedules the faults and the work of operators and VMs.
    fn bootstrap(&mut self, rng: &mut Rng, pools: usize, hosts: Option<usize>) {
        for pool in 0..pools {
            let hosts = hosts.unwrap_or_else(|| rng.choose(&[(2, 1), (4, 2), (4, 3), (1, 4)]));
            self.add_pool(pool, hosts, rng.chance(35));
        }
        for fault in 0..self.plan.len() {
            self.queue.put(self.plan[fault].at, SimEvent::FaultBegins(fault));
        }
        self.queue.put(FIRST_PHASE, SimEvent::Heals);
        self.queue.put(Time(1), SimEvent::RaftTick);
        self.queue.put(Time::millis(800), SimEvent::Vms);
        self.queue.put(Time::millis(800), SimEvent::Traffic);
        self.queue.put(Time::millis(800), SimEvent::Probes);
        for operator in 0..self.operators.len() {
            self.act_later(operator);
        }
    }

    pub(crate) fn add_pool(&mut self, pool: usize, hosts: usize, has_xapi: bool) {
        let (label, first) = (name(&format!("p{}", pool + 1)), self.machines.len());
        for host in 0..hosts {
            let label = HostRef { pool: label.clone(), host: name(&format!("h{}", host + 1)) };
            let part = |number: usize| u8::try_from(number + 1).unwrap_or(u8::MAX);
            let address = Ipv4Addr::new(10, 0, part(pool), part(host));
            let number = self.machines.len();
            self.machines.push(Machine::new(number, label, pool, address));
            self.addresses.insert(address.into(), number);
        }
        if has_xapi {
            return self.add_xapi_pool(label, pool, first);
        }
        self.commit_at_start(Operation::AddPool { name: label });
        for machine in first..self.machines.len() {
            let operation = self.add_host(machine);
            self.commit_at_start(operation);
        }
    }

    fn add_xapi_pool(&mut self, label: asterism_model::Name, pool: usize, first: usize) {
        let uuid = (u128::try_from(pool).unwrap_or(0) + 1) << 32;
        let machines: Vec<(usize, &Machine)> = self.machines.iter().enumerate().skip(first).collect();
        let side = XapiSide::new(label.clone(), uuid, &machines);
        let access = XapiAccess {
            addresses: ["10.0.0.1".parse().expect("the XAPI address is valid")].into(),
            user: "root".into(),
            password: SealedSecret { key: "1".into(), sealed: "00".into() },
            trust: XapiTrust::Fingerprints(BTreeSet::new()),
        };
        self.commit_at_start(Operation::AddXapiPool {
            name: label,
            uuid: side.inventory.uuid,
            access: access.into(),
        });
        self.sides.push(side);
    }

    pub(crate) fn commit_at_start(&mut self, operation: Operation) {
        self.commit(Command { request: None, caller: None, at: Timestamp(1), operation }, None);
    }

    pub fn later(&mut self, delay: Duration, what: SimEvent) {
        self.queue.put(self.now + delay, what);
    }

    /// Runs until a check fails or the cluster has converged.
    pub fn run(&mut self) {
        self.run_until(Time(u64::MAX));
    }

    /// Runs the events up to this time, unless a check fails first.
    pub fn run_until(&mut self, end: Time) {
        while !self.is_over {
            if self.queue.next_time().is_some_and(|at| at > end) {
                self.now = end;
                return;
            }
            let Some((at, what)) = self.queue.take() else {
                return self.judge("convergence", Err("the event queue is empty".into()));
            };
            self.now = self.now.max(at);
            self.events += 1;
            if self.events > MOST_EVENTS {
                return self
                    .judge("convergence", Err(format!("the run did not end within {MOST_EVENTS} events")));
            }
            self.dispatch(what);
        }
    }

    fn dispatch(&mut self, what: SimEvent) {
        match what {
            SimEvent::FaultBegins(fault) => self.begin_fault(fault),
            SimEvent::FaultEnds(fault) => self.end_fault(fault),
            SimEvent::LosesPackets(fault) if self.on.contains(&fault) => self.lose_packets(fault),
            SimEvent::LosesPackets(_) => {}
            SimEvent::Heals => self.heal(),
            SimEvent::Examines => self.examine(),
            SimEvent::RaftTick => self.raft_tick(),
            SimEvent::Replicated(id) => self.replicated(id),
            SimEvent::Overdue(id) => self.overdue(id),
            SimEvent::Message { controller, incarnation, message } => {
                self.deliver(controller, incarnation, message)
            }
            SimEvent::Dial(session) => self.dial(session),
            SimEvent::Silence { session, connection } => self.silence(session, connection),
            SimEvent::Show(session) => self.show(session),
            SimEvent::Quiet(machine) => self.report_quiet(machine),
            SimEvent::Executes(order) => self.executes(order),
            SimEvent::Answers(order, event) => self.answers(order, event),
            SimEvent::OrderOverdue(order) => self.order_overdue(order),
            SimEvent::BfdTurns(place, turn) => self.bfd_turns(place, turn),
            SimEvent::VlanProbesTurn(machine) => self.probes_turn(machine),
            SimEvent::Pool(news) => self.pool_event(news),
            SimEvent::Operator(operator, news) => self.operator_event(operator, news),
            SimEvent::Vms => self.start_or_stop_vm(),
            SimEvent::Traffic => self.use_networks(),
            SimEvent::Migrates(network, mac) => self.continue_migration(network, mac),
            SimEvent::Announces(network, mac) => self.broadcast(network, mac),
            SimEvent::Restarts(network, mac, vm) => self.restart_vm(network, mac, vm),
            SimEvent::Counts(machine) => self.count_frames(machine),
            SimEvent::Probes => {
                self.show_vlans();
                let verdict = self.vlans_are_confirmed();
                self.judge("confirmed", verdict);
                self.probe_vms();
            }
        }
    }

    /// Records an oracle's result. The first violation ends the run.
    pub fn judge(&mut self, oracle: &'static str, verdict: Result<(), String>) {
        let Err(what) = verdict else { return };
        if self.violation.is_none() {
            self.trace.note(self.now, format_args!("VIOLATION {oracle}: {what}"));
            self.violation = Some(Violation { oracle, at: self.now.to_string(), what });
        }
        self.is_over = true;
    }

    pub fn end(&mut self) {
        self.is_over = true;
    }

    pub fn is_over(&self) -> bool {
        self.is_over
    }

    pub fn events(&self) -> u64 {
        self.events
    }

    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a world at {}", self.now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resumed_controller_receives_old_events_before_new_ones() {
        let mut world = World::new(1, &Options::default(), Vec::new());
        let incarnation = world.controllers[0].incarnation;
        let news = |number| Message::Notify { generation: number, event: Event::Wake };
        world.controllers[0].paused.insert(0);
        for number in 0..20 {
            world.deliver(0, incarnation, news(number));
        }
        world.controllers[0].paused.clear();
        world.resume_controller(0);
        world.send(Duration::from_micros(20), 0, incarnation, news(20));
        let mut received = Vec::new();
        while let Some((_, what)) = world.queue.take() {
            if let SimEvent::Message { message: Message::Notify { generation, .. }, .. } = what {
                received.push(generation);
            }
        }
        assert!(received.iter().copied().eq(0..=20), "{received:?}");
    }
}
