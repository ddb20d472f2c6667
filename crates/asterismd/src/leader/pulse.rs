//! Measures how far the leader lags behind its hosts (ADR 60).
//!
//! A pulse stands in the same queues as their pictures. When it has passed them, the loop's inbox has all
//! that had arrived before the pulse began.

use std::time::Duration;

use asterism_ovsdb::Admission;
use asterism_planner::{Event, Tick};
use tokio::{
    sync::{mpsc, watch},
    time::sleep,
};

use crate::base::clock::Clock;

const INTERVAL: Duration = Duration::from_millis(150);
/// A pulse of this age shows no lag. It is half of the shortest time after which a host is given up.
const TOLERANCE: Duration = Duration::from_millis(250);

/// Returns the time until which the leader does not lag, and the task for the threads of the sessions.
pub fn start(
    clock: Clock,
    admission: Admission,
    inbox: mpsc::Sender<Event>,
) -> (watch::Receiver<Tick>, impl Future<Output = ()>) {
    let (sender, heard) = watch::channel(clock.tick() + TOLERANCE);
    let task = async move {
        loop {
            sleep(INTERVAL).await;
            let began = clock.tick();
            // Sessions read their sockets during the first turn, and then stand before the second.
            drop(admission.turn().await);
            drop(admission.turn().await);
            drop(inbox.reserve().await);
            sender.send_replace(began + TOLERANCE);
        }
    };
    (heard, task)
}
