//! A change of the members waits for ever if no majority of the new voters answers. This module checks that
//! beforehand.

use std::collections::BTreeSet;

use asterism_model::NodeId;
use futures::future::join_all;

use crate::{Participant, Transport};

/// The voters, and which of them answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterSet {
    pub voters: BTreeSet<NodeId>,
    pub answering: BTreeSet<NodeId>,
}

impl VoterSet {
    /// Asks the voters now, since an earlier answer may predate a node's failure.
    pub async fn ask(participant: &Participant<impl Transport>) -> Self {
        let deadline = participant.timeouts().failover();
        let mut members = participant.status().members;
        members.retain(|member| member.voter);
        let voters = members.iter().map(|member| member.peer.node).collect();
        let asked = members.into_iter().map(|member| async move {
            let peer = member.peer;
            let answers = peer.node == participant.node() || participant.takes_part(&peer, deadline).await;
            answers.then_some(peer.node)
        });
        Self { voters, answering: join_all(asked).await.into_iter().flatten().collect() }
    }

    /// The voters after adding one that answers and removing others.
    ///
    /// # Errors
    /// No majority would answer; the message has the numbers.
    pub fn after(&self, joining: Option<NodeId>, leaving: &BTreeSet<NodeId>) -> Result<Self, String> {
        let change = |nodes: &BTreeSet<NodeId>| -> BTreeSet<NodeId> {
            nodes.iter().copied().chain(joining).filter(|node| !leaving.contains(node)).collect()
        };
        let after = Self { voters: change(&self.voters), answering: change(&self.answering) };
        let (all, answer) = (after.voters.len(), after.answering.len());
        let needed = all / 2 + 1;
        if all > 0 && answer >= needed {
            return Ok(after);
        }
        Err(format!(
            "the quorum would be lost: {all} voters would be left, {answer} of them answer now, and {needed} are needed"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    fn voter_set(voters: u64, silent: &[u64]) -> VoterSet {
        let voters = nodes(1..=voters);
        let answering = voters.iter().copied().filter(|node| !silent.contains(&node.0)).collect();
        VoterSet { voters, answering }
    }

    #[test]
    fn a_change_goes_through_only_if_a_majority_of_what_is_left_answers() {
        let none = BTreeSet::new();
        for (voters, silent, joining, leaving, is_safe) in [
            (3, vec![], None, nodes([3]), true),
            (3, vec![3], None, nodes([3]), true),
            (3, vec![3], None, nodes([2]), false),
            (2, vec![2], None, nodes([2]), true),
            (1, vec![], None, nodes([1]), false),
            (5, vec![4, 5], None, nodes([3]), false),
            (3, vec![3], Some(NodeId(4)), none.clone(), true),
            (3, vec![3], Some(NodeId(4)), nodes([3]), true),
            (4, vec![3, 4], Some(NodeId(5)), none, true),
            (3, vec![2, 3], Some(NodeId(4)), nodes([1]), false),
        ] {
            let after = voter_set(voters, &silent).after(joining, &leaving);
            assert_eq!(
                after.is_ok(),
                is_safe,
                "{voters} voters, silent {silent:?}, {leaving:?} leave: {after:?}"
            );
        }
    }

    #[test]
    fn a_refusal_has_the_numbers() {
        let refused = voter_set(3, &[3]).after(None, &nodes([2])).unwrap_err();
        let expected =
            "the quorum would be lost: 2 voters would be left, 1 of them answer now, and 2 are needed";
        assert_eq!(refused, expected);
    }
}
