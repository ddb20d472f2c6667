//! A change of the members waits for ever if no majority of the new voters answers. This module checks that
//! beforehand.

use std::collections::BTreeSet;

use asterism_model::{NodeId, problem::hung_disks};
use futures::future::join_all;

use crate::{MemberStatus, Participant, Transport, net::Description};

/// The voters, and which of them answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterSet {
    pub voters: BTreeSet<NodeId>,
    /// Only those that count for a majority.
    pub answering: BTreeSet<NodeId>,
    /// Those whose disks hang.
    hung: BTreeSet<NodeId>,
}

impl VoterSet {
    /// Asks the voters now, since an earlier answer may predate a node's failure.
    pub async fn ask(participant: &Participant<impl Transport>) -> Self {
        let deadline = participant.timeouts().failover();
        let mut members = participant.status().members;
        members.retain(|member| member.voter);
        let voters = members.iter().map(|member| member.peer.node).collect();
        let asked = members.into_iter().map(|MemberStatus { peer, disk_hangs, .. }| async move {
            let description = match peer.node == participant.node() {
                true => Description { disk_hangs, ..Description::default() },
                false => participant.transport.describe(&peer, deadline).await.ok()?,
            };
            Some((peer.node, description))
        });
        let answers = join_all(asked).await;
        let those = |fits: fn(&Description) -> bool| {
            answers
                .iter()
                .flatten()
                .filter(|(_, description)| fits(description))
                .map(|(node, _)| *node)
                .collect()
        };
        Self { voters, answering: those(Description::takes_part), hung: those(|it| it.disk_hangs) }
    }

    /// Checks that `node` and the `drained` ones can be off together. A node that does not work anyway may
    /// always be drained.
    ///
    /// # Errors
    /// No majority would work; the message has the numbers.
    pub fn check_drain(&self, node: NodeId, drained: &BTreeSet<NodeId>) -> Result<(), String> {
        let left = self.answering.iter().filter(|other| **other != node && !drained.contains(other)).count();
        let (all, needed) = (self.voters.len(), self.voters.len() / 2 + 1);
        if left >= needed || !self.answering.contains(&node) {
            return Ok(());
        }
        Err(format!(
            "the quorum would be lost once controller {node} is off: {left} of {all} voters would work, and \
            {needed} are needed{}",
            self.cause()
        ))
    }

    /// The voters after adding one that answers and removing others.
    ///
    /// # Errors
    /// No majority would answer; the message has the numbers.
    pub fn after(&self, joining: Option<NodeId>, leaving: &BTreeSet<NodeId>) -> Result<Self, String> {
        let change = |nodes: &BTreeSet<NodeId>| -> BTreeSet<NodeId> {
            nodes.iter().copied().chain(joining).filter(|node| !leaving.contains(node)).collect()
        };
        let after = Self {
            voters: change(&self.voters),
            answering: change(&self.answering),
            hung: &self.hung - leaving,
        };
        let (all, answer) = (after.voters.len(), after.answering.len());
        let needed = all / 2 + 1;
        if all > 0 && answer >= needed {
            return Ok(after);
        }
        Err(format!(
            "the quorum would be lost: {all} voters would be left, {answer} of them answer now, and {needed} \
            are needed{}",
            after.cause()
        ))
    }

    fn cause(&self) -> String {
        hung_disks(self.hung.iter().map(|node| node.0)).map(|text| format!("; {text}")).unwrap_or_default()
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
        VoterSet { voters, answering, hung: BTreeSet::new() }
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
    fn a_drain_must_leave_a_working_majority() {
        for (voters, silent, drained, node, is_safe) in [
            (3, vec![], vec![], 1, true),
            (3, vec![3], vec![], 1, false),
            (3, vec![3], vec![], 3, true),
            (5, vec![5], vec![], 1, true),
            (5, vec![5], vec![2], 1, false),
            (5, vec![5], vec![5], 1, true),
            (5, vec![4, 5], vec![2], 5, true),
        ] {
            let checked = voter_set(voters, &silent).check_drain(NodeId(node), &nodes(drained.clone()));
            assert_eq!(checked.is_ok(), is_safe, "{voters} voters, silent {silent:?}, drained {drained:?}");
        }
    }

    #[test]
    fn a_refusal_names_the_hung_disk() {
        let set = VoterSet { hung: nodes([3]), ..voter_set(3, &[3]) };
        let refusals = [set.check_drain(NodeId(2), &nodes([])), set.after(None, &nodes([2])).map(drop)];
        assert!(refusals.into_iter().all(|it| it.unwrap_err().ends_with("; the disk of controller 3 hangs")));
        assert!(set.after(Some(NodeId(4)), &nodes([3])).is_ok());
    }

    #[test]
    fn a_refusal_has_the_numbers() {
        let refused = voter_set(3, &[3]).after(None, &nodes([2])).unwrap_err();
        let expected =
            "the quorum would be lost: 2 voters would be left, 1 of them answer now, and 2 are needed";
        assert_eq!(refused, expected);
    }
}
