//! Answers the frames that the guests of one bridge have sent to the leader.

use std::collections::BTreeSet;

use anyhow::Result;
use asterism_dhcp::{AnswerKind, Server};
use asterism_firewall::Ports;
use asterism_model::firewall::{Admission, Mac};
use asterism_openflow::{Action, Request};

use crate::leader::openflow::Connection;

/// Sends each answer out of the port that has asked. Without a `server`, the frames are dropped, and guests
/// ask again. Returns the ports whose guests have no address now, with their MAC addresses.
pub async fn answer(
    connection: &mut Connection,
    server: Option<(&Server, &Ports)>,
) -> Result<BTreeSet<(u16, Mac)>> {
    let (frames, mut answers, mut starting) = (connection.take_frames(), Vec::new(), BTreeSet::new());
    let Some((server, ports)) = server else { return Ok(starting) };
    for (port, frames) in frames {
        let Some(&Admission::Member(mac)) = ports.vms.get(&port) else { continue };
        for answer in frames.iter().filter_map(|frame| server.answer(mac, frame)) {
            starting.extend(matches!(answer.kind, AnswerKind::Offer(_)).then_some((port, mac)));
            answers.push(([Action::Output(port)], answer.frame));
        }
    }
    if !answers.is_empty() {
        let requests = answers.iter().map(|(actions, frame)| Request::PacketOut { actions, frame });
        connection.post(requests.collect()).await?;
    }
    Ok(starting)
}
