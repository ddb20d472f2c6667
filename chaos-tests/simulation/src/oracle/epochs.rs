//! Checks that each term has one leader, that epochs increase, and that a leader uses only its own epoch.

use std::collections::BTreeMap;

use asterism_model::{Command, Effect, NodeId, Operation, Reply};

/// The elections and epoch claims so far.
#[derive(Default)]
pub struct Epochs {
    terms: BTreeMap<u64, usize>,
    claims: BTreeMap<u64, NodeId>,
    led: BTreeMap<u64, usize>,
}

impl Epochs {
    /// # Errors
    /// The term has a leader already.
    pub fn elected(&mut self, controller: usize, term: u64) -> Result<(), String> {
        match self.terms.insert(term, controller) {
            Some(other) if other != controller => {
                Err(format!("c{} and c{} were elected in term {term}", other + 1, controller + 1))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// # Errors
    /// An epoch was given out that is not above all others.
    pub fn committed(&mut self, command: &Command, reply: &Reply) -> Result<(), String> {
        let (Operation::ClaimEpoch { node }, Reply::Applied { effect: Effect::Epoch(epoch), .. }) =
            (&command.operation, reply)
        else {
            return Ok(());
        };
        let last = self.claims.last_key_value().map_or(0, |(last, _)| *last);
        self.claims.insert(*epoch, *node);
        if *epoch > last { Ok(()) } else { Err(format!("epoch {epoch} was claimed after {last}")) }
    }

    /// # Errors
    /// The epoch is not this controller's, or was led before.
    pub fn leads(&mut self, controller: usize, epoch: u64) -> Result<(), String> {
        if !self.is_of(epoch, controller) {
            return Err(format!("c{} leads epoch {epoch}, which it did not claim", controller + 1));
        }
        match self.led.insert(epoch, controller) {
            Some(_) => Err(format!("epoch {epoch} is led twice")),
            None => Ok(()),
        }
    }

    pub fn is_of(&self, epoch: u64, controller: usize) -> bool {
        self.claims.get(&epoch).is_some_and(|node| usize::try_from(node.0) == Ok(controller + 1))
    }
}
