//! Sends, executes and answers XAPI calls.

use std::time::Duration;

use asterism_model::{CallOutcome, PoolCall, PoolId};
use asterism_planner::Event;

use super::{
    Breakage,
    pools::PoolEvent,
    world::{SimEvent, World},
};

/// A call in progress.
#[derive(Debug, Clone)]
pub struct Call {
    link: u64,
    connection: u64,
    side: usize,
    ticket: u64,
    call: PoolCall,
}

impl World {
    /// Sends a call. Without a session, the call fails at once.
    pub fn call_pool(&mut self, controller: usize, pool: PoolId, ticket: u64, call: PoolCall) {
        let super::leader_state::LeaderState::Leading(leading) = &self.controllers[controller].leader_state
        else {
            return;
        };
        let Some(id) = leading.pools.get(&pool).copied() else { return };
        let Some(link) = self.pool_sessions.get(&id) else { return };
        if !link.is_up {
            let generation = link.generation;
            let outcome = CallOutcome::Unknown("no session".into());
            let event = Event::PoolCalled { pool, ticket, outcome };
            return self.inform_of_pool(id, controller, generation, event);
        }
        self.trace.note(self.now, format_args!("call {pool} by c{}: {call}", controller + 1));
        let call = Call { link: id, connection: link.connection, side: link.side, ticket, call };
        let delay = self.rng.network.millis(1, 120);
        self.later(delay, SimEvent::Pool(PoolEvent::Arrives(Box::new(call))));
    }

    pub fn call_arrives(&mut self, call: Call) {
        let side = &mut self.sides[call.side];
        if !side.away.is_empty() {
            return self.answer_call(5, call, CallOutcome::Unknown("the connection was closed".into()));
        }
        if !side.hung.is_empty() {
            // The call executes when XAPI resumes, even if the caller has given up.
            return self
                .later(Duration::from_millis(250), SimEvent::Pool(PoolEvent::Arrives(Box::new(call))));
        }
        if !side.refusing.is_empty() && self.rng.network.chance(60) {
            return self.answer_call(3, call, CallOutcome::Refused("OTHER_OPERATION_IN_PROGRESS".into()));
        }
        // `asterism-xapi` looks at the network again right before it destroys it.
        if let PoolCall::DestroyNetwork { network } = &call.call
            && self.broken != Some(Breakage::GuestsHidden)
            && side.fake.shows.networks.get(network).is_some_and(|network| !network.vms.is_empty())
        {
            return self.answer_call(3, call, CallOutcome::Refused("VMs have interfaces on it".into()));
        }
        let off = side.hosts.iter().filter(|(_, machine)| !self.machines[**machine].switches());
        side.fake.hanging = off.map(|(uuid, _)| *uuid).collect();
        let before = side.fake.shows.clone();
        let outcome = side.fake.call(&call.call);
        self.tally.count("calls of pools");
        if outcome == CallOutcome::Done {
            side.back_up(before);
            if let (Some(Breakage::PoolNetworkTwice), PoolCall::CreateNetwork { .. }) =
                (self.broken, &call.call)
            {
                let (reference, network) = side.fake.shows.networks.last_key_value().expect("one was made");
                let (mut reference, network) = (reference.clone(), network.clone());
                reference.0.push_str("-again");
                side.fake.shows.networks.insert(reference, network);
            }
            self.match_bridges(call.side);
            self.pool_changed(call.side);
        }
        // Calls that involve a host take longer.
        let delay = match call.call.host() {
            Some(_) => self.rng.network.millis(20, 900),
            None => self.rng.network.millis(2, 60),
        };
        self.later(delay, SimEvent::Pool(PoolEvent::Answers(Box::new(call), outcome)));
    }

    fn answer_call(&mut self, after_ms: u64, call: Call, outcome: CallOutcome) {
        let answer = PoolEvent::Answers(Box::new(call), outcome);
        self.later(Duration::from_millis(after_ms), SimEvent::Pool(answer));
    }

    pub fn call_answers(&mut self, call: &Call, outcome: CallOutcome) {
        let Some(link) = self.pool_sessions.get(&call.link) else { return };
        let outcome = if link.is_up && link.connection == call.connection {
            outcome
        } else {
            CallOutcome::Unknown("the session ended".into())
        };
        let (controller, generation, pool) = (link.controller, link.generation, link.pool);
        let event = Event::PoolCalled { pool, ticket: call.ticket, outcome };
        self.inform_of_pool(call.link, controller, generation, event);
    }
}
