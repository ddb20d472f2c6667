//! Answers the frames that the guests of one bridge have sent to the leader.

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::Result;
use asterism_dhcp::{AnswerKind, Exchanges, Server};
use asterism_firewall::Ports;
use asterism_model::{
    Timestamp,
    firewall::{Admission, Mac},
};
use asterism_openflow::{Action, Request};

use crate::leader::openflow::Connection;

/// The exchanges of one network, which all its bridges write. They are not part of a view, which would change
/// at each renewal.
#[derive(Clone, Default)]
pub struct SharedExchanges(Arc<Mutex<Exchanges>>);

impl SharedExchanges {
    pub fn lock(&self) -> MutexGuard<'_, Exchanges> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends each answer out of the port that has asked. Without a `server`, the frames are dropped, and
    /// guests ask again. Returns the ports whose guests have no address now, with their MAC addresses.
    pub async fn answer(
        &self,
        connection: &mut Connection,
        server: Option<(&Server, &Ports)>,
        now: Timestamp,
    ) -> Result<BTreeSet<(u16, Mac)>> {
        let (frames, mut answers, mut starting) = (connection.take_frames(), Vec::new(), BTreeSet::new());
        let Some((server, ports)) = server else { return Ok(starting) };
        for (port, frames) in frames {
            let Some(&Admission::Member(mac)) = ports.vms.get(&port) else { continue };
            for answer in frames.iter().filter_map(|frame| server.answer(mac, frame)) {
                self.lock().note(mac, answer.kind, now);
                let is_starting = matches!(answer.kind, AnswerKind::Offer(_) | AnswerKind::NoOffer);
                starting.extend(is_starting.then_some((port, mac)));
                answers.extend(answer.frames.into_iter().map(|frame| ([Action::Output(port)], frame)));
            }
        }
        if !answers.is_empty() {
            let requests = answers.iter().map(|(actions, frame)| Request::PacketOut { actions, frame });
            connection.post(requests.collect()).await?;
        }
        Ok(starting)
    }
}

impl PartialEq for SharedExchanges {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for SharedExchanges {}

impl fmt::Debug for SharedExchanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedExchanges")
    }
}
