//! Collects the data for the health checks from the cluster.

use asterism_api::{Class, Client, Failure, v1};

use crate::view::cluster::ClusterView;

/// The most links of meshes that are read in one request.
const MAX_DIRECT_LINKS: usize = 50_000;

/// The input of all health checks.
#[derive(Debug)]
pub struct Facts {
    pub cluster: v1::ClusterStatus,
    pub pools: Vec<v1::Pool>,
    pub hosts: Vec<v1::Host>,
    pub networks: Vec<v1::Network>,
    pub topologies: Vec<v1::Topology>,
    /// The leader's observations, or why they are unavailable. Without them, pools, hosts and networks may be
    /// stale.
    pub seen: Result<LeaderFacts, String>,
    /// The certificate of this client.
    pub own: Option<OwnCertificate>,
}

/// The name and expiry of a client certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnCertificate {
    pub name: String,
    pub ends_ms: u64,
}

#[derive(Debug)]
pub struct LeaderFacts {
    pub verification: v1::Verification,
}

impl Facts {
    /// Reads the cluster status from any replica, and the rest from the leader. Without a quorum it reads
    /// stale data instead of waiting for a leader.
    ///
    /// # Errors
    /// No replica answers.
    pub async fn gather(client: &mut Client) -> Result<Self, Failure> {
        let cluster = client.cluster_status().await?;
        let mut facts = Self {
            pools: Vec::new(),
            hosts: Vec::new(),
            networks: Vec::new(),
            topologies: Vec::new(),
            seen: Err("the cluster is not initialised".into()),
            own: None,
            cluster,
        };
        let has_quorum = ClusterView::from(facts.cluster.clone()).has_quorum;
        match has_quorum {
            None => return Ok(facts),
            Some(false) => facts.seen = Err("no majority of the voters answers".into()),
            Some(true) => {
                let verifying = client.call_beside(v1::VerifyRequest::default());
                let seen = tokio::try_join!(facts.ask(client, v1::Consistency::Linearizable), verifying);
                facts.seen = seen
                    .map(|((), verification)| LeaderFacts { verification })
                    .map_err(|failure| failure.message);
            }
        }
        if facts.seen.is_err() {
            facts.ask(client, v1::Consistency::Stale).await?;
        }
        Ok(facts)
    }

    /// `None` reads all at once. If meshes have too many links, only networks with centers are read.
    fn topologies_to_read(&self) -> Vec<Option<String>> {
        let meshes =
            self.networks.iter().filter(|it| it.shape() == v1::Shape::Mesh || it.conversion.is_some());
        let hosts = meshes.map(|mesh| mesh.status.map_or(self.hosts.len(), |status| status.hosts as usize));
        if hosts.map(|hosts| hosts * hosts / 2).sum::<usize>() <= MAX_DIRECT_LINKS {
            return vec![None];
        }
        self.networks.iter().filter(|it| it.root.is_some()).map(|it| Some(it.name.clone())).collect()
    }

    async fn ask(&mut self, client: &mut Client, consistency: v1::Consistency) -> Result<(), Failure> {
        let consistency = consistency.into();
        let pools = client.call_beside(v1::ListPoolsRequest { consistency, pool: None });
        let hosts = client.call_beside(v1::ListHostsRequest { consistency, pool: None, host: None });
        let networks = client.call(v1::ListNetworksRequest { consistency, network: None });
        let (pools, hosts, networks) = tokio::try_join!(pools, hosts, networks)?;
        (self.pools, self.hosts, self.networks) = (pools.pools, hosts.hosts, networks.networks);
        self.topologies.clear();
        for network in self.topologies_to_read() {
            match client.call(v1::GetTopologyRequest { consistency, network }).await {
                // The network has just been deleted.
                Err(failure) if failure.class == Class::NotFound => {}
                answer => self.topologies.extend(answer?.topologies),
            }
        }
        Ok(())
    }
}
