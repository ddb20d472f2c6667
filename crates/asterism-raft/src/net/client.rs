//! openraft's network client.

use std::{sync::Arc, time::Duration};

use asterism_model::NodeId;
use futures::Stream;
use openraft::{
    OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2,
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::{RPCOption, stream_append_sequential},
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};

use super::{CallError, CallErrorKind, Class, Links, Method, SnapshotHead, merging::merged, wire::Ballot};
use crate::{
    Peer,
    machine::SnapshotData,
    timing::ANSWER,
    types::{Address, LogId, Snapshot, TokioTypes, Vote},
};

type Answers<'a> = BoxStream<'a, Result<AppendResult<TokioTypes>, RPCError<TokioTypes>>>;

/// Makes clients for openraft.
#[derive(Clone)]
pub struct Network {
    pub links: Arc<Links>,
}

/// Talks to one peer for openraft.
pub struct PeerClient {
    network: Network,
    peer: Peer,
    class: Class,
    /// Whether the last heartbeat was given up for a read.
    was_overtaken: bool,
}

impl Network {
    fn client(&self, target: u64, node: &Address, class: Class) -> PeerClient {
        let peer = Peer { node: NodeId(target), address: node.0.clone() };
        PeerClient { network: self.clone(), peer, class, was_overtaken: false }
    }
}

impl RaftNetworkFactory<TokioTypes> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &Address) -> PeerClient {
        self.client(target, node, Class::Log)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Address) -> PeerClient {
        self.client(target, node, Class::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Address) -> PeerClient {
        self.client(target, node, Class::Snapshot)
    }
}

impl PeerClient {
    async fn ask<Q: serde::Serialize, A: serde::de::DeserializeOwned>(
        &self,
        method: Method,
        body: &Q,
        option: &RPCOption,
    ) -> Result<A, RPCError<TokioTypes>> {
        let deadline = option.soft_ttl().max(ANSWER);
        let answer = self.network.links.call(&self.peer, Class::Control, method, body, deadline).await;
        answer.map_err(|error| self.rpc_error(&error, RPCTypes::Vote, deadline))
    }

    fn rpc_error(&self, error: &CallError, action: RPCTypes, timeout: Duration) -> RPCError<TokioTypes> {
        match error.kind {
            CallErrorKind::Unreachable | CallErrorKind::Lost(_) => {
                RPCError::Unreachable(Unreachable::new(error))
            }
            CallErrorKind::Broken => RPCError::Network(NetworkError::new(error)),
            CallErrorKind::Timeout => {
                let id = self.network.links.own_node().0;
                RPCError::Timeout(Timeout { action, id, target: self.peer.node.0, timeout })
            }
        }
    }
}

/// What the peer promised is remembered before openraft counts it: a directory that lacks it later has lost
/// data.
impl PeerClient {
    fn acknowledged(&self, vote: &Vote, last: Option<&LogId>) -> Result<(), RPCError<TokioTypes>> {
        let known_peers = self.network.links.known_peers();
        known_peers.acknowledged(self.peer.node, vote.leader_id().term, last.into()).map_err(unreachable)
    }
}

fn unreachable(error: std::io::Error) -> RPCError<TokioTypes> {
    RPCError::Unreachable(Unreachable::new(&error))
}

impl RaftNetworkV2<TokioTypes> for PeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TokioTypes>,
        option: RPCOption,
    ) -> Result<AppendResult<TokioTypes>, RPCError<TokioTypes>> {
        let deadline = option.soft_ttl().max(ANSWER);
        let links = &self.network.links;
        // Only a later heartbeat confirms a read, and openraft sends one at a time. Every second one is
        // awaited in any case, so that reads can't make a follower look silent.
        let may_yield = self.class == Class::Control && !std::mem::take(&mut self.was_overtaken);
        let (sent, mut last_read) = (links.local_node.timeouts.now(), links.last_read.subscribe());
        let answer = tokio::select! {
            answer = links.call(&self.peer, self.class, Method::Append, &rpc, deadline) => answer,
            true = async { last_read.wait_for(|began| *began > sent).await.is_ok() }, if may_yield => {
                self.was_overtaken = true;
                Err(CallError { kind: CallErrorKind::Timeout, problem: "a read needs a newer one".into() })
            }
        };
        let answer = answer.map_err(|error| self.rpc_error(&error, RPCTypes::AppendEntries, deadline))?;
        self.network.links.local_node.appended(self.peer.node, &rpc, answer).map_err(unreachable)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        messages: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Answers<'s>, RPCError<TokioTypes>>>
    where
        S: Stream<Item = AppendEntriesRequest<TokioTypes>> + OptionalSend + Unpin + 'static,
    {
        let (local_node, node) = (self.network.links.local_node.clone(), self.peer.node);
        stream_append_sequential(self, merged(messages, move || local_node.timeouts.round_trip(node)), option)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TokioTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<TokioTypes>, RPCError<TokioTypes>> {
        let answer: VoteResponse<TokioTypes> = self.ask(Method::Vote, &Ballot::from(&rpc), &option).await?;
        if answer.vote_granted {
            self.acknowledged(&rpc.vote, None)?;
        }
        Ok(answer)
    }

    /// Without this, openraft takes every peer's consent for granted.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TokioTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<TokioTypes>, RPCError<TokioTypes>> {
        self.ask(Method::PreVote, &rpc, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TokioTypes>, StreamingError<TokioTypes>> {
        let deadline = option.soft_ttl();
        let Snapshot { meta, snapshot: data } = snapshot;
        let head = SnapshotHead { vote, meta, length: data.len() as u64 };
        let answer = self.network.links.send_snapshot(&self.peer, &head, &data, deadline);
        tokio::select! {
            answer = answer => {
                let answer: SnapshotResponse<TokioTypes> =
                    answer.map_err(|error| self.rpc_error(&error, RPCTypes::InstallSnapshot, deadline))?;
                if answer.vote == vote {
                    self.acknowledged(&vote, head.meta.last_log_id.as_ref())?;
                }
                Ok(answer)
            }
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TokioTypes>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TokioTypes>, RPCError<TokioTypes>> {
        self.ask(Method::TransferLeader, &rpc, &option).await
    }
}
