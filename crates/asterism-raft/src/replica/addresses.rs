//! Members that are silent or whose address changed: looking for them, and correcting the list of members.
//!
//! openraft warns against changing a node's address, since another node at the new address could be mistaken
//! for it. Here a peer is identified by its certificate and its messages, and an address is listed only after
//! the peer has answered there.

use std::{sync::Arc, time::Duration};

use asterism_model::NodeId;
use futures::future::join_all;
use tokio::time::{MissedTickBehavior, interval};

use super::{Peer, Replica, Role, metrics, role};
use crate::{net::Links, participant::Participant, types::TokioTypes};

/// How often silent peers are looked for.
const PACE: Duration = Duration::from_secs(1);
/// How long one may take to answer at one address, connection and TLS included, at any distance.
const ANSWER: Duration = Duration::from_millis(1500);

/// Looks for peers as long as the replica runs.
pub async fn search(participant: Arc<Participant<Links>>) {
    let mut looks = interval(PACE);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        looks.tick().await;
        let (metrics, links) = (metrics(&participant.raft), &participant.transport);
        participant.ask_silent(ANSWER).await;
        let peers_to_search = peers_to_search(&metrics, links).into_iter();
        let seeking = peers_to_search.map(|(node, candidates)| links.seek(node, candidates, ANSWER));
        join_all(seeking).await;
    }
}

/// The peers to search for, and their possible addresses.
fn peers_to_search(metrics: &openraft::RaftMetrics<TokioTypes>, links: &Links) -> Vec<(NodeId, Vec<String>)> {
    let (own, addresses) = (links.own_node(), links.addresses());
    let members =
        metrics.membership_config.nodes().map(|(node, address)| (NodeId(*node), address.0.as_str()));
    let (itself, others): (Vec<_>, Vec<_>) = members.partition(|(node, _)| *node == own);
    let leads = role(metrics) == Role::Leader;
    let is_lost = |(node, listed): &(NodeId, &str)| {
        addresses.is_silent(*node) || (leads && addresses.may_have_moved(*node, listed))
    };
    let silent = others.into_iter().filter(is_lost);
    let silent = silent.map(|(node, listed)| (node, addresses.candidates(node, listed)));
    if leads {
        // Peers and operators reach the leader at its listed address, which is kept while it works.
        let moved = itself
            .into_iter()
            .filter(|(node, listed)| *listed != addresses.own() && addresses.current(*node, "").is_empty());
        let moved = moved.map(|(node, listed)| (node, vec![listed.to_owned(), addresses.own().to_owned()]));
        // Without another address, openraft's own attempts will do.
        return silent.filter(|(_, candidates)| candidates.len() > 1).chain(moved).collect();
    }
    let is_led = metrics.current_leader.is_some_and(|leader| !addresses.is_silent(NodeId(leader)));
    // A peer that is asked learns this node's address, and a leader that had lost contact finds it again.
    if is_led { Vec::new() } else { silent.collect() }
}

impl Replica {
    /// Members that answer at an address other than the listed one, with their new addresses.
    pub fn moved(&self) -> Vec<Peer> {
        let metrics = metrics(&self.inner.raft);
        let listed = metrics.membership_config.nodes();
        let moved = listed.filter_map(|(node, address)| {
            let listed = Peer { node: NodeId(*node), address: address.0.clone() };
            let current = self.inner.links.address(&listed).into_owned();
            (current != listed.address).then_some(Peer { address: current, ..listed })
        });
        moved.collect()
    }

    /// This node's address in the member list, if it is a member.
    pub fn listed_address(&self) -> Option<String> {
        let membership = metrics(&self.inner.raft).membership_config;
        membership.get_node(&self.inner.config.node.0).map(|address| address.0.clone())
    }
}
