//! A leader's session with a host's OVSDB: ordered requests and pictures over an unreliable network.
//!
//! A request may execute after its sender has timed out, been deposed or died. It never executes after a
//! server restart, which closes the connection.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use asterism_model::{Fence, HostDiff, HostId, Outcome, OvsdbEndpoint, RowUuid, Stamp};
use asterism_planner::{ClaimOutcome, Event, paths::PathNews};

use super::{
    Breakage, Time,
    controller::Message,
    ethernet::Mac,
    world::{SimEvent, World},
};

/// How long an order may be unanswered, as in the product's session.
const ORDER_DEADLINE: Duration = Duration::from_secs(5);
/// How long a host may be silent before its session is given up, as in the product.
const SILENCE: Duration = Duration::from_secs(3);

/// A session, or the attempt to make one.
pub struct Session {
    pub controller: usize,
    pub generation: u64,
    pub host: HostId,
    /// The machine with the host's address, if any.
    pub machine: Option<usize>,
    pub is_up: bool,
    /// Counts connections. Events of an earlier connection are ignored.
    pub connection: u64,
    /// An answer is overdue, and nothing is shown until it comes.
    late: BTreeSet<u64>,
    is_show_due: bool,
    was_shown: bool,
    /// The VMs that got a port on the machine since this connection's last picture.
    unshown_ports: BTreeSet<Mac>,
    last_show: Time,
    last_order: Time,
    failures: u32,
}

/// The operation that an order requests.
#[derive(Debug, Clone)]
pub enum Work {
    Claim { root: RowUuid, stamp: Stamp },
    Transact { stored: Fence, stamp: Stamp, diff: Arc<HostDiff> },
}

/// A request sent to a host.
#[derive(Debug, Clone)]
pub struct Order {
    pub session: u64,
    pub connection: u64,
    pub controller: usize,
    pub generation: u64,
    pub host: HostId,
    pub machine: usize,
    /// The server's start count when the order was sent.
    pub boot: u64,
    pub work: Work,
    /// Whether its sender still waits for the answer.
    pub is_awaited: bool,
}

impl World {
    pub fn open_session(
        &mut self,
        controller: usize,
        generation: u64,
        host: HostId,
        endpoint: &OvsdbEndpoint,
    ) {
        self.disconnect(controller, generation, host);
        self.last_session += 1;
        let id = self.last_session;
        let machine = self.machine_at(endpoint);
        let session = Session {
            controller,
            generation,
            host,
            machine,
            is_up: false,
            connection: 0,
            late: BTreeSet::new(),
            is_show_due: false,
            was_shown: false,
            unshown_ports: BTreeSet::new(),
            last_show: self.now,
            last_order: self.now,
            failures: 0,
        };
        self.sessions.insert(id, session);
        if let Some(leading) = self.leading(controller, generation) {
            leading.sessions.insert(host, id);
        }
        let delay = self.rng.network.micros(300, 20_000);
        self.later(delay, SimEvent::Dial(id));
    }

    pub fn disconnect(&mut self, controller: usize, generation: u64, host: HostId) {
        let session = self.leading(controller, generation).and_then(|leading| leading.sessions.remove(&host));
        if let Some(session) = session {
            self.close_session(session);
        }
    }

    /// Closes a session and stops waiting for its orders.
    pub fn close_session(&mut self, session: u64) {
        self.sessions.remove(&session);
        for order in self.orders.values_mut().filter(|order| order.session == session) {
            order.is_awaited = false;
        }
    }

    /// Whether a controller's packets reach a machine, which runs.
    pub(super) fn reaches(&self, controller: usize, machine: usize) -> bool {
        let it = &self.machines[machine];
        it.is_on() && !it.management_cuts.values().any(|cut| cut.contains(&controller))
    }

    /// Whether orders and pictures pass without delay, and none is still late from an earlier fault.
    pub fn is_prompt(&self, session: &Session) -> bool {
        let Some(number) = session.machine else { return false };
        let machine = &self.machines[number];
        session.is_up
            && session.was_shown
            && session.late.is_empty()
            && self.reaches(session.controller, number)
            && machine.serves()
            && machine.slowed.is_empty()
            && machine.resets.is_empty()
            && machine.delayed_until < self.now
    }

    /// Notes that a fault delays a message to or from a machine.
    fn delay(&mut self, machine: usize, delay: Duration) -> Duration {
        let until = &mut self.machines[machine].delayed_until;
        *until = (self.now + delay).max(*until);
        delay
    }

    /// An attempt to connect is over.
    pub fn dial(&mut self, id: u64) {
        let Some(session) = self.sessions.get(&id) else { return };
        if !self.controllers[session.controller].is_running() {
            return self.later(Duration::from_millis(20), SimEvent::Dial(id));
        }
        let answers = session.machine.is_some_and(|machine| {
            self.reaches(session.controller, machine)
                && self.machines[machine].serves()
                && self.listens(machine)
        });
        let delay = self.rng.network.micros(200, 4_000);
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if answers {
            session.is_up = true;
            session.connection += 1;
            session.failures = 0;
            session.is_show_due = true;
            session.was_shown = false;
            if let Some(machine) = session.machine {
                self.note_session(machine);
            }
            self.tally.count("sessions opened");
            return self.later(delay, SimEvent::Show(id));
        }
        session.failures = (session.failures + 1).min(6);
        let pause = Duration::from_millis(100 << session.failures);
        let news = self.rng.network.millis(1, 1_500);
        self.notify_lost(id, "does not answer");
        self.later(news + pause, SimEvent::Dial(id));
    }

    fn notify_lost(&mut self, id: u64, why: &str) {
        let Some(session) = self.sessions.get(&id) else { return };
        let (controller, generation, host) = (session.controller, session.generation, session.host);
        let event = Event::SessionLost { host, why: why.into() };
        self.inform(id, controller, generation, event);
    }

    /// Delivers a session's events to the leader in order.
    pub(super) fn inform(&mut self, id: u64, controller: usize, generation: u64, event: Event) {
        let delay = self.rng.network.micros(20, 400);
        let at = self.now + delay;
        let at = match self.sessions.get_mut(&id) {
            Some(session) => {
                session.last_show = session.last_show.max(at);
                session.last_show
            }
            None => at,
        };
        let incarnation = self.controllers[controller].incarnation;
        let span = at.since(self.now);
        if !self.twice.is_empty() && self.rng.network.chance(30) {
            self.tally.count("events delivered twice");
            self.send(span, controller, incarnation, Message::Notify { generation, event: event.clone() });
        }
        self.send(span, controller, incarnation, Message::Notify { generation, event });
    }

    /// Drops a connection and reconnects. Outstanding orders have unknown outcomes.
    pub fn lose_session(&mut self, id: u64, why: &'static str) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        if !session.is_up {
            return;
        }
        session.is_up = false;
        session.is_show_due = false;
        session.late.clear();
        session.unshown_ports.clear();
        let (controller, generation) = (session.controller, session.generation);
        self.tally.count("sessions lost");
        let waiting: Vec<u64> = self
            .orders
            .iter()
            .filter(|(_, order)| order.session == id && order.is_awaited)
            .map(|(order, _)| *order)
            .collect();
        for order in waiting {
            if let Some(order) = self.orders.get_mut(&order) {
                order.is_awaited = false;
                let event = unknown(order, why);
                self.inform(id, controller, generation, event);
            }
        }
        self.notify_lost(id, why);
        let delay = self.rng.network.millis(50, 300);
        self.later(delay, SimEvent::Dial(id));
    }

    /// The sessions to a machine.
    pub fn sessions_to(&self, machine: usize) -> Vec<u64> {
        let its = self.sessions.iter().filter(|(_, session)| session.machine == Some(machine));
        its.map(|(id, _)| *id).collect()
    }

    pub(super) fn note_new_port(&mut self, machine: usize, mac: Mac) {
        let sessions = self.sessions.values_mut().filter(|it| it.machine == Some(machine));
        for session in sessions.filter(|it| it.is_up && it.was_shown) {
            session.unshown_ports.insert(mac);
        }
    }

    /// Whether the leader's connections to a machine have lasted since a VM got its port, and none has shown
    /// the port. What a deposed leader has seen causes no flush.
    pub(super) fn is_port_unshown(&self, machine: usize, mac: Mac) -> bool {
        let sessions = self.sessions.values().filter(|it| Some(it.controller) == self.consensus.leader);
        let mut sessions = sessions.filter(|it| it.machine == Some(machine)).peekable();
        sessions.peek().is_some() && sessions.all(|it| it.unshown_ports.contains(&mac))
    }

    /// The server has ended: its connections break.
    pub fn break_sessions(&mut self, machine: usize) {
        for id in self.sessions_to(machine) {
            self.lose_session(id, "the connection was reset");
        }
        self.orders.retain(|_, order| order.machine != machine);
    }

    /// Schedules timeouts for the sessions to a silent machine. They have no effect if it recovers first.
    pub fn watch_silence(&mut self, machine: usize) {
        for id in self.sessions_to(machine) {
            let Some(session) = self.sessions.get(&id).filter(|session| session.is_up) else { continue };
            let connection = session.connection;
            let delay = SILENCE + self.rng.network.millis(0, 1_000);
            self.later(delay, SimEvent::Silence { session: id, connection });
        }
    }

    pub fn silence(&mut self, id: u64, connection: u64) {
        let Some(session) = self.sessions.get(&id) else { return };
        let Some(machine) = session.machine.filter(|_| session.is_up && session.connection == connection)
        else {
            return;
        };
        if !(self.reaches(session.controller, machine) && self.machines[machine].serves()) {
            self.lose_session(id, "no answer to a probe");
        }
    }

    /// Sends an order if the host has a session.
    pub fn order(&mut self, controller: usize, host: HostId, work: Work) {
        let super::leader_state::LeaderState::Leading(leading) = &self.controllers[controller].leader_state
        else {
            return;
        };
        let generation = leading.generation;
        let Some(id) = leading.sessions.get(&host).copied() else { return };
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let order = match session.machine.filter(|_| session.is_up) {
            Some(machine) => Order {
                session: id,
                connection: session.connection,
                controller,
                generation,
                host,
                machine,
                boot: self.machines[machine].boot,
                work,
                is_awaited: true,
            },
            None => {
                let event = match work {
                    Work::Claim { stamp: Stamp { fence, .. }, .. } => {
                        Event::Claimed { host, fence, outcome: ClaimOutcome::Unknown("not sent".into()) }
                    }
                    Work::Transact { stamp: Stamp { fence, .. }, .. } => {
                        Event::Transacted { host, fence, outcome: Outcome::Rejected("not sent".into()) }
                    }
                };
                return self.inform(id, controller, generation, event);
            }
        };
        let slow = self.slowness(order.machine);
        let at = (self.now + slow).max(session_time(self.sessions.get(&id)));
        if let Some(session) = self.sessions.get_mut(&id) {
            session.last_order = at;
        }
        self.last_order += 1;
        let number = self.last_order;
        self.orders.insert(number, order);
        self.later(at.since(self.now), SimEvent::Executes(number));
        self.later(ORDER_DEADLINE, SimEvent::OrderOverdue(number));
    }

    fn slowness(&mut self, machine: usize) -> Duration {
        if self.machines[machine].slowed.is_empty() {
            self.rng.network.micros(150, 6_000)
        } else {
            let delay = self.rng.network.millis(20, 6_500);
            self.delay(machine, delay)
        }
    }

    /// An order has arrived at its host.
    pub fn executes(&mut self, number: u64) {
        let Some(order) = self.orders.get(&number).cloned() else { return };
        let machine = order.machine;
        let it = &mut self.machines[machine];
        if it.boot != order.boot || !it.is_on() {
            self.orders.remove(&number);
            return;
        }
        if !it.serves() {
            // The order waits in the server's socket.
            it.backlog.push(number);
            return;
        }
        if !self.reaches(order.controller, machine) {
            // The order is retransmitted while the connection lives. Some orders got through before the cut.
            let is_alive = self
                .sessions
                .get(&order.session)
                .is_some_and(|session| session.is_up && session.connection == order.connection);
            if is_alive {
                let delay = self.delay(machine, Duration::from_millis(200));
                return self.later(delay, SimEvent::Executes(number));
            }
            if self.rng.network.chance(70) {
                self.orders.remove(&number);
                return;
            }
        }
        self.tally.count(if order.is_awaited { "orders carried out" } else { "orders carried out late" });
        let outcome = self.execute(&order);
        let breaks = !self.machines[machine].resets.is_empty() && self.rng.network.chance(40);
        if breaks {
            self.tally.count("answers lost");
            self.lose_session(order.session, "the connection broke");
            self.orders.remove(&number);
            return;
        }
        let delay = self.slowness(machine) / 2;
        self.later(delay, SimEvent::Answers(number, outcome));
    }

    /// The host's answer has arrived.
    pub fn answers(&mut self, number: u64, event: Event) {
        let Some(order) = self.orders.remove(&number) else { return };
        let Some(session) = self.sessions.get_mut(&order.session) else { return };
        if !session.is_up || session.connection != order.connection {
            return;
        }
        if session.late.remove(&number) {
            // The next picture shows the outcome.
            self.show_soon(order.session);
        } else if order.is_awaited {
            self.inform(order.session, order.controller, order.generation, event);
        }
    }

    /// The answer to an order is overdue: its outcome is unknown, and there is no picture until it comes.
    pub fn order_overdue(&mut self, number: u64) {
        let Some(order) = self.orders.get_mut(&number).filter(|order| order.is_awaited) else { return };
        order.is_awaited = false;
        let event = unknown(order, "no answer within 5 s");
        let (id, controller, generation) = (order.session, order.controller, order.generation);
        self.tally.count("orders overdue");
        self.inform(id, controller, generation, event);
        if let Some(session) = self.sessions.get_mut(&id).filter(|session| session.is_up) {
            session.late.insert(number);
            self.notify_lost(id, "an answer is overdue");
        }
    }

    /// Whether a picture is due or in flight.
    pub fn is_anything_to_show(&self) -> bool {
        self.sessions
            .values()
            .any(|session| session.is_up && session.is_show_due || session.last_show >= self.now)
    }

    /// A machine's rows have changed, or what its switch says.
    pub fn changed(&mut self, machine: usize) {
        for id in self.sessions_to(machine) {
            self.show_soon(id);
        }
    }

    pub fn show_soon(&mut self, id: u64) {
        let Some(session) =
            self.sessions.get_mut(&id).filter(|session| session.is_up && !session.is_show_due)
        else {
            return;
        };
        session.is_show_due = true;
        let Some(machine) = session.machine else { return };
        let delay = if self.machines[machine].slowed.is_empty() {
            self.rng.network.micros(100, 3_000)
        } else {
            let delay = self.rng.network.millis(5, 2_000);
            self.delay(machine, delay)
        };
        self.later(delay, SimEvent::Show(id));
    }

    /// Sends a picture as soon as the host is reachable.
    pub fn show(&mut self, id: u64) {
        let Some(session) = self.sessions.get(&id).filter(|session| session.is_up && session.is_show_due)
        else {
            return;
        };
        let Some(machine) = session.machine else { return };
        if !self.reaches(session.controller, machine)
            || !self.machines[machine].serves()
            || !session.late.is_empty()
        {
            let delay = self.delay(machine, Duration::from_millis(150));
            return self.later(delay, SimEvent::Show(id));
        }
        let (controller, generation, host) = (session.controller, session.generation, session.host);
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.is_show_due = false;
        session.unshown_ports.clear();
        let was_shown = std::mem::replace(&mut session.was_shown, true);
        if self.broken == Some(Breakage::OldPictures) && was_shown {
            return;
        }
        let mut picture = self.picture(machine);
        picture.callback =
            (self.has_firewalls || self.measures_paths).then(|| super::firewalls::callback(controller));
        if self.calls(machine, controller) {
            self.inform(id, controller, generation, Event::Paths(PathNews::Called(host)));
        }
        self.inform(id, controller, generation, Event::Picture { host, picture: Arc::new(picture) });
    }
}

fn session_time(session: Option<&Session>) -> Time {
    session.map(|session| session.last_order).unwrap_or_default()
}

fn unknown(order: &Order, why: &str) -> Event {
    let host = order.host;
    match &order.work {
        Work::Claim { stamp, .. } => {
            Event::Claimed { host, fence: stamp.fence, outcome: ClaimOutcome::Unknown(why.into()) }
        }
        Work::Transact { stamp, .. } => {
            Event::Transacted { host, fence: stamp.fence, outcome: Outcome::Unknown(why.into()) }
        }
    }
}
