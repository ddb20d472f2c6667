//! Runs the health checks for a caller. Any controller does that: it asks the leader for what only that
//! knows, and does without if there is none.

use std::time::Duration;

use asterism_api::{
    ApiError, Class, Failure, FieldError,
    v1::{self, Admin as _, Consistency},
};
use asterism_client::view::{cluster::ClusterView, diagnosis::DiagnosisView};
use asterism_model::problem::Check;
use tokio::time::{Instant, sleep};
use tonic::{Extensions, Request, Status, metadata::MetadataMap};

use super::{AdminService, Answer};
use crate::{
    access::table::AnsweredBy,
    base::busy::run_blocking,
    monitoring::health::{Facts, examine},
};

/// How long a controller with a quorum waits for a leader. An election takes less.
const LEADER_WAIT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The caller and the deadline of a request, for the reads that it causes.
struct Origin {
    metadata: MetadataMap,
    extensions: Extensions,
}

impl Origin {
    fn request<R>(&self, message: R) -> Request<R> {
        let mut extensions = self.extensions.clone();
        extensions.insert(AnsweredBy::LeaderUnlessStale);
        Request::from_parts(self.metadata.clone(), extensions, message)
    }
}

impl AdminService {
    pub(super) async fn status_and_diagnosis(
        &self,
        mut request: Request<v1::GetClusterStatusRequest>,
    ) -> Answer<v1::ClusterStatus> {
        let origin =
            Origin { metadata: request.metadata().clone(), extensions: request.extensions().clone() };
        let wanted = request.get_mut().diagnosis.take();
        let mut answer =
            self.call(request, |it| async move { Ok(self.health.cluster_status(it.local).await) }).await?;
        if let Some(wanted) = wanted {
            let diagnosis = self.diagnose(&origin, answer.get_ref().clone(), wanted).await?;
            answer.get_mut().diagnosis = Some(diagnosis);
        }
        Ok(answer)
    }

    async fn diagnose(
        &self,
        origin: &Origin,
        cluster: v1::ClusterStatus,
        v1::DiagnosisRequest { checks, certificate }: v1::DiagnosisRequest,
    ) -> Result<v1::Diagnosis, Status> {
        let checks: Vec<Check> = checks.iter().map(|name| parse_check(name)).collect::<Result<_, _>>()?;
        let has_quorum = ClusterView::has_quorum(&cluster);
        let seen = match has_quorum {
            None => Err("the cluster is not initialised".into()),
            Some(false) => Err("no majority of the voters answers".into()),
            Some(true) => self.ask_leader(origin).await,
        };
        let (seen, (pools, hosts)) = match seen {
            Ok((verification, inventory)) => (Ok(verification), inventory),
            Err(why) if has_quorum.is_none() => (Err(why), Default::default()),
            Err(why) => (Err(why), self.inventory(origin, Consistency::Stale).await?),
        };
        let facts = Facts { cluster, pools, hosts, seen, own: certificate };
        let json = run_blocking(|| serde_json::to_string(&DiagnosisView::of(&checks, examine(&facts))));
        let json = json.map_err(|error| ApiError::Internal(format!("encoding the diagnosis: {error}")))?;
        Ok(v1::Diagnosis { json, stale: facts.seen.err(), pools: facts.pools, hosts: facts.hosts })
    }

    /// The error says why no leader has answered.
    async fn ask_leader(&self, origin: &Origin) -> Result<(v1::Verification, Inventory), String> {
        let deadline = Instant::now() + LEADER_WAIT;
        loop {
            let verification = self.verify(origin.request(v1::VerifyRequest::default()));
            let failure =
                match tokio::try_join!(verification, self.inventory(origin, Consistency::Linearizable)) {
                    Ok((verification, inventory)) => return Ok((verification.into_inner(), inventory)),
                    Err(status) => Failure::from_status(&status),
                };
            let may_pass = matches!(failure.class, Class::Unavailable | Class::OutcomeUnknown);
            if !may_pass || deadline <= Instant::now() {
                return Err(failure.message);
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn inventory(&self, origin: &Origin, consistency: Consistency) -> Result<Inventory, Status> {
        let consistency = consistency.into();
        let pools = self.list_pools(origin.request(v1::ListPoolsRequest { consistency, pool: None }));
        let hosts =
            self.list_hosts(origin.request(v1::ListHostsRequest { consistency, pool: None, host: None }));
        let (pools, hosts) = tokio::try_join!(pools, hosts)?;
        Ok((pools.into_inner().pools, hosts.into_inner().hosts))
    }
}

type Inventory = (Vec<v1::Pool>, Vec<v1::Host>);

fn parse_check(name: &str) -> Result<Check, ApiError> {
    name.parse().map_err(|_| {
        let valid = Check::ALL.iter().map(|check| check.into_str());
        let valid = Vec::from_iter(valid).join(", ");
        FieldError::new("checks", format_args!("`{name:.100}` is unknown: expected {valid}")).into()
    })
}
