//! Guests with DHCP clients in a small subnet, under operators, restores and lost leaders.
//!
//! The state, the tracker of members, the server and its findings are the product's. The switches are not:
//! the test assumes that they record each address of the subnet which a running guest holds.
//!
//! 1. No two running interfaces hold one address, or a duplicate names both. Outside of the range, that takes
//!    five minutes, since such an address may be a virtual one that has moved.
//! 2. An interface keeps its address, unless an operator changes the subnet, the cluster loses changes, or
//!    the interface has gone and no leader has seen it for a day.
//! 3. Once all guests have asked a leader again, each holds its assigned address, and no change is pending.
//! 4. If two running guests can't reach each other at the addresses that `vm list` shows, a finding says so,
//!    or `trace` says that an address is not seen in use.
//! 5. No guest is offered an address that another running one has from this cluster.

use std::{collections::BTreeSet, net::Ipv4Addr, sync::Arc, time::Duration};

use asterism_dhcp::{AnswerKind, Exchanges, Finding, Interface, Server, duplicates, findings, report};
use asterism_model::{
    Command, NetworkId, NetworkState, ObservedGuest, Operation, PrivateNetwork, Timestamp,
    addresses::Lease,
    firewall::{Admission, Mac, MemberReport},
};
use asterism_planner::{LaneStatus, Tick, vms::MemberTracker};
use asterism_simulation::sim::Rng;
use asterism_testkit::{
    World,
    dhcp::{DISCOVER, REQUEST, request},
    model::script,
};

const ID: NetworkId = NetworkId(1);
/// More than the 13 addresses of the subnet.
const GUESTS: u8 = 16;
const STEPS: usize = 120;
/// How long a switch remembers one use of an address.
const MEMORY: Duration = Duration::from_secs(300);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// What real clients do with their lease.
#[derive(Clone, Copy, PartialEq)]
enum Client {
    Renewing,
    /// It keeps its mask until it starts again.
    Dhclient,
    /// It never renews.
    Udhcpc,
}

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    /// The search for duplicates does not know who has been assigned an address.
    ForgetsOwners,
    /// The leader takes each change as followed, as soon as the guest's address is right.
    IgnoresMasks,
}

#[derive(Clone)]
struct Guest {
    client: Client,
    mac: Mac,
    /// Changes when the VM is restored.
    id: String,
    /// The place of its host among the lanes. `None` while it is halted or suspended.
    host: Option<usize>,
    lease: Option<Lease>,
    /// Whether the cluster has lost the changes from which it has its lease.
    is_forgotten: bool,
    has_run_since_lease: bool,
    /// Its host and the foreign address that it holds, and since when.
    claim: Option<((usize, Ipv4Addr), Duration)>,
    /// The address that the second law promises.
    promised: Option<Ipv4Addr>,
}

#[derive(Clone)]
struct Start {
    state: NetworkState,
    lanes: Vec<LaneStatus>,
}

struct Run {
    state: NetworkState,
    lanes: Vec<LaneStatus>,
    /// `None` while no controller leads.
    leader: Option<MemberTracker>,
    /// What the leader remembers, and the server that it last had.
    exchanges: (Exchanges, Option<Server>),
    backup: NetworkState,
    guests: Vec<Guest>,
    elapsed: Duration,
    rng: Rng,
    /// How often two running interfaces held one address.
    clashes: usize,
    bug: Option<Bug>,
}

impl Start {
    fn new() -> Self {
        let mut world = World::of(
            "pool p1\npool p2\nhost p1/a 10.0.0.1\nhost p1/b 10.0.0.2\nhost p2/c 10.0.0.3\nnetwork n p1 p2",
        );
        world.elect();
        world.settle();
        let operation = script::parse("update n subnet=10.7.0.0/28", world.state()).operation;
        let state = world.state().after(&operation).unwrap();
        Self { state, lanes: world.leader().reconciler.lanes() }
    }

    /// Returns how often two interfaces held one address.
    fn run(&self, seed: u64, bug: Option<Bug>) -> Result<usize, String> {
        let (Self { state, lanes }, mut rng) = (self.clone(), Rng::of(seed, "addresses"));
        let guests = Vec::from_iter((0..GUESTS).map(|number| Guest {
            mac: Mac::from_bits(0x0200_0000_0000 + (rng.below(1 << 24) << 8) + u64::from(number)),
            id: format!("v{number}"),
            host: None,
            client: [Client::Renewing, Client::Renewing, Client::Dhclient, Client::Udhcpc][rng.index(4)],
            lease: None,
            is_forgotten: false,
            has_run_since_lease: false,
            claim: None,
            promised: None,
        }));
        let (backup, leader, elapsed) = (state.clone(), Some(MemberTracker::default()), Duration::ZERO);
        let mut run = Run {
            state,
            lanes,
            leader,
            backup,
            guests,
            elapsed,
            rng,
            clashes: 0,
            bug,
            exchanges: Default::default(),
        };
        for step in 0..STEPS {
            run.step()
                .and_then(|()| run.check_duplicates())
                .and_then(|()| run.check_reach())
                .map_err(|it| format!("seed {seed}, step {step}: {it}"))?;
        }
        run.come_to_rest().map_err(|it| format!("seed {seed}, at rest: {it}")).map(|()| run.clashes)
    }
}

impl Run {
    fn step(&mut self) -> Result<(), String> {
        let (vm, host) = (self.rng.index(self.guests.len()), Some(self.rng.index(self.lanes.len())));
        let address = format!("10.7.0.{}", self.rng.between(1, 13));
        let guest = &mut self.guests[vm];
        match self.rng.below(46) {
            // It boots, resumes or migrates.
            0..14 => guest.host = host,
            14..17 => (guest.host, guest.lease) = (None, None),
            // It is suspended, with its address in its memory.
            17..19 => guest.host = None,
            19 => (guest.id, guest.host, guest.lease) = (format!("{}r", guest.id), host, None),
            20..22 => self.leader = None,
            22..26 => self.elect(),
            26 => self.backup = self.state.clone().for_restore(),
            27 => self.restore_backup(),
            // All controllers are lost, and new ones start from the backup.
            28 => {
                self.state = self.backup.clone();
                self.guests.iter_mut().for_each(|it| (it.promised, it.is_forgotten) = (None, true));
                self.elect();
            }
            29 => self.operate(&format!("update n pin=vm:v{vm}@{address}")),
            30 => self.operate(&format!("update n range={address}-10.7.0.14")),
            31 => self.operate("update n range=-"),
            32 => self.operate(["firewall n mode=audit", "firewall n remove"][vm % 2]),
            33 => {
                self.pass(DAY);
                let members = self.network().member_record().unwrap().members.clone();
                let is_back_unseen = |it: &Guest| self.leader.is_none() && !members.contains_key(&it.mac);
                let away = self.guests.iter_mut().filter(|it| it.host.is_none() || is_back_unseen(it));
                away.for_each(|it| it.promised = None);
            }
            34..38 => {
                let prefix = ["10.7.0.0/28", "10.7.0.0/27", "10.7.0.0/29", "10.8.0.0/28"][vm % 4];
                self.operate(&format!("update n subnet={prefix} range=-"));
            }
            38 => self.operate(&format!("update n router={address}")),
            _ => self.pass(Duration::from_secs(40)),
        }
        self.record_members();
        self.ask(vm)
    }

    fn now(&self) -> Timestamp {
        Timestamp(self.elapsed.as_millis().try_into().unwrap())
    }

    fn network(&self) -> &PrivateNetwork {
        &self.state.networks()[&ID]
    }

    fn apply(&mut self, operation: Operation) {
        self.state.apply(&Command { caller: None, request: None, at: self.now(), operation });
        assert_eq!(self.state.violations(), [""; 0]);
        let (server, now) = (Server::of(self.network()).unwrap(), self.now());
        self.exchanges.0.follow(self.exchanges.1.as_ref(), &server, now);
        self.exchanges.1 = Some(server);
    }

    fn elect(&mut self) {
        self.exchanges = Default::default();
        self.apply(script::parse("claim c1", &self.state).operation);
        self.leader = Some(MemberTracker::default());
    }

    fn operate(&mut self, line: &str) {
        self.changing_subnet(|run| run.apply(script::parse(line, &run.state).operation));
    }

    fn restore_backup(&mut self) {
        self.changing_subnet(|run| {
            run.apply(Operation::RestoreState { state: run.backup.clone().into(), members: [].into() })
        });
    }

    fn changing_subnet(&mut self, change: impl FnOnce(&mut Self)) {
        let before = self.network().subnet().cloned();
        change(self);
        if self.network().subnet() != before.as_ref() {
            self.guests.iter_mut().for_each(|it| it.promised = None);
        }
    }

    fn pass(&mut self, time: Duration) {
        self.record_members();
        self.elapsed += time;
    }

    fn record_members(&mut self) {
        for (place, lane) in self.lanes.iter_mut().enumerate() {
            let here = self.guests.iter().filter(|it| it.host == Some(place));
            let bridges = &mut Arc::make_mut(lane.picture.as_mut().unwrap()).bridges;
            bridges.values_mut().next().unwrap().guests =
                here.map(|it| (it.id.clone(), it.observed())).collect();
        }
        let now = Tick(0) + self.elapsed;
        while let Some(report) = (self.leader.as_mut())
            .and_then(|it| it.report(&self.state, self.state.epoch(), &self.lanes, &[].into(), now))
        {
            self.apply(Operation::RecordMembers(report));
        }
        let server = Server::of(self.network()).unwrap();
        let mut guests = report(&server, &self.interfaces(&server), [].into_iter(), self.now());
        if self.bug == Some(Bug::IgnoresMasks) {
            let has_address = |it: &&Guest| it.holds() == server.lease(it.mac).map(|lease| lease.address);
            guests
                .settled
                .extend(self.guests.iter().filter(has_address).map(|it| (it.mac, server.lease(it.mac))));
        }
        if self.leader.is_some() && !guests.settled.is_empty() {
            let (networks, guests) = ([(ID, [].into())].into(), [(ID, guests)].into());
            self.apply(Operation::RecordMembers(MemberReport {
                epoch: self.state.epoch(),
                networks,
                guests,
                ready: [].into(),
            }));
        }
    }

    /// The evidence about the guests that a leader serves.
    fn interfaces(&self, server: &Server) -> Vec<Interface<'_>> {
        let owners = server.addresses.assignments.owners();
        let interfaces = self.guests.iter().filter(|it| self.is_served(it)).map(|guest| {
            let seen =
                guest.holds().filter(|it| server.subnet.usable().contains(*it) || owners.contains_key(it));
            let used = seen.filter(|it| owners.get(it) == Some(&guest.mac));
            let claim = seen.filter(|_| used.is_none()).map(|address| (address, self.has_lasted(guest)));
            let (used, claims) = (used.into_iter().collect(), claim.into_iter().collect());
            Interface {
                used,
                claims,
                exchange: self.exchanges.0.get(guest.mac),
                ..Interface::new(guest.mac, &guest.id)
            }
        });
        interfaces.collect()
    }

    fn has_lasted(&self, guest: &Guest) -> bool {
        guest.claim.is_some_and(|(_, since)| self.elapsed > since + MEMORY)
    }

    /// Whether the guest runs, and a leader answers its port.
    fn is_served(&self, guest: &Guest) -> bool {
        let admission = self.network().member_record().unwrap().admission(&guest.id, &guest.observed());
        guest.host.is_some() && self.leader.is_some() && admission == Admission::Member(guest.mac)
    }

    /// The guest renews its address, or asks for one.
    fn ask(&mut self, vm: usize) -> Result<(), String> {
        let guest = &self.guests[vm];
        if !self.is_served(guest) || guest.client == Client::Udhcpc && guest.lease.is_some() {
            return Ok(());
        }
        let (server, now) = (Server::of(self.network()).unwrap(), self.now());
        let wishes: &[u8] = if guest.client == Client::Dhclient { &[1, 28, 2, 3] } else { &[1, 3] };
        let mut send = |kind, own, wanted: &[u8]| {
            let options = [(55, wishes), (50, wanted)];
            let options = Vec::from_iter(options.into_iter().filter(|(_, value)| !value.is_empty()));
            let answer = server.answer(guest.mac, &request(guest.mac, kind, own, &options))?.kind;
            self.exchanges.0.note(guest.mac, answer, now);
            if let AnswerKind::Offer(lease) | AnswerKind::Ack(lease) = answer { Some(lease) } else { None }
        };
        let renewed = guest.lease.and_then(|old| {
            let new = send(REQUEST, Some(old.address), &[])?;
            Some(if guest.client == Client::Dhclient { Lease { length: old.length, ..new } } else { new })
        });
        let lease = renewed.or_else(|| {
            let offered = send(DISCOVER, None, &[])?;
            send(REQUEST, None, &offered.address.octets())
        });
        let holds = lease.map(|lease| lease.address);
        let is_known_holder = |it: &&Guest| {
            it.holds() == holds && it.has_run_since_lease && !it.is_forgotten && it.mac != guest.mac
        };
        if let Some(other) =
            self.guests.iter().find(is_known_holder).filter(|_| renewed.is_none() && holds.is_some())
        {
            return Err(format!("{} gets {holds:?}, which {} has", guest.id, other.id));
        }
        let guest = &mut self.guests[vm];
        guest.is_forgotten &= renewed.is_some() && guest.client == Client::Dhclient;
        // A pin follows a name, which a restored VM changes here.
        let is_pinned = |address| server.subnet.pins.values().any(|it| Some(*it) == address);
        if guest.promised.is_some()
            && guest.promised != holds
            && !is_pinned(holds)
            && !is_pinned(guest.promised)
        {
            return Err(format!("{} had {:?}, and now has {holds:?}", guest.id, guest.promised));
        }
        // A guest that a change has yet to reach gets no promise.
        let is_final = holds == server.addresses.assignments.address_of(guest.mac);
        (guest.lease, guest.promised, guest.has_run_since_lease) = (lease, holds.filter(|_| is_final), true);
        Ok(())
    }

    fn check_reach(&self) -> Result<(), String> {
        let server = Server::of(self.network()).unwrap();
        let interfaces = self.interfaces(&server);
        let is_harm =
            |it: &Finding| matches!(it, Finding::Apart | Finding::NoAddress(_) | Finding::OtherAddress(_));
        let found = findings(&server, &interfaces, self.now()).into_iter().filter(|(_, it)| is_harm(it));
        let named = BTreeSet::from_iter(found.map(|(mac, _)| mac));
        let unnamed = interfaces.iter().filter(|it| !named.contains(&it.mac)).filter_map(|interface| {
            let guest = self.guests.iter().find(|it| it.mac == interface.mac && !it.is_forgotten)?;
            Some((guest, interface.address_in_use(&server)?))
        });
        let unnamed = Vec::from_iter(unnamed);
        for (one, _) in &unnamed {
            for (other, shown) in unnamed.iter().filter(|(other, _)| other.mac != one.mac) {
                if other.holds() != Some(*shown)
                    || !one.lease.is_some_and(|it| it.neighbours().contains(*shown))
                {
                    return Err(format!(
                        "{} with {:?} misses {} at {shown} without a verdict",
                        one.id, one.lease, other.id
                    ));
                }
            }
        }
        Ok(())
    }

    /// Only a leader raises alarms, so the law holds while there is one.
    fn check_duplicates(&mut self) -> Result<(), String> {
        let mut server = Server::of(self.network()).unwrap();
        let owners = server.addresses.assignments.owners();
        for guest in &mut self.guests {
            guest.has_run_since_lease &= guest.host.is_some() && !guest.is_forgotten;
            let foreign = guest.holds().filter(|own| owners.get(own) != Some(&guest.mac));
            let earlier = |now| guest.claim.filter(|(what, _)| *what == now);
            guest.claim = guest.host.zip(foreign).map(|now| earlier(now).unwrap_or((now, self.elapsed)));
        }
        let running =
            Vec::from_iter(self.guests.iter().filter(|it| it.host.is_some() && self.leader.is_some()));
        let interfaces = self.interfaces(&server);
        if self.bug == Some(Bug::ForgetsOwners) {
            server.addresses.assignments = Default::default();
        }
        let found = duplicates(&server, &interfaces);
        let mut clashes = 0;
        for (place, one) in running
            .iter()
            .enumerate()
            .filter(|(_, it)| it.holds().is_some_and(|own| server.subnet.usable().contains(own)))
        {
            for other in running[..place].iter().filter(|it| it.holds() == one.holds()) {
                let is_outside = one.holds().is_some_and(|it| {
                    !server.subnet.dynamic_range().contains(it)
                        || server.subnet.named_addresses().any(|named| named == it)
                });
                let claims = [one, other].map(|it| it.claim.map(|_| self.has_lasted(it)));
                if is_outside && matches!(claims, [Some(false), Some(_)] | [Some(_), Some(false)]) {
                    continue;
                }
                let named = found.iter().filter(|it| Some(it.address) == one.holds());
                let named = BTreeSet::from_iter(named.flat_map(|it| it.owner.iter().chain(&it.others)));
                if !named.contains(&one.mac) || !named.contains(&other.mac) {
                    return Err(format!(
                        "{} and {} hold {:?} without an alarm",
                        one.id,
                        other.id,
                        one.holds()
                    ));
                }
                clashes += 1;
            }
        }
        self.clashes += clashes;
        Ok(())
    }

    fn come_to_rest(&mut self) -> Result<(), String> {
        self.elect();
        self.record_members();
        self.guests
            .iter_mut()
            .filter(|it| it.client == Client::Udhcpc)
            .for_each(|it| it.client = Client::Renewing);
        // An address may pass along a chain of guests.
        for _ in 0..GUESTS {
            (0..self.guests.len()).try_for_each(|vm| self.ask(vm))?;
            self.elapsed += MEMORY;
            self.record_members();
        }
        if self.network().addresses.assignments.iter().any(|(_, it)| !it.earlier.is_empty()) {
            return Err("a change is still pending".into());
        }
        let mut running = self.guests.iter().filter(|it| it.host.is_some());
        match running
            .find(|it| self.network().assigned_address(it.mac).is_some_and(|own| it.holds() != Some(own)))
        {
            Some(guest) => Err(format!("{} holds {:?}", guest.id, guest.holds())),
            None => Ok(()),
        }
    }
}

impl Guest {
    fn holds(&self) -> Option<Ipv4Addr> {
        self.lease.map(|lease| lease.address)
    }

    fn observed(&self) -> ObservedGuest {
        ObservedGuest { mac: self.mac.to_string(), vm: self.id.clone(), ..ObservedGuest::default() }
    }
}

/// The variables of the property tests choose the seeds, so `make soak` draws fresh ones.
#[test]
fn guests_get_their_addresses_and_a_verdict_names_each_clash_and_each_split() {
    let number = |name, default: u64| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let (first, count, start) = (number("PROPTEST_RNG_SEED", 1), number("PROPTEST_CASES", 256), Start::new());
    let clashes: usize = (first..first + count).map(|seed| start.run(seed, None).unwrap()).sum();
    eprintln!(
        "{count} seeds from {first}: two interfaces held one address {clashes} times, each with an alarm"
    );
}

#[test]
fn the_laws_find_planted_bugs() {
    let start = Start::new();
    for (bug, message) in [(Bug::ForgetsOwners, "without an alarm"), (Bug::IgnoresMasks, "without a verdict")]
    {
        let found = (1..=300).find_map(|seed| start.run(seed, Some(bug)).err());
        assert!(found.as_ref().is_some_and(|it| it.ends_with(message)), "{found:?}");
    }
}
