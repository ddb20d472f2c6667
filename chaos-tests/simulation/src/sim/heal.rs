//! The second phase: all faults are repaired, and the cluster must converge in time and stay converged.

use std::time::Duration;

use super::{
    Time,
    ethernet::Vm,
    inject::EXAMINED_EACH,
    session::Order,
    world::{SimEvent, World},
};
use crate::oracle::{convergence::Extent, foreign, rows, sickness};

/// Time limit for convergence. The reconciler's back-off of up to 30 s and its timeout of 15 s can add up.
const HEALS_WITHIN: Duration = Duration::from_secs(120);
/// How long the converged cluster must stay idle.
const RESTS_FOR: Duration = Duration::from_secs(3);

/// Progress of the recovery.
pub struct Healing {
    pub since: Time,
    /// The current idle period.
    rests: Option<Rest>,
    pub done_at: Option<Time>,
    /// When all rows were last found to be right.
    sound: Option<Extent>,
}

/// A period in which the cluster appears converged.
#[derive(Clone, Copy)]
struct Rest {
    since: Time,
    /// Number of writes at the start.
    writes: usize,
    /// Number of log entries at the start.
    entries: usize,
}

impl World {
    pub fn heal(&mut self) {
        self.trace.note(self.now, format_args!("all faults are repaired"));
        self.healing = Some(Healing { since: self.now, rests: None, done_at: None, sound: None });
        self.repair_all();
        self.later(EXAMINED_EACH, SimEvent::Examines);
    }

    pub fn examine(&mut self) {
        self.unplug_unwanted();
        self.delete_unserved_guests();
        let differs = if self.segments.values().flat_map(|segment| segment.vms.values()).any(Vm::is_moving) {
            Err("a VM is still migrating".to_owned())
        } else {
            self.what_differs(self.healing.as_ref().and_then(|healing| healing.sound))
        };
        if let Some(&lasting) = self.on.first() {
            self.watch_sickness(lasting, differs.is_ok());
            return self.later(EXAMINED_EACH, SimEvent::Examines);
        }
        let extent = self.extent();
        let writes = self.machines.iter().map(|machine| machine.db.writes).sum();
        let (now, entries) = (self.now, self.consensus.entries.len());
        let Some(healing) = &mut self.healing else { return };
        healing.sound = differs.is_ok().then_some(extent);
        match (differs, healing.rests) {
            (Ok(()), Some(rest)) if rest.entries == entries && rest.writes != writes => {
                let why = "rows were written after convergence".to_owned();
                return self.judge("convergence", Err(why));
            }
            (Ok(()), Some(rest)) if rest.entries == entries => {
                if now.since(rest.since) >= RESTS_FOR && !self.oracles.unicast.is_pending(now) {
                    let verdict = self.oracles.acknowledged.at_the_end(&self.consensus, &self.operators);
                    self.judge("acknowledged", verdict);
                    return self.end();
                }
            }
            // A delayed decision restarts the idle period.
            (Ok(()), Some(_) | None) => {
                healing.rests = Some(Rest { since: now, writes, entries });
                healing.done_at = Some(now);
            }
            (Err(why), _) => {
                healing.rests = None;
                if now.since(healing.since) > HEALS_WITHIN {
                    let why = format!("{} s after everything was repaired: {why}", HEALS_WITHIN.as_secs());
                    return self.judge("convergence", Err(why));
                }
            }
        }
        self.later(EXAMINED_EACH, SimEvent::Examines);
    }

    /// Judges the last fault whenever the cluster rests, and repairs it a minute after the cluster has got
    /// over the others.
    fn watch_sickness(&mut self, fault: usize, has_converged: bool) {
        let Some(healing) = &mut self.healing else { return };
        if has_converged || self.now.since(healing.since) > HEALS_WITHIN {
            healing.done_at.get_or_insert(self.now);
        }
        let is_due = healing.done_at.take_if(|at| self.now.since(*at) >= sickness::FOUND_WITHIN).is_some();
        if is_due {
            healing.since = self.now;
        }
        if is_due || has_converged {
            let verdict = self.sickness_is_handled(is_due);
            self.judge("sickness", verdict);
        }
        if is_due {
            self.end_fault(fault);
        }
    }

    /// A claim or a transaction has changed a machine's rows.
    pub fn judge_write(&mut self, order: &Order, before: &asterism_model::ObservedHost, has_rows: bool) {
        let machine = order.machine;
        let it = &self.machines[machine];
        let label = it.label.to_string();
        let fence = &it.db.rows.fence;
        let verdict =
            self.oracles.fences.wrote(machine, &label, order.controller, fence, &self.oracles.epochs);
        let is_untouched = foreign::untouched(&label, before, &it.db.rows, &it.plugged);
        self.judge("fences", verdict);
        self.judge("foreign", is_untouched);
        if !has_rows {
            return;
        }
        let endpoint = self.machines[machine].endpoint();
        let other = match &endpoint {
            asterism_model::OvsdbEndpoint::Tcp(address) => asterism_model::OvsdbEndpoint::Ssl(*address),
            other @ (asterism_model::OvsdbEndpoint::Ssl(_) | asterism_model::OvsdbEndpoint::Unix(_)) => {
                other.clone()
            }
        };
        let after = &self.machines[machine].db.rows;
        let verdict = rows::explain(&[endpoint, other], before, after, &self.consensus.states);
        self.judge("rows", verdict);
        let verdict = self.no_cycle_through(machine);
        self.judge("loops", verdict);
    }

    /// Checks restored machines again once they match their targets and their loops are broken.
    pub fn clear_restored(&mut self) {
        let state = self.consensus.state().clone();
        for host in state.hosts().values() {
            let machine = self.machine_at(&host.ovsdb);
            let Some(machine) = machine.filter(|machine| self.machines[*machine].is_restored) else {
                continue;
            };
            let target = asterism_planner::target(&state, host.id);
            let found = asterism_planner::diff(&target, &self.machines[machine].db.rows);
            self.machines[machine].is_restored =
                !found.diff.is_empty() || self.cycles_through(machine).next().is_some();
        }
    }
}
