//! The prober's thread: sends probes, answers them and records the answers.
//!
//! One thread and one `ppoll` serve all VMs and never block on a socket. A failed send (no neighbour, no
//! link) counts as a lost probe, as it would for an application in the VM.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    io,
    net::{SocketAddr, UdpSocket},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use super::{flow_log::FlowLog, readable};
use crate::worker::Ending;

/// Longest sleep: how soon the thread notices that it should end.
const TICK: Duration = Duration::from_millis(50);
/// Datagrams read from one socket before the others and the clock are served.
const BURST: usize = 64;
const MAGIC: [u8; 3] = *b"AST";
const LENGTH: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Probe,
    Answer,
}

pub(super) struct EngineFlow {
    /// Index of the sender's socket.
    pub(super) socket: usize,
    pub(super) to: SocketAddr,
    pub(super) interval: Duration,
    pub(super) size: u16,
}

impl EngineFlow {
    fn pad(&self, packet: [u8; LENGTH]) -> Vec<u8> {
        const IP_AND_UDP: u16 = 28;
        let mut padded = packet.to_vec();
        padded.resize(LENGTH.max(self.size.saturating_sub(IP_AND_UDP).into()), 0);
        padded
    }
}

pub(super) struct Engine {
    sockets: Vec<UdpSocket>,
    flows: Vec<EngineFlow>,
    logs: Arc<Mutex<Vec<FlowLog>>>,
    start: Instant,
    /// (due since start, flow), earliest first.
    due: BinaryHeap<Reverse<(Duration, usize)>>,
}

impl Engine {
    pub(super) fn new(
        sockets: Vec<UdpSocket>,
        flows: Vec<EngineFlow>,
        batch: usize,
        logs: Arc<Mutex<Vec<FlowLog>>>,
        start: Instant,
    ) -> Self {
        // The batches are spread over the interval.
        let count = u32::try_from(flows.len().div_ceil(batch)).unwrap_or(u32::MAX).max(1);
        let due = flows
            .iter()
            .enumerate()
            .map(|(index, flow)| {
                let share = u32::try_from(index / batch).unwrap_or(0);
                Reverse((flow.interval * share / count, index))
            })
            .collect();
        Self { sockets, flows, logs, start, due }
    }

    pub(super) fn run(mut self, ending: &Ending) {
        while !ending.is_requested() {
            self.send_due();
            self.receive(&readable(&self.sockets, self.time_to_sleep()));
        }
    }

    fn send_due(&mut self) {
        let logs = Arc::clone(&self.logs);
        let mut logs = logs.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some(&Reverse((due, index))) = self.due.peek() {
            let now = self.start.elapsed();
            if due > now {
                return;
            }
            self.due.pop();
            let flow = &self.flows[index];
            let log = &mut logs[index];
            let sequence = log.sent(if log.is_control { due } else { now });
            let packet = flow.pad(encode(Kind::Probe, index, sequence));
            drop(self.sockets[flow.socket].send_to(&packet, flow.to));
            // Count missed intervals as skipped instead of sending a burst.
            let missed = (now - due).as_nanos() / flow.interval.as_nanos().max(1);
            let missed = u32::try_from(missed).unwrap_or(u32::MAX);
            log.skipped(missed);
            self.due.push(Reverse((due + flow.interval * (missed + 1), index)));
        }
    }

    fn time_to_sleep(&self) -> Duration {
        let next = self.due.peek().map_or(TICK, |Reverse((due, _))| due.saturating_sub(self.start.elapsed()));
        next.min(TICK)
    }

    fn receive(&self, ready: &[usize]) {
        // The socket discards the padding.
        let mut buffer = [0; LENGTH];
        let mut answers = Vec::new();
        for socket in ready.iter().map(|position| &self.sockets[*position]) {
            for _ in 0..BURST {
                let (length, from) = match socket.recv_from(&mut buffer) {
                    Ok(received) => received,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    Err(_) => continue, // an ICMP error of an earlier send: that probe has no answer
                };
                match decode(&buffer[..length]) {
                    Some((Kind::Probe, flow, sequence)) => {
                        let answer =
                            self.flows.get(flow).map(|it| it.pad(encode(Kind::Answer, flow, sequence)));
                        drop(answer.map(|answer| socket.send_to(&answer, from)));
                    }
                    Some((Kind::Answer, flow, sequence)) => {
                        answers.push((flow, sequence, self.start.elapsed()));
                    }
                    None => {}
                }
            }
        }
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        for (flow, sequence, at) in answers {
            if let Some(log) = logs.get_mut(flow) {
                log.answered(sequence, at);
            }
        }
    }
}

fn encode(kind: Kind, flow: usize, sequence: u32) -> [u8; LENGTH] {
    let mut packet = [0; LENGTH];
    packet[..3].copy_from_slice(&MAGIC);
    packet[3] = match kind {
        Kind::Probe => b'p',
        Kind::Answer => b'a',
    };
    packet[4..8].copy_from_slice(&u32::try_from(flow).unwrap_or(u32::MAX).to_be_bytes());
    packet[8..].copy_from_slice(&sequence.to_be_bytes());
    packet
}

fn decode(packet: &[u8]) -> Option<(Kind, usize, u32)> {
    let packet: &[u8; LENGTH] = packet.try_into().ok()?;
    let (head, rest) = packet.split_first_chunk::<4>()?;
    let (flow, sequence) = rest.split_first_chunk::<4>()?;
    let kind = match (&head[..3] == MAGIC.as_slice(), head[3]) {
        (true, b'p') => Kind::Probe,
        (true, b'a') => Kind::Answer,
        (true | false, _) => return None,
    };
    let sequence = sequence.first_chunk::<4>()?;
    Some((kind, usize::try_from(u32::from_be_bytes(*flow)).ok()?, u32::from_be_bytes(*sequence)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_survives_the_wire() {
        assert_eq!(decode(&encode(Kind::Probe, 7, 9)), Some((Kind::Probe, 7, 9)));
        assert_eq!(decode(&encode(Kind::Answer, 1, u32::MAX)), Some((Kind::Answer, 1, u32::MAX)));
    }

    #[test]
    fn a_foreign_packet_is_ignored() {
        assert_eq!(decode(b"hello"), None);
        assert_eq!(decode(b"ASTx00000000"), None);
    }
}
