//! Creates a cluster.

use std::{collections::BTreeMap, time::Duration};

use asterism_api::{ApiError, FieldError, v1};
use asterism_model::{Caller, ClusterId, HostPort, Name, NodeId, Operation};
use asterism_raft::{InitError, Replica};
use tonic::Request;

use super::{propose::Proposer, router::forwarded, upgrade::Upgrades};
use crate::base::peers::PeerClients;

/// How long the creation may take: all members are asked, and one is elected.
const INIT_DEADLINE: Duration = Duration::from_secs(15);

/// Initialises Raft, and gives the cluster its identity.
pub struct Bootstrap {
    cluster: Name,
    replica: Replica,
    peers: PeerClients,
    proposer: Proposer,
    upgrades: Upgrades,
}

impl Bootstrap {
    pub fn new(
        cluster: Name,
        replica: Replica,
        peers: PeerClients,
        proposer: Proposer,
        upgrades: Upgrades,
    ) -> Self {
        Self { cluster, replica, peers, proposer, upgrades }
    }

    pub async fn init(
        &self,
        caller: &Caller,
        request: v1::InitClusterRequest,
    ) -> Result<v1::InitClusterResponse, ApiError> {
        let id: ClusterId = field("cluster_id", request.cluster_id.parse())?;
        let name: Name = match request.name.as_str() {
            "" => self.cluster.clone(),
            name => field("name", name.parse())?,
        };
        if name != self.cluster {
            let problem = format_args!(
                "`{name}` is not the `cluster` in this controller's configuration, `{}`",
                self.cluster
            );
            return Err(FieldError::new("name", problem).into());
        }
        let members = request.members.into_iter().map(|(node, address)| {
            let address = field("members", HostPort::reachable(&address))?;
            Ok((NodeId(node), address.to_string()))
        });
        let members = members.collect::<Result<BTreeMap<NodeId, String>, ApiError>>()?;
        match self.replica.initialise(members, INIT_DEADLINE).await {
            // A retry, or a creation that was interrupted: the log says whether this cluster already has its
            // name.
            Ok(()) | Err(InitError::AlreadyInitialised { .. }) => {}
            Err(error @ InitError::Members { .. }) => return Err(FieldError::new("members", error).into()),
            Err(error @ (InitError::Member { .. } | InitError::Deadline { .. })) => {
                return Err(ApiError::NoQuorum(error.to_string()));
            }
            Err(InitError::Stopped(why)) => return Err(ApiError::Stopped(why.to_string())),
        }
        self.name_cluster(caller, id, &name).await?;
        Ok(v1::InitClusterResponse { cluster_id: id.to_string(), name: name.to_string() })
    }

    /// Gives the cluster its identity, through whichever controller leads first.
    async fn name_cluster(&self, caller: &Caller, id: ClusterId, name: &Name) -> Result<(), ApiError> {
        let leadership = self.replica.watch_leadership().borrow().clone();
        let here = self.replica.status();
        if leadership.is_leader || leadership.leader.is_none() {
            let operation = Operation::InitCluster { cluster: id, name: name.clone() };
            let reply = self.proposer.propose(caller.clone(), operation, None).await?.reply;
            // Also for a refusal: an interrupted attempt may have used another id.
            self.upgrades.raise_to_floor().await?;
            return match reply {
                asterism_model::Reply::Applied { .. } => Ok(()),
                asterism_model::Reply::Refused(refusal) => Err(refusal.into()),
            };
        }
        let Some(leader) = leadership.leader else {
            return Err(ApiError::NotLeader { leader: None });
        };
        let members = here.members.iter().map(|member| (member.peer.node.0, member.peer.address.clone()));
        let request = v1::InitClusterRequest {
            cluster_id: id.to_string(),
            name: name.to_string(),
            members: members.collect(),
        };
        let mut leader = self.peers.admin(&leader)?;
        let mut request = Request::new(request);
        request.extensions_mut().insert(caller.clone());
        match leader.init_cluster(forwarded(request)).await {
            Ok(_) => Ok(()),
            Err(status) => Err(ApiError::NoQuorum(format!("the first leader: {}", status.message()))),
        }
    }
}

fn field<T, E: std::fmt::Display>(name: &str, parsed: Result<T, E>) -> Result<T, ApiError> {
    parsed.map_err(|error| FieldError::new(name, error).into())
}
