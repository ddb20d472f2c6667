//! Records once a second whether `--wait verified` would succeed for a change of the main network.

use std::{sync::Arc, time::Duration};

use asterism_api::v1::{AwaitRequest, Goal, Stage};
use asterism_lab::Ending;
use tokio::time::{sleep, timeout};

use crate::process::{Verdict, client_pool::ClientPool, record::Record, setup::MAIN};

const EACH: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn wait(client_pool: ClientPool, record: Arc<Record>, ending: Ending) {
    let mut client = client_pool.client(client_pool.nodes(), TIMEOUT);
    let goals = vec![Goal { resource: format!("network/{MAIN}"), ..Goal::default() }];
    let request = AwaitRequest { stage: Stage::Verified.into(), goals, ..AwaitRequest::default() };
    while !ending.is_requested() {
        let asked_ms = record.now_ms();
        let first = async { client.follow(request.clone()).await.ok()?.next().await.ok()? };
        if let Ok(Some(progress)) = timeout(TIMEOUT, first).await {
            let (answered_ms, is_well) = (record.now_ms(), progress.is_reached);
            record.seen().waits.push(Verdict { network: MAIN.into(), asked_ms, answered_ms, is_well });
        }
        sleep(EACH).await;
    }
}
