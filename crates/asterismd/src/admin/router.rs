//! Forwards each request to the controller that the access table names, or answers it locally.
//!
//! A forwarded request is never forwarded again.

use std::{collections::BTreeMap, error::Error as _, time::Duration};

use asterism_api::{
    ApiError, FORWARDED, FieldError, MEMBERS,
    client::{Channel, ServerStreaming, Unary},
    v1,
};
use asterism_model::{Caller, NodeId, Refusal};
use asterism_raft::{Leadership, Peer, Replica};
use tonic::{Code, ConnectError, Request, Response, Status, metadata::MetadataValue};

use super::{Answer, Streamed};
use crate::{
    access::{caller, table::AnsweredBy},
    base::peers::PeerClients,
};

/// How long a replaced leader may take to answer earlier requests, in case it is alive.
const GRACE_PERIOD: Duration = Duration::from_millis(50);

/// The fields of a request that [`AnsweredBy`] refers to. Most requests have neither.
#[derive(Debug, Clone, Copy, Default)]
pub struct Selector {
    pub is_stale: bool,
    pub node: u64,
}

impl Selector {
    pub fn of_consistency(consistency: i32) -> Result<Self, ApiError> {
        match v1::Consistency::try_from(consistency) {
            Ok(known) => Ok(Self { is_stale: known == v1::Consistency::Stale, ..Self::default() }),
            Err(_) => {
                let problem =
                    format_args!("{consistency} is unknown: expected LINEARIZABLE (1) or STALE (2)");
                Err(FieldError::new("consistency", problem).into())
            }
        }
    }
}

/// The controller that a request is forwarded to.
enum Destination {
    /// The wait for its answer ends when it is replaced.
    Leader(Peer),
    Replica(Peer),
}

/// Routes every call of the admin service.
pub struct Router {
    node: NodeId,
    replica: Replica,
    peers: PeerClients,
}

impl Router {
    pub fn new(node: NodeId, replica: Replica, peers: PeerClients) -> Self {
        Self { node, replica, peers }
    }

    /// Forwards the request, or answers it with `local`.
    pub async fn unary<R, F>(
        &self,
        request: Request<R>,
        selector: Selector,
        local: impl FnOnce(Request<R>) -> F,
    ) -> Answer<R::Answer>
    where
        R: Unary,
        F: Future<Output = Result<R::Answer, ApiError>>,
    {
        match self.destination(&request, selector)? {
            Some(to) => self.forward(to, |client| R::send(client, forwarded(request))).await,
            None => Ok(self.respond(local(request).await?)),
        }
    }

    /// Like [`Self::unary`], for a stream of answers. Only its start is monitored. If the other controller
    /// hangs later, the connection's keep-alive ends the stream.
    pub async fn stream<R, F>(
        &self,
        request: Request<R>,
        selector: Selector,
        local: impl FnOnce(R) -> F,
    ) -> Answer<Streamed<R::Item>>
    where
        R: ServerStreaming<Item: Send + 'static>,
        F: Future<Output = Result<Streamed<R::Item>, ApiError>>,
    {
        let Some(to) = self.destination(&request, selector)? else {
            return Ok(self.respond(local(request.into_inner()).await?));
        };
        let stream = self.forward(to, |client| R::send(client, forwarded(request))).await?;
        Ok(stream.map(|items| Box::pin(items) as Streamed<R::Item>))
    }

    /// Only the leader names the members, since a removed controller would name outdated ones for ever.
    fn respond<T>(&self, answer: T) -> Response<T> {
        let mut response = Response::new(answer);
        if self.replica.watch_leadership().borrow().is_leader {
            let state = self.replica.read_stale().state;
            let invited = state.membership().invited().iter().map(|(node, it)| (*node, it.address.clone()));
            let mut all = BTreeMap::from_iter(invited);
            all.extend(self.replica.status().members.into_iter().map(|it| (it.peer.node, it.peer.address)));
            if let Ok(addresses) = Vec::from_iter(all.into_values()).join(",").parse() {
                response.metadata_mut().insert(MEMBERS, addresses);
            }
        }
        response
    }

    /// `None` if this controller answers.
    fn destination<T>(
        &self,
        request: &Request<T>,
        selector: Selector,
    ) -> Result<Option<Destination>, ApiError> {
        let Some(answered_by) = request.extensions().get::<AnsweredBy>() else {
            return Err(ApiError::Internal("the access table does not list this call".into()));
        };
        if let Some(Peer { node, address }) = self.replica.removed_by() {
            return Err(ApiError::Removed { member: node, address });
        }
        Ok(match answered_by {
            AnsweredBy::Receiver => None,
            AnsweredBy::LeaderUnlessStale if selector.is_stale => None,
            AnsweredBy::Leader | AnsweredBy::LeaderUnlessStale => {
                self.leader(request)?.map(Destination::Leader)
            }
            AnsweredBy::OutgoingLeader => self.leader(request)?.map(Destination::Replica),
            AnsweredBy::NamedNode => self.member(request, NodeId(selector.node))?.map(Destination::Replica),
        })
    }

    /// `None` if this controller leads.
    fn leader<T>(&self, request: &Request<T>) -> Result<Option<Peer>, ApiError> {
        let leadership = self.replica.watch_leadership().borrow().clone();
        if leadership.is_leader {
            return Ok(None);
        }
        if leadership.leader.is_none() && self.replica.status().members.is_empty() {
            return Err(Refusal::NotInitialised.into());
        }
        match leadership.leader {
            Some(leader) if !is_forwarded(request) => Ok(Some(leader)),
            leader => Err(ApiError::NotLeader { leader: leader.map(|peer| (peer.node, peer.address)) }),
        }
    }

    /// `None` if `node` is 0 or this controller.
    fn member<T>(&self, request: &Request<T>, node: NodeId) -> Result<Option<Peer>, ApiError> {
        if node == NodeId(0) || node == self.node {
            return Ok(None);
        }
        let members = self.replica.status().members;
        match members.into_iter().find(|member| member.peer.node == node) {
            Some(member) if !is_forwarded(request) => Ok(Some(member.peer)),
            Some(_) | None => {
                let problem = format_args!("{} is not a controller of this cluster", node.0);
                Err(FieldError::new("node", problem).into())
            }
        }
    }

    async fn forward<T, F>(
        &self,
        to: Destination,
        send: impl FnOnce(v1::AdminClient<Channel>) -> F,
    ) -> Answer<T>
    where
        F: Future<Output = Answer<T>>,
    {
        let (answer, unreachable) = match to {
            Destination::Leader(leader) => {
                let answer = self.unless_replaced(&leader, send(self.peers.admin(&leader)?)).await;
                (answer, ApiError::NotLeader { leader: None })
            }
            Destination::Replica(peer) => {
                (send(self.peers.admin(&peer)?).await, ApiError::NoAnswer { node: peer.node })
            }
        };
        answer.map_err(|status| translate_error(status, unreachable))
    }

    /// Fails with [`ApiError::LeaderReplaced`] as soon as another controller leads, so that the client does
    /// not wait for a dead machine.
    async fn unless_replaced<T>(&self, leader: &Peer, answer: impl Future<Output = Answer<T>>) -> Answer<T> {
        let mut leadership = self.replica.watch_leadership();
        let next = async {
            let is_another =
                |now: &Leadership| now.leader.as_ref().is_some_and(|now| now.node != leader.node);
            let next = leadership.wait_for(is_another).await.ok().and_then(|now| now.leader.clone());
            tokio::time::sleep(GRACE_PERIOD + self.replica.timeouts().round_trip(leader.node)).await;
            next
        };
        tokio::select! {
            answer = answer => answer,
            next = next => {
                let next = next.map(|peer| (peer.node, peer.address));
                Err(ApiError::LeaderReplaced { leader: next }.into())
            }
        }
    }
}

/// The forwarded request: with the caller's deadline and name, and marked as forwarded.
pub(super) fn forwarded<T>(request: Request<T>) -> Request<T> {
    let (metadata, extensions, message) = request.into_parts();
    let mut forwarded = Request::new(message);
    if let Some(timeout) = metadata.get("grpc-timeout") {
        forwarded.metadata_mut().insert("grpc-timeout", timeout.clone());
    }
    if let Some(caller) = extensions.get::<Caller>() {
        caller::attach(forwarded.metadata_mut(), caller);
    }
    forwarded.metadata_mut().insert(FORWARDED, MetadataValue::from_static("1"));
    forwarded
}

/// Translates the error of a forwarded request. If the leader can't be connected, nothing was forwarded, and
/// the client should not conclude that this controller is unreachable. If the leader denies permission, it
/// means this controller, which was removed and still runs: the client itself had permission here and can ask
/// others.
fn translate_error(status: Status, unreachable: ApiError) -> Status {
    if status.code() == Code::PermissionDenied {
        return ApiError::ForwardingDenied(status.message().to_owned()).into();
    }
    let mut cause = status.source();
    while let Some(error) = cause {
        if error.is::<ConnectError>() {
            return unreachable.into();
        }
        cause = error.source();
    }
    status
}

fn is_forwarded<T>(request: &Request<T>) -> bool {
    request.metadata().contains_key(FORWARDED)
}

#[cfg(test)]
mod tests {
    use asterism_api::{Class, Failure};

    use super::*;

    /// Found by the process chaos tests: clients treated the refusal as their own, and gave up although other
    /// controllers would have answered.
    #[test]
    fn a_controller_that_was_removed_sends_callers_to_others() {
        let refusal = ApiError::NotPermitted("controller 2 is no member of the cluster".into());
        let failure =
            Failure::from_status(&translate_error(refusal.into(), ApiError::NotLeader { leader: None }));
        assert_eq!(failure.class, Class::Unavailable);
        assert!(failure.message.contains("controller 2 is no member"), "{failure}");
    }
}
