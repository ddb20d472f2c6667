//! Checks that acknowledged writes persist and refused ones have no effect. Unanswered writes may do either.

use std::collections::BTreeMap;

use asterism_model::{Operation, Reply, RequestId};

use crate::sim::{
    consensus::Consensus,
    operator::{Expectation, Operator},
};

/// The requests that operators have issued.
#[derive(Default)]
pub struct Acknowledged {
    issued: BTreeMap<(u64, u64), Operation>,
}

impl Acknowledged {
    pub fn issued(&mut self, id: RequestId, operation: &Operation) {
        self.issued.insert((id.session.0, id.sequence), operation.clone());
    }

    /// # Errors
    /// The log has no entry for the answer.
    pub fn answered(&self, id: RequestId, reply: &Reply, log: &Consensus) -> Result<(), String> {
        let mut entries = log.entries.iter().rev().filter(|entry| entry.command.request == Some(id));
        if entries.any(|entry| entry.reply == *reply) {
            return Ok(());
        }
        Err(format!(
            "{}#{} was answered {reply:?}, but no log entry has that result",
            id.session, id.sequence
        ))
    }

    /// Runs the checks after convergence.
    ///
    /// # Errors
    /// The log has an unrequested operation, or the state contradicts an answer.
    pub fn at_the_end(&self, log: &Consensus, operators: &[Operator]) -> Result<(), String> {
        for entry in &log.entries {
            let Some(id) = entry.command.request else { continue };
            if self.issued.get(&(id.session.0, id.sequence)) != Some(&entry.command.operation) {
                return Err(format!("no operator requested {:?}", entry.command));
            }
        }
        let state = log.state();
        for operator in operators {
            for (name, expectation) in &operator.networks {
                let is_there = state.networks().values().any(|network| network.name == *name);
                match (expectation, is_there) {
                    (Expectation::There, false) => {
                        return Err(format!("network {name} was acknowledged but does not exist"));
                    }
                    (Expectation::Gone, true) => {
                        return Err(format!("network {name} was deleted or refused but exists"));
                    }
                    (Expectation::There, true) | (Expectation::Gone, false) | (Expectation::Either, _) => {}
                }
            }
        }
        Ok(())
    }
}
