//! Refuses a host whose Open vSwitch the cluster has under another address. If one of the two does not answer
//! now, the reconciler blocks the second later.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_api::{ApiError, FieldError};
use asterism_model::{Host, HostId, Operation};
use asterism_ovsdb::{
    SessionConfig,
    identity::{ServerIdentity, identify},
};
use futures::{StreamExt as _, stream};
use tokio::time::sleep;

use super::{Draft, Writer};

/// A host that is still off delays its addition by this time.
const ANSWER: Duration = Duration::from_millis(500);
/// The handshakes share their thread with heartbeats. So few run at a time, and not for long.
const AT_A_TIME: usize = 16;
const ALL_ANSWERS: Duration = Duration::from_secs(2);

impl Writer {
    pub(super) async fn require_distinct_hosts(&self, draft: &Draft<'_>) -> Result<(), ApiError> {
        let state = &draft.state;
        let Some(Ok(next)) = sets_endpoints(draft.operation).then(|| draft.next()) else { return Ok(()) };
        let hosts = next.hosts().values().filter(|host| host.xapi.is_none() && host.is_participant());
        let (mut known, new): (Vec<&Host>, Vec<&Host>) =
            hosts.partition(|host| state.hosts().get(&host.id).is_some_and(|it| it.ovsdb == host.ovsdb));
        let shown = self.view.borrow().clone();
        let root = |host: &Host| Some(shown.leading.as_ref()?.lane(host.id)?.picture.as_ref()?.root);
        known.retain(|host| root(host).is_some());
        if known.len() + new.len() < 2 {
            return Ok(());
        }
        let new = self.identify(new).await;
        let roots: BTreeSet<_> = new.iter().map(|(server, _)| Some(server.root)).collect();
        known.retain(|host| roots.contains(&root(host)));
        let mut servers = BTreeMap::from_iter(self.identify(known).await);
        for (server, host) in new {
            if let Some(first) = servers.insert(server, host) {
                let [host, first] = [host, first].map(|host| next.host_label(host));
                let problem =
                    format!("{host} is the same Open vSwitch as {first}; expected one entry for each host");
                return Err(FieldError::new("ovsdb", problem).into());
            }
        }
        Ok(())
    }

    async fn identify(&self, hosts: Vec<&Host>) -> Vec<(ServerIdentity, HostId)> {
        let tls = self.credentials.borrow().credentials.static_hosts.clone();
        let config = SessionConfig { tls, ..SessionConfig::default() };
        let questions =
            Vec::from_iter(hosts.iter().map(|host| identify(host.ovsdb.clone(), &config, ANSWER)));
        let servers: Vec<_> =
            stream::iter(questions).buffered(AT_A_TIME).take_until(sleep(ALL_ANSWERS)).collect().await;
        servers.into_iter().zip(hosts).filter_map(|(server, host)| Some((server?, host.id))).collect()
    }
}

fn sets_endpoints(operation: &Operation) -> bool {
    if let Operation::Batch(batch) = operation {
        return batch.steps().iter().any(|step| sets_endpoints(&step.operation));
    }
    matches!(operation, Operation::AddHost { .. } | Operation::UpdateHost { .. })
}
