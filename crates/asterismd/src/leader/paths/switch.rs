//! The task of one host's bridge for test packets. A step that fails or is late has no answer.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Result;
use asterism_deadline::timeout;
use asterism_model::HostId;
use asterism_openflow::{Request, SwitchError};
use asterism_planner::{Event, paths::PathNews, timing::TEST_SLOT};
use tokio::{
    sync::{mpsc, oneshot},
    time::sleep,
};
use tracing::debug;

use super::packets::{Label, Packet, damage_flow, has_damage_flow, intact_frames};
use crate::leader::openflow::Connection;

/// How long a round waits for one step of one switch.
const DEADLINE: Duration = Duration::from_millis(2500);
/// Each change of flows makes a switch check its whole cache. So unused ones stay until there are this many.
const MOST_FLOWS: usize = 2048;

/// By slot.
pub type Bursts = BTreeMap<u32, Vec<Packet>>;
pub type Arrived = BTreeMap<Label, u32>;

/// The task ends with the last copy of this handle.
#[derive(Clone)]
pub struct Switch {
    pub calls: mpsc::Sender<Connection>,
    jobs: mpsc::Sender<Job>,
}

enum Job {
    Expect(Vec<Label>, oneshot::Sender<()>),
    Send(Bursts, oneshot::Sender<()>),
    Count(oneshot::Sender<Arrived>),
}

impl Switch {
    /// The handle, and the task to run.
    pub fn new(host: HostId, inbox: mpsc::Sender<Event>) -> (Self, impl Future<Output = ()>) {
        let ((calls, called), (jobs, ordered)) = (mpsc::channel(1), mpsc::channel(1));
        (Self { calls, jobs }, run(host, inbox, called, ordered))
    }

    /// Begins a round in which it receives frames with these labels.
    pub async fn expect(&self, labels: Vec<Label>) -> Option<()> {
        self.ask(|done| Job::Expect(labels, done)).await
    }

    pub async fn send(&self, bursts: Bursts) -> Option<()> {
        self.ask(|done| Job::Send(bursts, done)).await
    }

    /// The intact frames of each expected label since its previous round. Those that were counted late
    /// then are a surplus now.
    pub async fn count(&self) -> Option<Arrived> {
        self.ask(Job::Count).await
    }

    async fn ask<T>(&self, job: impl FnOnce(oneshot::Sender<T>) -> Job) -> Option<T> {
        let (sender, answer) = oneshot::channel();
        self.jobs.try_send(job(sender)).ok()?;
        timeout(DEADLINE, answer).await.ok()?.ok()
    }
}

/// A new call replaces the connection, which a host that has crashed has not closed.
async fn run(
    host: HostId,
    inbox: mpsc::Sender<Event>,
    mut calls: mpsc::Receiver<Connection>,
    mut jobs: mpsc::Receiver<Job>,
) {
    let (mut call, mut checks) = (calls.recv().await, true);
    while let Some(connection) = call.take() {
        // The receiving loop may have ended already.
        let _ = inbox.send(Event::Paths(PathNews::Called(host))).await;
        let session = Session {
            connection,
            counted: BTreeMap::new(),
            expected: BTreeMap::new(),
            is_edited: false,
            checks: &mut checks,
        };
        tokio::select! {
            newer = calls.recv() => call = newer,
            Err(error) = session.serve(&mut jobs) => debug!(%host, %error, "connection for test packets ended"),
        }
        if call.is_none() {
            let _ = inbox.send(Event::Paths(PathNews::HungUp(host))).await;
            call = calls.recv().await;
        }
    }
}

struct Session<'a> {
    connection: Connection,
    /// The flows of this connection, with their counters at the end of their last round.
    counted: BTreeMap<Label, u64>,
    /// Those of this round, with their counters before it.
    expected: BTreeMap<Label, u64>,
    /// Whether other software has removed a flow.
    is_edited: bool,
    /// Whether the flows look for damaged frames. A datapath without connection tracking refuses such flows.
    /// Its next connection then only counts.
    checks: &'a mut bool,
}

impl Session<'_> {
    async fn serve(mut self, jobs: &mut mpsc::Receiver<Job>) -> Result<()> {
        loop {
            self.connection.attend().await?;
            tokio::select! {
                news = self.connection.news() => news?,
                // The round may no longer wait for the answer.
                job = jobs.recv() => match job {
                    Some(Job::Expect(labels, done)) => _ = done.send(self.expect(labels).await?),
                    Some(Job::Send(bursts, done)) => _ = done.send(self.send(bursts).await?),
                    Some(Job::Count(done)) => _ = done.send(self.count().await?),
                    None => return Ok(()),
                },
            }
        }
    }

    async fn expect(&mut self, labels: Vec<Label>) -> Result<()> {
        if std::mem::take(&mut self.is_edited) || self.counted.len() > MOST_FLOWS {
            self.counted.clear();
        }
        let missing = labels.iter().filter(|it| !self.counted.contains_key(it));
        let mut missing = Vec::from_iter(missing.map(|it| it.flow(*self.checks)));
        if !missing.is_empty() {
            let clearing = self.counted.is_empty().then_some(Request::DeleteAll);
            missing.extend((clearing.is_some() && *self.checks).then(damage_flow));
            let changes = clearing.into_iter().chain(missing.iter().map(Request::Add)).collect();
            let prepared = self.connection.prepare(changes).await;
            *self.checks &= !prepared.as_ref().is_err_and(|error| error.is::<SwitchError>());
            prepared?;
            self.connection.commit().await?;
        }
        self.expected =
            labels.into_iter().map(|label| (label, *self.counted.entry(label).or_default())).collect();
        Ok(())
    }

    /// The pauses are relative, so a leader that is late sends no bursts together.
    async fn send(&mut self, bursts: Bursts) -> Result<()> {
        let (mut previous, last) = (0, bursts.keys().last());
        for (slot, packets) in &bursts {
            sleep(TEST_SLOT * (slot - std::mem::replace(&mut previous, *slot))).await;
            let requests = packets.iter().map(Packet::request).collect();
            match Some(slot) == last {
                true => self.connection.send(requests).await?,
                false => self.connection.post(requests).await?,
            }
        }
        Ok(())
    }

    /// A flow that other software has removed has no count. The next round writes all flows again.
    async fn count(&mut self) -> Result<Arrived> {
        let flows = self.connection.dump().await?;
        let shown = intact_frames(&flows);
        self.is_edited |= self.counted.keys().any(|label| !shown.contains_key(label))
            || *self.checks && !self.counted.is_empty() && !has_damage_flow(&flows);
        let arrived = self.expected.iter().filter_map(|(label, before)| {
            let total = *shown.get(label)?;
            self.counted.insert(*label, total);
            Some((*label, total.checked_sub(*before)?.try_into().ok()?))
        });
        Ok(arrived.collect())
    }
}
