//! Logs each problem of a peer once, until it changes.

use std::{collections::BTreeMap, sync::Mutex};

use asterism_model::NodeId;

#[derive(Default)]
pub struct PeerProblems {
    problems: Mutex<BTreeMap<NodeId, String>>,
}

/// What is new about a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemChange {
    Nothing,
    Problem,
    Recovered,
}

impl PeerProblems {
    /// Records the state of a peer, and returns whether it should be logged.
    pub fn note(&self, node: NodeId, problem: Option<&str>) -> ProblemChange {
        let mut problems = self.problems.lock().expect("no code panics while it holds the lock");
        match problem {
            Some(problem) if problems.get(&node).is_some_and(|known| known == problem) => {
                ProblemChange::Nothing
            }
            Some(problem) => {
                problems.insert(node, problem.to_owned());
                ProblemChange::Problem
            }
            None if problems.remove(&node).is_some() => ProblemChange::Recovered,
            None => ProblemChange::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_and_its_end_are_each_logged_once() {
        let peer_problems = PeerProblems::default();
        let node = NodeId(2);
        let changes: Vec<ProblemChange> =
            [Some("a"), Some("a"), Some("b"), None, None].map(|p| peer_problems.note(node, p)).into();
        assert_eq!(
            changes,
            [
                ProblemChange::Problem,
                ProblemChange::Nothing,
                ProblemChange::Problem,
                ProblemChange::Recovered,
                ProblemChange::Nothing
            ]
        );
    }
}
