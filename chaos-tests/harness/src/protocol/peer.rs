//! Connects the product's [`Participant`] and [`MembershipTask`] to the simulated network.

use std::{sync::Arc, time::Duration};

use asterism_model::{Command, MemberChange, Operation, Timestamp};
use asterism_raft::{
    Participant, Peer, Transport,
    membership::{Controller, MembershipTask, PACE, STEP},
    parts::{ANSWER, Address, Description, Proposal, Question, Sender},
};
use openraft::AsyncRuntime as _;

use super::{
    network::{Network, Unanswered, refused},
    runtime::SimRuntime,
};

/// How often silent members are asked, and how long they may take to answer.
const SEARCH: Duration = Duration::from_secs(1);

/// One boot of a machine.
pub(super) type Process = Arc<Participant<Network>>;

/// Where a node is listed.
pub(super) fn address(node: u64) -> Address {
    Address(format!("node-{node}:7400"))
}

/// Starts the tasks that a daemon runs beside openraft. They end with the process.
pub(super) fn start_tasks(process: Process) {
    let _detached = SimRuntime::spawn(process.clone().time_elections());
    let _detached = SimRuntime::spawn(process.clone().measure_round_trips());
    let searching = process.clone();
    let _detached = SimRuntime::spawn(async move {
        while searching.transport.is_alive() {
            tokio::join!(searching.ask_silent(SEARCH), SimRuntime::sleep(SEARCH));
        }
    });
    let _detached = SimRuntime::spawn(async move {
        process.ask_for_clearance().await;
        let mut task = MembershipTask::new(process.clone(), Daemon(process.clone()));
        while process.transport.is_alive() {
            tokio::join!(task.step(), SimRuntime::sleep(PACE));
        }
    });
}

struct Daemon(Process);

impl Controller for Daemon {
    fn clock_error(&self) -> Option<i64> {
        None
    }

    async fn propose(&self, change: MemberChange) -> Result<(), String> {
        let operation = Operation::ChangeMembers(change);
        let command = Command { caller: None, request: None, at: Timestamp(0), operation };
        let written = SimRuntime::timeout(STEP, self.0.raft.client_write(Proposal::new(command))).await;
        written.map_err(|error| error.to_string())?.map(drop).map_err(|error| error.to_string())
    }

    async fn transfer_leadership(&self) -> Result<Peer, String> {
        let mut others = self.0.status().members;
        others.retain(|member| member.voter && member.peer.node != self.0.node());
        let next = others.into_iter().max_by_key(|member| member.matched).ok_or("no other voter")?.peer;
        self.0.raft.trigger().transfer_leader(next.node.0).await.map_err(|error| error.to_string())?;
        Ok(next)
    }
}

impl Transport for Network {
    type Runtime = SimRuntime;
    type Error = Unanswered;

    async fn describe(&self, peer: &Peer, deadline: Duration) -> Result<Description, Unanswered> {
        let (client, question) = (self.client(peer.node.0), self.local_node.question());
        let serve =
            move |process: Process, envelope| async move { process.describe(&envelope, question).await };
        let (envelope, description) = client.ask(deadline, serve).await?;
        client.open(&envelope, false).await?;
        self.local_node.take_description(peer.node, &description);
        Ok(description)
    }

    async fn probe(&self, peer: &Peer, deadline: Duration) -> Result<(Sender, Description), Unanswered> {
        let serve =
            |process: Process, envelope| async move { process.describe(&envelope, Question::PROBE).await };
        let (envelope, description) = self.client(peer.node.0).ask(deadline, serve).await?;
        let ((), sender) = self.local_node.open_from_refused(&envelope, peer.node).map_err(refused)?;
        Ok((sender, description))
    }

    async fn ping(&self, peer: &Peer, deadline: Duration) -> bool {
        self.probe(peer, deadline).await.is_ok()
    }

    async fn reach_machine(&self, peer: &Peer) {
        drop(self.client(peer.node.0).ask(ANSWER, |_, _| async { Ok(()) }).await);
    }

    async fn renew(&self, peer: &Peer, loss: Option<&str>, deadline: Duration) -> Result<(), Unanswered> {
        let loss = loss.map(str::to_owned);
        let serve = move |process: Process, envelope| async move { process.renew(&envelope, loss).await };
        self.client(peer.node.0).ask(deadline, serve).await.map(drop)
    }
}
