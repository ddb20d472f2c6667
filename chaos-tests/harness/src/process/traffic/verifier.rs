//! Records what `verify` says about each network with VMs, twice a second.

use std::{sync::Arc, time::Duration};

use asterism_api::v1::VerifyRequest;
use asterism_lab::Ending;

use crate::process::{Verdict, client_pool::ClientPool, record::Record, setup::NETWORKS};

const EACH: Duration = Duration::from_millis(160);
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn verify(client_pool: ClientPool, record: Arc<Record>, ending: Ending) {
    let mut client = client_pool.client(client_pool.nodes(), TIMEOUT);
    for network in NETWORKS.into_iter().cycle().take_while(|_| !ending.is_requested()) {
        let asked_ms = record.now_ms();
        if let Ok(answer) = client.call(VerifyRequest { network: Some(network.into()) }).await {
            let is_well = answer.broken + answer.degraded + answer.coming_up == 0;
            let verdict =
                Verdict { network: network.into(), asked_ms, answered_ms: record.now_ms(), is_well };
            record.seen().verdicts.push(verdict);
        }
        tokio::time::sleep(EACH).await;
    }
}
