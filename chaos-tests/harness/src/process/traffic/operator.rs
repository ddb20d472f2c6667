//! An operator who adds pools and removes them, changes a setting, and reads both. No host notices.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::atomic::{AtomicU32, Ordering},
};

use asterism_api::v1::{self, Consistency};
use asterism_model::{ClusterSettings, Effect, Operation, SettingsChange};

use super::caller::{Caller, Written, valid};
use crate::{
    history::{Done, Moment},
    sim::Rng,
};

/// Pools that one operator has at a time: a cluster holds 256.
const OWN_MAX: usize = 20;
/// These budgets exceed what the hosts can use, so no BFD interval changes.
static NEXT_BUDGET: AtomicU32 = AtomicU32::new(ClusterSettings::BFD_BUDGET.1 / 2);

pub(super) struct Operator {
    caller: Caller,
    number: u8,
    rng: Rng,
    /// Controllers to read instead of the leader. Empty except in the self-test.
    stale: Vec<u8>,
    /// Pools whose creation was acknowledged.
    own: VecDeque<String>,
    named: u32,
}

impl Operator {
    pub fn new(caller: Caller, number: u8, rng: Rng, stale: Vec<u8>) -> Self {
        Self { caller, number, rng, stale, own: VecDeque::new(), named: 0 }
    }

    pub async fn work(mut self) {
        while !self.caller.is_ending() {
            match self.rng.below(12) {
                0..3 if self.own.len() < OWN_MAX => self.add().await,
                0..4 => self.remove().await,
                4..7 => {
                    self.change().await;
                    // A stale read is most likely right after a write.
                    if !self.stale.is_empty() {
                        self.read_budget().await;
                    }
                }
                7..9 => self.read_budget().await,
                _ => self.read_pools().await,
            }
            let pause = self.rng.millis(30, 300);
            self.caller.pause(pause).await;
        }
    }

    async fn add(&mut self) {
        self.named += 1;
        let name = format!("pool-{}-{}", self.number, self.named);
        let operation = Operation::AddPool { name: valid(&name) };
        let (written, begun) = self.caller.write(format!("add {name}"), operation, &mut self.rng).await;
        match written {
            Written::Done { index, effect } => {
                // The name is unique, so a conflict means that a retry was not recognized.
                let is_new = matches!(effect, Effect::Pool(_));
                let verdict = if is_new { Ok(()) } else { Err(format!("{name} was answered {effect:?}")) };
                self.done(begun, index);
                self.caller.record.judge("exactly once", verdict);
                self.caller.record.seen().history.pools.acknowledged(name.clone());
                self.own.push_back(name);
            }
            Written::Not => self.caller.record.seen().history.pools.refused(name),
            Written::Unknown => {}
        }
    }

    async fn remove(&mut self) {
        let Some(name) = self.own.pop_front() else { return };
        self.caller.record.seen().history.pools.doubted(&name);
        let operation = Operation::RemovePool { pool: valid(&name), force: false };
        let (written, begun) = self.caller.write(format!("remove {name}"), operation, &mut self.rng).await;
        match written {
            Written::Done { index, .. } => {
                self.done(begun, index);
                self.caller.record.seen().history.pools.refused(name);
            }
            Written::Not => {
                self.caller.record.seen().history.pools.acknowledged(name.clone());
                self.own.push_back(name);
            }
            Written::Unknown => {}
        }
    }

    async fn change(&mut self) {
        let budget = NEXT_BUDGET.fetch_add(1, Ordering::SeqCst);
        let change = SettingsChange { bfd_budget: Some(budget), ..Default::default() };
        let operation = Operation::ChangeSettings(change);
        let (written, begun) = self.caller.write(format!("set {budget}"), operation, &mut self.rng).await;
        let ended = match written {
            Written::Done { index, .. } => Some(self.done(begun, index)),
            Written::Not => return,
            Written::Unknown => None,
        };
        self.caller.record.seen().budget.wrote(budget.into(), begun, ended);
    }

    async fn read_budget(&mut self) {
        let request = |consistency: Consistency| v1::GetSettingsRequest { consistency: consistency.into() };
        let read = match self.rng.pick(&self.stale) {
            Some(node) => self.caller.read_of(node, request(Consistency::Stale)).await,
            None => self.caller.read("read the setting", request(Consistency::Linearizable)).await,
        };
        let Some((answer, begun, ended)) = read else { return };
        let budget = answer.settings.unwrap_or_default().bfd_budget;
        self.caller.record.seen().budget.read(budget.into(), begun, ended);
        self.has_read(answer.mark, begun, ended);
    }

    async fn read_pools(&mut self) {
        let before = self.caller.record.seen().history.pools.clone();
        let request = v1::ListPoolsRequest { consistency: Consistency::Linearizable.into(), pool: None };
        let Some((answer, begun, ended)) = self.caller.read("list pools", request).await else { return };
        let there: BTreeSet<String> = answer.pools.into_iter().map(|pool| pool.name).collect();
        let verdict = before.until(&self.caller.record.seen().history.pools).settle(&there);
        self.caller.record.judge("linearizable", verdict);
        self.has_read(answer.mark, begun, ended);
    }

    fn done(&self, begun: Moment, index: u64) -> Moment {
        let ended = self.caller.record.now();
        self.caller.record.seen().history.done.push(Done { begun, ended, index, is_write: true });
        ended
    }

    fn has_read(&self, mark: Option<v1::ReadMark>, begun: Moment, ended: Moment) {
        let index = mark.map_or(0, |mark| mark.index);
        self.caller.record.seen().history.done.push(Done { begun, ended, index, is_write: false });
    }
}
