//! The history of client operations and its linearizability check.
//!
//! The state is a function of the log, so an operation's place is its index in the log: a history is
//! linearizable when that order agrees with real time, every acknowledged write is in the log, every refused
//! one is not, and a read shows the state of its index.

mod names;
mod register;

use std::collections::BTreeMap;

pub use names::Names;
pub use register::Register;

/// Nanoseconds since the beginning of a run, virtual ones in a simulation.
pub type Moment = u64;

/// One operation that was answered.
#[derive(Debug, Clone)]
pub struct Done {
    pub begun: Moment,
    pub ended: Moment,
    pub index: u64,
    pub is_write: bool,
}

/// Results of client operations, and the states and leaders that controllers reported.
#[derive(Debug, Default)]
pub struct History {
    pub done: Vec<Done>,
    /// The pools that clients added.
    pub pools: Names,
    /// The state digest at each index, and the first node that reported it.
    pub states: BTreeMap<u64, (String, u64)>,
    /// The leader of each term.
    pub leaders: BTreeMap<u64, u64>,
}

impl History {
    /// Records a controller's state digest at an index.
    ///
    /// # Errors
    /// Another controller reported a different digest.
    pub fn state(&mut self, node: u64, index: u64, digest: String) -> Result<(), String> {
        let (known, first) = self.states.entry(index).or_insert_with(|| (digest.clone(), node));
        if *known == digest {
            return Ok(());
        }
        Err(format!("at index {index}, {first} has state {known} and {node} has {digest}"))
    }

    /// Records that a controller leads a term.
    ///
    /// # Errors
    /// The term has another leader.
    pub fn leads(&mut self, node: u64, term: u64) -> Result<(), String> {
        let leader = *self.leaders.entry(term).or_insert(node);
        if leader == node { Ok(()) } else { Err(format!("{leader} and {node} both lead term {term}")) }
    }

    /// Checks that the order of the log agrees with real time.
    ///
    /// # Errors
    /// The log has another order.
    pub fn order(&self) -> Result<(), String> {
        let mut by_end: Vec<&Done> = self.done.iter().collect();
        by_end.sort_by_key(|done| (done.ended, done.index));
        let mut by_begin: Vec<&Done> = self.done.iter().collect();
        by_begin.sort_by_key(|done| (done.begun, done.index));
        let mut ended = by_end.into_iter().peekable();
        let mut latest: Option<&Done> = None;
        for later in by_begin {
            while let Some(earlier) = ended.next_if(|earlier| earlier.ended < later.begun) {
                if latest.is_none_or(|latest| earlier.index > latest.index) {
                    latest = Some(earlier);
                }
            }
            let Some(latest) = latest else { continue };
            let is_behind = later.index < latest.index || (later.is_write && later.index == latest.index);
            if is_behind {
                return Err(format!(
                    "{later:?} was sent after {latest:?} was answered, but precedes it in the log"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn done(begun: u64, ended: u64, index: u64, is_write: bool) -> Done {
        Done { begun, ended, index, is_write }
    }

    fn order(done: Vec<Done>) -> Result<(), String> {
        History { done, ..History::default() }.order()
    }

    #[test]
    fn concurrent_operations_may_take_effect_in_either_order() {
        assert_eq!(order(vec![done(0, 10, 7, true), done(5, 20, 6, true)]), Ok(()));
    }

    #[test]
    fn a_read_includes_all_operations_completed_before_it() {
        assert_eq!(order(vec![done(0, 10, 7, true), done(11, 20, 7, false)]), Ok(()));
        assert!(order(vec![done(0, 10, 7, true), done(11, 20, 6, false)]).is_err());
        assert!(order(vec![done(0, 10, 9, false), done(11, 20, 8, false)]).is_err());
    }

    #[test]
    fn two_writes_have_different_indexes() {
        assert!(order(vec![done(0, 10, 7, true), done(11, 20, 7, true)]).is_err());
    }

    #[test]
    fn all_controllers_have_the_same_state_at_an_index() {
        let mut history = History::default();
        assert_eq!(history.state(1, 5, "a".into()), Ok(()));
        assert_eq!(history.state(2, 5, "a".into()), Ok(()));
        assert!(history.state(3, 5, "b".into()).is_err());
    }
}
