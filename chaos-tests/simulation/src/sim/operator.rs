//! Simulated operators. They send requests in sessions, retry across controllers and track the expected
//! state.

use std::{collections::BTreeMap, net::Ipv4Addr, time::Duration};

use asterism_model::{
    Command, Effect, Encapsulation, HostChange, HostRef, HostSpec, Name, NetworkChange, NetworkSpec,
    Operation, OvsdbEndpoint, PoolAttachmentSpec, Reply, RequestId, Resilience, SessionId, Shape, Transport,
    TransportChange, gateway::Gateway,
};
use asterism_testkit::host::SITE_BRIDGE;

use super::{
    Options, Rng,
    consensus::{Answer, Proposer},
    firewalls, sharing,
    world::{SimEvent, World, transport},
};

/// How long an operator waits for one controller.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Attempts before an operator gives up and the outcome stays unknown.
const ATTEMPTS: u32 = 7;
/// Networks of one operator at a time, so that worlds stay small.
const MOST_NETWORKS: usize = 2;

/// One operator.
pub struct Operator {
    pub number: usize,
    pub rng: Rng,
    /// Whether the operator creates and converts meshes. Most worlds keep their stars, which have more
    /// states.
    uses_meshes: bool,
    uses_gateways: bool,
    shares_gateways: bool,
    /// Draws all that concerns shared tunnels, if the operator uses them.
    sharing: Option<Rng>,
    firewalls: Option<Rng>,
    session: Option<SessionId>,
    sequence: u64,
    request: Option<Request>,
    last_attempt: u64,
    last_name: u32,
    /// The expected state of the operator's networks.
    pub networks: BTreeMap<Name, Expectation>,
    /// Whether the operator has stopped issuing requests.
    pub is_stopped: bool,
}

/// Whether an operator expects an object to exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expectation {
    There,
    Gone,
    /// A create or delete request was never answered.
    Either,
}

struct Request {
    operation: Operation,
    id: Option<RequestId>,
    attempts: u32,
    attempt: u64,
    controller: usize,
}

/// What happens to an operator.
#[derive(Debug, Clone)]
pub enum OperatorEvent {
    /// Time to do something.
    Acts,
    /// A request arrives at its controller.
    Arrives {
        attempt: u64,
    },
    Answered {
        attempt: u64,
        answer: Answer,
    },
    /// The attempt timed out.
    Waits {
        attempt: u64,
    },
}

impl Operator {
    pub fn new(number: usize, seed: u64, options: &Options) -> Self {
        Self {
            number,
            rng: Rng::of(seed, &format!("operator {number}")),
            uses_meshes: seed.is_multiple_of(3),
            uses_gateways: seed.is_multiple_of(2),
            shares_gateways: sharing::has_shared_gateways(seed),
            sharing: (!options.has_own_tunnels_only).then(|| Rng::of(seed, &format!("sharing {number}"))),
            firewalls: firewalls::stream(seed, number, options),
            session: None,
            sequence: 0,
            request: None,
            last_attempt: 0,
            last_name: 0,
            networks: BTreeMap::new(),
            is_stopped: false,
        }
    }

    pub fn is_idle(&self) -> bool {
        self.request.is_none()
    }

    fn known(&self) -> Vec<Name> {
        let there = self.networks.iter().filter(|(_, expectation)| **expectation == Expectation::There);
        there.map(|(name, _)| name.clone()).collect()
    }
}

impl World {
    pub fn operator_event(&mut self, operator: usize, news: OperatorEvent) {
        match news {
            OperatorEvent::Acts => self.operator_acts(operator),
            OperatorEvent::Arrives { attempt } => self.request_arrives(operator, attempt),
            OperatorEvent::Answered { attempt, answer } => self.request_answered(operator, attempt, answer),
            OperatorEvent::Waits { attempt } => {
                if self.is_current(operator, attempt) {
                    self.try_again(operator, None);
                }
            }
        }
    }

    fn is_current(&self, operator: usize, attempt: u64) -> bool {
        self.operators[operator].request.as_ref().is_some_and(|request| request.attempt == attempt)
    }

    fn operator_acts(&mut self, number: usize) {
        self.operators[number].is_stopped |= self.is_trial_of_sites();
        let operator = &mut self.operators[number];
        if operator.is_stopped || operator.request.is_some() {
            return;
        }
        let operation =
            if operator.session.is_none() { Operation::OpenSession } else { self.next_operation(number) };
        self.begin(number, operation);
    }

    fn begin(&mut self, number: usize, operation: Operation) {
        let operator = &mut self.operators[number];
        let id = operator.session.map(|session| RequestId { session, sequence: operator.sequence + 1 });
        if let Some(id) = id {
            operator.sequence = id.sequence;
            self.oracles.acknowledged.issued(id, &operation);
        }
        let controller = operator.rng.index(self.controllers.len());
        mark_unknown(&mut operator.networks, &operation);
        operator.request = Some(Request { operation, id, attempts: 0, attempt: 0, controller });
        self.attempt(number, Duration::ZERO);
    }

    /// Sends the request to the controller of its turn. Each try has a number of its own, so that a late
    /// answer to an earlier one is not taken for its answer.
    fn attempt(&mut self, number: usize, pause: Duration) {
        let operator = &mut self.operators[number];
        operator.last_attempt += 1;
        let attempt = operator.last_attempt;
        let Some(request) = &mut operator.request else { return };
        request.attempts += 1;
        request.attempt = attempt;
        let delay = pause + operator.rng.micros(200, 4_000);
        self.later(delay, SimEvent::Operator(number, OperatorEvent::Arrives { attempt }));
        self.later(pause + TIMEOUT, SimEvent::Operator(number, OperatorEvent::Waits { attempt }));
    }

    fn request_arrives(&mut self, number: usize, attempt: u64) {
        if !self.is_current(number, attempt) {
            return;
        }
        let Some(request) = &self.operators[number].request else { return };
        let controller = request.controller;
        let it = &self.controllers[controller];
        if !it.is_alive() {
            let delay = Duration::from_millis(20);
            let answer = Answer::NotLeader(None);
            return self
                .later(delay, SimEvent::Operator(number, OperatorEvent::Answered { attempt, answer }));
        }
        if !it.is_running() {
            return;
        }
        let id = request.id;
        let command = Command {
            request: id,
            caller: None,
            at: self.wall_clock(controller),
            operation: request.operation.clone(),
        };
        self.propose(controller, command, Proposer::Operator { operator: number, attempt });
    }

    fn request_answered(&mut self, number: usize, attempt: u64, answer: Answer) {
        if !self.is_current(number, attempt) {
            return;
        }
        match answer {
            Answer::Committed(reply) => self.conclude(number, &reply),
            Answer::NotLeader(leader) => self.try_again(number, leader),
            Answer::Unknown(_) => self.try_again(number, None),
        }
    }

    fn try_again(&mut self, number: usize, leader: Option<usize>) {
        let controllers = self.controllers.len();
        let operator = &mut self.operators[number];
        let Some(request) = &mut operator.request else { return };
        if request.attempts >= ATTEMPTS {
            self.tally.count("requests given up");
            operator.request = None;
            // After an unknown outcome the session's sequence number is unknown too, so drop the session.
            operator.session = None;
            operator.sequence = 0;
            return self.act_later(number);
        }
        self.tally.count("requests retried");
        request.controller = leader.unwrap_or((request.controller + 1) % controllers);
        let pause = operator.rng.millis(20, 250);
        self.attempt(number, pause);
    }

    /// The request is answered.
    fn conclude(&mut self, number: usize, reply: &Reply) {
        let operator = &mut self.operators[number];
        let Some(request) = operator.request.take() else { return };
        self.tally.count("requests answered");
        let verdict = match request.id {
            Some(id) => self.oracles.acknowledged.answered(id, reply, &self.consensus),
            None => Ok(()),
        };
        let operator = &mut self.operators[number];
        if let Reply::Applied { effect: Effect::Session(session), .. } = reply {
            operator.session = Some(*session);
            operator.sequence = 0;
        }
        expect_state(&mut operator.networks, &request.operation, reply);
        self.judge("acknowledged", verdict);
        self.act_later(number);
    }

    pub fn act_later(&mut self, number: usize) {
        let delay = self.operators[number].rng.millis(100, 4_000);
        self.later(delay, SimEvent::Operator(number, OperatorEvent::Acts));
    }

    fn next_operation(&mut self, number: usize) -> Operation {
        let mut operation = self.draw_operation(number);
        if let Operation::CreateNetwork(spec) = &mut operation {
            self.prefer_hosts(spec);
        }
        let operation = self.use_vlans(operation);
        let operator = &mut self.operators[number];
        let networks = operator.known();
        let firewalls = operator.firewalls.as_mut();
        if let Some(change) =
            firewalls.and_then(|rng| firewalls::draw(rng, self.consensus.state(), &networks))
        {
            return change;
        }
        let Some(rng) = &mut operator.sharing else { return operation };
        let state = self.consensus.state();
        let operation = sharing::mix(rng, state, &networks, operation);
        if operator.shares_gateways { sharing::share_gateways(rng, state, operation) } else { operation }
    }

    /// Some pools of a new network get a preferred host, whose failback then meets the other faults.
    fn prefer_hosts(&mut self, spec: &mut NetworkSpec) {
        for (pool, attachment) in &mut spec.pools {
            let hosts =
                Vec::from_iter(self.machines.iter().map(|it| &it.label).filter(|it| it.pool == *pool));
            let preferred = self.rng.vms.pick(&hosts).filter(|_| self.rng.vms.chance(25));
            attachment.preferred_host = preferred.map(|label| label.host.clone());
        }
    }

    fn draw_operation(&mut self, number: usize) -> Operation {
        let state = self.consensus.state().clone();
        let pools: Vec<Name> = state.pools().values().map(|pool| pool.name.clone()).collect();
        let operator = &mut self.operators[number];
        let its = operator.known();
        let rng = &mut operator.rng;
        let mut gone =
            operator.networks.iter().filter(|(_, it)| matches!(it, Expectation::Gone)).map(|(name, _)| name);
        if let Some(network) = gone.rfind(|name| state.deleted_named(name).next().is_some())
            && its.len() < MOST_NETWORKS
            && rng.chance(40)
        {
            return Operation::RestoreNetwork { network: network.clone(), from: None };
        }
        if its.is_empty() || its.len() < MOST_NETWORKS && rng.chance(30) {
            operator.last_name += 1;
            let name = name(&format!("op{number}-n{}", operator.last_name));
            let shape = if operator.uses_meshes && rng.chance(40) { Shape::Mesh } else { Shape::Stars };
            return create(rng, name, shape, &pools);
        }
        let Some(network) = its.get(rng.index(its.len())).cloned() else { return Operation::OpenSession };
        if operator.uses_meshes && rng.chance(30) {
            let is_mesh = state.network_named(&network).is_some_and(|it| it.shape == Shape::Mesh);
            let shape = Some(if is_mesh { Shape::Stars } else { Shape::Mesh });
            return Operation::UpdateNetwork {
                network,
                change: NetworkChange { shape, ..Default::default() },
            };
        }
        let hosts: Vec<HostRef> = state
            .hosts()
            .values()
            .filter_map(|host| {
                Some(HostRef { pool: state.pools().get(&host.pool)?.name.clone(), host: host.name.clone() })
            })
            .collect();
        let host = hosts.get(rng.index(hosts.len())).cloned();
        let pool = pools.get(rng.index(pools.len())).cloned();
        let (Some(host), Some(pool)) = (host, pool) else { return Operation::OpenSession };
        let has_gateway = state.network_named(&network).is_some_and(|it| it.gateway.is_some());
        let is_member = state.network_named(&network).is_some_and(|it| it.trunk.is_some());
        if operator.uses_gateways && rng.chance(if has_gateway || is_member { 5 } else { 50 }) {
            let vlan = u16::try_from(rng.below(6) + 1).ok();
            let gateway =
                Gateway { pool, bridge: SITE_BRIDGE.into(), vlan, allow_unencrypted: false, confirmed: None };
            let gateway = Some(Some(gateway).filter(|_| !has_gateway));
            let change = NetworkChange { gateway, prefer_pool: Some(None), ..Default::default() };
            return Operation::UpdateNetwork { network, change };
        }
        match rng.below(23) {
            0 | 1 => Operation::DeleteNetwork { network },
            2..=5 => Operation::UpdateNetwork { network, change: change(rng, &host, &pool) },
            6..=8 => Operation::MoveCenter { network, host },
            9 | 10 => Operation::MovePoolCenter { network, pool },
            11..=13 => Operation::DrainHost { host },
            14..=17 => self.enable_one(number, host),
            20..=22 => self.change_host(number, host),
            _ => self.remove_or_add(number, host),
        }
    }

    fn enable_one(&mut self, number: usize, host: HostRef) -> Operation {
        let state = self.consensus.state().clone();
        let disabled: Vec<HostRef> = state
            .hosts()
            .values()
            .filter(|host| !host.is_eligible())
            .filter_map(|host| {
                Some(HostRef { pool: state.pools().get(&host.pool)?.name.clone(), host: host.name.clone() })
            })
            .collect();
        let place = self.operators[number].rng.index(disabled.len());
        Operation::UndrainHost { host: disabled.get(place).cloned().unwrap_or(host) }
    }

    /// Changes a host's transport address, its OVSDB endpoint, or both.
    fn change_host(&mut self, number: usize, host: HostRef) -> Operation {
        let known = self.consensus.state().host_named(&host).map(|host| host.ovsdb.clone());
        let rng = &mut self.operators[number].rng;
        let mut change = HostChange::default();
        if rng.chance(80) {
            // Few, so that hosts take over addresses that others had a moment ago.
            let address = Ipv4Addr::new(10, 1, 0, u8::try_from(rng.below(4) + 1).unwrap_or(1));
            let address = TransportChange { address: Some(address.into()), mtu: None, outside: None };
            change.set_transports.insert(transport(), address);
        }
        if rng.chance(40) {
            change.ovsdb = known.map(|known| match known {
                OvsdbEndpoint::Tcp(address) => OvsdbEndpoint::Ssl(address),
                OvsdbEndpoint::Ssl(address) => OvsdbEndpoint::Tcp(address),
                OvsdbEndpoint::Unix(path) => OvsdbEndpoint::Unix(path),
            });
        }
        Operation::UpdateHost { host, change }
    }

    /// Adds a removed host again, or else removes a host of a static pool.
    fn remove_or_add(&mut self, number: usize, host: HostRef) -> Operation {
        let state = self.consensus.state().clone();
        let is_known =
            |machine| state.hosts().values().any(|host| self.machine_at(&host.ovsdb) == Some(machine));
        let missing: Vec<usize> = (0..self.machines.len())
            .filter(|machine| self.side_of(*machine).is_none() && !is_known(*machine))
            .collect();
        match self.operators[number].rng.pick(&missing) {
            Some(machine) => self.add_host(machine),
            None => Operation::RemoveHost { host, force: false },
        }
    }

    pub fn add_host(&self, machine: usize) -> Operation {
        let it = &self.machines[machine];
        let transport = (transport(), Transport { address: it.address.into(), mtu: 1500, outside: None });
        let host = HostSpec {
            name: it.label.host.clone(),
            ovsdb: it.endpoint(),
            datapath: asterism_model::Datapath::System,
            transports: [transport].into(),
        };
        Operation::AddHost { pool: it.label.pool.clone(), host }
    }
}

pub fn name(text: &str) -> Name {
    text.parse().expect("generated names are valid")
}

fn create(rng: &mut Rng, name: Name, shape: Shape, pools: &[Name]) -> Operation {
    let mut chosen: Vec<Name> = pools.iter().filter(|_| rng.chance(75)).cloned().collect();
    if chosen.is_empty() {
        chosen.extend(pools.first().cloned());
    }
    let preferred_pool = chosen.get(rng.index(chosen.len())).cloned().filter(|_| rng.chance(20));
    let attachment = || PoolAttachmentSpec { transport: transport(), preferred_host: None };
    Operation::CreateNetwork(NetworkSpec {
        encapsulation: if rng.chance(70) { Encapsulation::Vxlan } else { Encapsulation::Gre },
        resilience: if rng.chance(70) { Resilience::Dual } else { Resilience::Single },
        description: if rng.chance(80) { String::new() } else { "described".into() },
        preferred_pool,
        shape,
        ..NetworkSpec::new(name, chosen.into_iter().map(|pool| (pool, attachment())).collect())
    })
}

fn change(rng: &mut Rng, host: &HostRef, pool: &Name) -> NetworkChange {
    let mut change = NetworkChange::default();
    match rng.below(7) {
        0 => change.resilience = Some(if rng.chance(60) { Resilience::Dual } else { Resilience::Single }),
        1 => change.mtu = Some(1300 + u16::try_from(rng.below(100)).unwrap_or(0)),
        2 => {
            let preferred = rng.chance(75).then(|| host.host.clone());
            change.prefer_hosts.insert(host.pool.clone(), preferred);
        }
        3 => change.prefer_pool = Some(rng.chance(75).then(|| pool.clone())),
        4 => change.remove_pools.push(pool.clone()),
        5 => {
            let attachment = PoolAttachmentSpec { transport: transport(), preferred_host: None };
            change.set_pools.insert(pool.clone(), attachment);
        }
        _ => change.description = Some(if rng.chance(50) { "described".into() } else { String::new() }),
    }
    change
}

/// Marks a network as unknown while its create or delete request is in flight.
fn mark_unknown(networks: &mut BTreeMap<Name, Expectation>, operation: &Operation) {
    if let Operation::CreateNetwork(NetworkSpec { name, .. })
    | Operation::RestoreNetwork { network: name, .. }
    | Operation::DeleteNetwork { network: name } = operation
    {
        networks.insert(name.clone(), Expectation::Either);
    }
}

fn expect_state(networks: &mut BTreeMap<Name, Expectation>, operation: &Operation, reply: &Reply) {
    let is_applied = matches!(reply, Reply::Applied { .. });
    if let Operation::CreateNetwork(NetworkSpec { name, .. })
    | Operation::RestoreNetwork { network: name, .. } = operation
    {
        // The name is unique, so a refusal means that the network does not exist, unless the session was
        // refused.
        let expectation = match (is_applied, is_about_session(reply)) {
            (true, _) => Expectation::There,
            (false, false) => Expectation::Gone,
            (false, true) => Expectation::Either,
        };
        networks.insert(name.clone(), expectation);
    } else if let Operation::DeleteNetwork { network } = operation {
        let expectation = match (is_applied, is_about_session(reply)) {
            (true, _) => Expectation::Gone,
            (false, false) => Expectation::There,
            (false, true) => Expectation::Either,
        };
        networks.insert(network.clone(), expectation);
    }
}

fn is_about_session(reply: &Reply) -> bool {
    use asterism_model::Refusal;
    matches!(reply, Reply::Refused(Refusal::UnknownSession { .. } | Refusal::OutOfSequence { .. }))
}
