//! Polls the cluster for the data of the open tab.
//!
//! The pause between polls is at least as long as the last poll took, so that a slow link is never saturated.
//! Switching tabs cancels the current poll.

use std::{collections::VecDeque, time::Duration};

use anyhow::Result;
use asterism_api::{Client, v1};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

use super::{Answer, Page, Tab};
use crate::{
    health::{Check, Report},
    view::{cluster::ClusterView, event::EventView, host::HostView, network::NetworkView, vm::VmView},
};

/// The number of events that the cluster keeps.
const EVENTS: usize = 1000;

pub struct Poller {
    client: Client,
    /// Newest first. Each event is fetched only once.
    events: VecDeque<v1::Event>,
}

impl Poller {
    pub fn new(client: Client) -> Self {
        Self { client, events: VecDeque::new() }
    }

    /// Polls for the open tab until the receiver of `answers` is dropped.
    pub async fn run(
        mut self,
        every: Duration,
        mut shown: watch::Receiver<Tab>,
        answers: mpsc::Sender<Result<Answer>>,
    ) {
        loop {
            let tab = *shown.borrow_and_update();
            let start = Instant::now();
            tokio::select! {
                answer = self.poll(tab) => if answers.send(answer).await.is_err() {
                    return;
                },
                Ok(()) = shown.changed() => continue,
            }
            tokio::select! {
                () = sleep(every.max(start.elapsed())) => {}
                Ok(()) = shown.changed() => {}
            }
        }
    }

    /// # Errors
    /// No controller answers.
    pub async fn poll(&mut self, tab: Tab) -> Result<Answer> {
        if tab == Tab::Cluster {
            let Report { diagnosis, cluster, stale, .. } =
                Report::ask(&mut self.client, Check::ALL, None).await?;
            let page = Page::alarms(&diagnosis.into_alarms());
            return Ok(Answer { tab, cluster: cluster.into(), page, stale });
        }
        let cluster = self.client.call(v1::GetClusterStatusRequest::default()).await?;
        let cluster = ClusterView::from(cluster);
        let has_quorum = cluster.has_quorum == Some(true);
        let stale = (!has_quorum).then(|| "no majority of the voters answers".to_owned());
        let consistency = if has_quorum { v1::Consistency::Linearizable } else { v1::Consistency::Stale };
        let page = self.page(tab, consistency.into()).await?;
        Ok(Answer { tab, cluster, page, stale })
    }

    async fn page(&mut self, tab: Tab, consistency: i32) -> Result<Page> {
        Ok(match tab {
            Tab::Cluster => Page::default(),
            Tab::Networks => {
                let request = v1::ListNetworksRequest { consistency, network: None };
                Page::of(self.client.call(request).await?.networks.into_iter().map(NetworkView::from))
            }
            Tab::Hosts => {
                let request = v1::ListHostsRequest { consistency, pool: None, host: None };
                Page::of(self.client.call(request).await?.hosts.into_iter().map(HostView::from))
            }
            // Only a leader knows the VMs.
            Tab::Vms if consistency == i32::from(v1::Consistency::Stale) => Page::default(),
            Tab::Vms => {
                let answer = self.client.call(v1::ListVmsRequest::default()).await?;
                Page::of(answer.interfaces.into_iter().map(VmView::from))
            }
            Tab::Events => {
                self.fetch_events(consistency).await?;
                Page::of(self.events.iter().cloned().map(EventView::from))
            }
        })
    }

    async fn fetch_events(&mut self, consistency: i32) -> Result<()> {
        let (after, after_at_ms) = self.events.front().map_or((0, 0), |event| (event.sequence, event.at_ms));
        let mut stream = self
            .client
            .follow(v1::WatchEventsRequest { consistency, after, after_at_ms, follow: false })
            .await?;
        while let Some(event) = stream.next().await? {
            if self.events.front().is_some_and(|newest| event.sequence <= newest.sequence) {
                self.events.clear();
            }
            self.events.push_front(event);
        }
        self.events.truncate(EVENTS);
        Ok(())
    }
}
