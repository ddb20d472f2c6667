//! Orders the work of the sessions that share some threads (ADR 60).
//!
//! Echoes and answers are cheap, and never wait here. Pictures, writes and new sessions are expensive. They
//! take turns, so that the cheap work waits for at most one of them.

use std::{sync::Arc, time::Duration};

use asterism_deadline::Deadline;
use tokio::{
    sync::{Mutex, Notify, Semaphore, SemaphorePermit},
    task::{JoinSet, yield_now},
    time::{sleep, timeout},
};

/// How many hosts are read at a time.
const READS: usize = 32;
/// After this time, a distant or hanging host no longer keeps others from being read.
const LONGEST_READ: Duration = Duration::from_millis(500);
/// The return of other hosts causes at most one attempt in this time.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);

/// Its clones share the queues.
#[derive(Debug, Clone)]
pub struct Admission {
    turns: Arc<Semaphore>,
    reads: Arc<Semaphore>,
    /// Hosts pass it one by one, each with a turn. So they begin no faster than the threads finish them.
    entrance: Arc<Mutex<()>>,
    /// Of the hosts that are not urgent, one at a time may stand at the entrance.
    waiting_room: Arc<Mutex<()>>,
    returns: Arc<Notify>,
}

/// The permission to read a host. Dropping it admits the next one.
pub(crate) struct Reading {
    _holder: JoinSet<()>,
}

impl Admission {
    pub fn for_threads(threads: usize) -> Self {
        Self {
            turns: Semaphore::new(threads).into(),
            reads: Semaphore::new(READS).into(),
            entrance: Arc::default(),
            waiting_room: Arc::default(),
            returns: Arc::default(),
        }
    }

    /// Waits until all earlier turns are over, and the runtime has looked at its sockets.
    pub async fn turn(&self) -> SemaphorePermit<'_> {
        let turn = self.turns.acquire().await.expect("it is never closed");
        yield_now().await;
        turn
    }

    /// Whether a host waits to be read.
    pub fn has_queue(&self) -> bool {
        self.entrance.try_lock().is_err()
    }

    pub(crate) async fn read(&self, urgency: &Notify) -> Reading {
        let _place = tokio::select! {
            biased;
            () = urgency.notified() => None,
            place = self.waiting_room.lock() => Some(place),
        };
        let _entrance = self.entrance.lock().await;
        let permit = Arc::clone(&self.reads).acquire_owned().await;
        drop(self.turn().await);
        let holder = async move {
            Deadline::after(LONGEST_READ).passed().await;
            drop(permit);
        };
        Reading { _holder: JoinSet::from_iter([holder]) }
    }

    /// A host that was away answers again. Others may have been away for the same reason.
    pub(crate) fn announce_return(&self) {
        self.returns.notify_waiters();
    }

    /// The pause before another attempt to reach a host. It ends early if another host returns.
    pub(crate) async fn pause(&self, time: Duration) {
        let shortened = async { tokio::join!(self.returns.notified(), sleep(SHORTEST_PAUSE)) };
        // Both ends mean the same.
        let _ = timeout(time, shortened).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn few_hosts_are_read_at_a_time_and_those_that_hang_give_way() {
        let (admission, start, mut readings) = (Admission::for_threads(1), Instant::now(), Vec::new());
        for _ in 0..READS {
            readings.push(admission.read(&Notify::new()).await);
        }
        readings.pop();
        readings.push(admission.read(&Notify::new()).await);
        assert_eq!(start.elapsed(), Duration::ZERO);
        admission.read(&Notify::new()).await;
        assert_eq!(start.elapsed(), LONGEST_READ);
    }

    #[tokio::test]
    async fn an_urgent_host_is_read_before_those_that_wait() {
        let (admission, mut reads) = (Admission::for_threads(1), JoinSet::new());
        for host in 0..100 {
            let (admission, urgency) = (admission.clone(), Notify::new());
            if host == 99 {
                urgency.notify_one();
            }
            reads.spawn(async move {
                admission.read(&urgency).await;
                host
            });
        }
        assert!(reads.join_all().await[..5].contains(&99));
    }

    #[tokio::test(start_paused = true)]
    async fn a_host_that_returns_shortens_the_pauses_of_others() {
        let (admission, start, pause) = (Admission::for_threads(1), Instant::now(), Duration::from_secs(10));
        admission.pause(pause).await;
        assert_eq!(start.elapsed(), pause);
        tokio::join!(admission.pause(pause), async { admission.announce_return() });
        assert_eq!(start.elapsed(), pause + SHORTEST_PAUSE);
    }
}
