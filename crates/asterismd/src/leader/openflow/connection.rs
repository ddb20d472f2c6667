//! One OpenFlow connection. After an error it is dropped, which also discards an open bundle. Only a refusal
//! [about a meter](is_about_meter) leaves it usable.

use std::{collections::BTreeMap, mem::take, pin::Pin, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use asterism_deadline::timeout;
use asterism_dhcp::MAX_FRAME_BYTES;
use asterism_firewall::{MAX_PORTS, Meters};
use asterism_openflow::{Decoded, FlowStats, Reply, Request, SwitchError, decode};
use asterism_ovsdb::connection::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split};

/// For an answer, and for each further part of a dump.
const DEADLINE: Duration = Duration::from_secs(10);
/// A large request gets as much more time as it takes at this rate.
const SLOWEST_BYTES_PER_MS: u64 = 100;
/// The most that a switch may send between two requests; before it is authenticated, much less.
const MAX_BYTES: usize = 128 << 20;
const MAX_GREETING_BYTES: usize = 4 << 10;
/// The frames of one port that may wait for an answer. That is the burst of its meter. Each port has its own
/// room, so that one guest can't crowd out another.
const MAX_FRAMES: usize = 4;
const SILENT: &str = "the switch does not answer";

pub struct Connection {
    reader: Reader,
    writer: WriteHalf<Pin<Box<dyn Stream>>>,
    xid: u32,
}

struct Reader {
    stream: ReadHalf<Pin<Box<dyn Stream>>>,
    buffer: Vec<u8>,
    received: usize,
    limit: usize,
    /// The reply to the latest echo request, until it is sent.
    echo: Vec<u8>,
    has_lost_flow: bool,
    /// The frames that guests have sent to the leader, by port.
    frames: BTreeMap<u16, Vec<Vec<u8>>>,
}

/// Whether the switch has refused a meter, or a flow whose meter is missing.
pub fn is_about_meter(error: &anyhow::Error) -> bool {
    error.downcast_ref().copied().is_some_and(SwitchError::is_about_meter)
}

impl Connection {
    /// Returns the datapath id that the switch claims.
    pub async fn greet(stream: Pin<Box<dyn Stream>>) -> Result<(Self, u64)> {
        let (stream, writer) = split(stream);
        let (buffer, echo, frames) = Default::default();
        let reader = Reader {
            stream,
            buffer,
            received: 0,
            limit: MAX_GREETING_BYTES,
            echo,
            has_lost_flow: false,
            frames,
        };
        let mut connection = Self { reader, writer, xid: 0 };
        let reply = connection.ask([Request::Hello], Request::Features).await?;
        let Reply::Features { datapath_id } = reply else { bail!("the switch did not name its bridge") };
        connection.reader.limit = MAX_BYTES;
        // From here on, the switch sends the frames of guests. They must not count toward the greeting.
        connection.post(vec![Request::SetConfig]).await?;
        Ok((connection, datapath_id))
    }

    pub async fn dump(&mut self) -> Result<Vec<FlowStats>> {
        let (mut all, mut reply) = (Vec::new(), self.ask([], Request::Dump { table: None }).await?);
        loop {
            let Reply::Flows { flows, more } = reply else { bail!("the switch did not list its flows") };
            all.extend(flows);
            if !more {
                return Ok(all);
            }
            reply = timeout(DEADLINE, self.reader.reply_to(self.xid)).await.ok().context(SILENT)??;
        }
    }

    pub async fn dump_meters(&mut self) -> Result<Meters> {
        let (mut all, mut reply) = (Meters::default(), self.ask([], Request::DumpMeters).await?);
        loop {
            let Reply::Meters { dropped, more } = reply else { bail!("the switch did not list its meters") };
            all.0.extend(dropped);
            if !more {
                return Ok(all);
            }
            reply = timeout(DEADLINE, self.reader.reply_to(self.xid)).await.ok().context(SILENT)??;
        }
    }

    /// Sends requests that have no answer, and waits for their refusals.
    pub async fn send(&mut self, requests: Vec<Request<'_>>) -> Result<()> {
        self.ask(requests, Request::Barrier).await.map(drop)
    }

    /// The same without waiting. The next answer brings out their refusals.
    pub async fn post(&mut self, requests: Vec<Request<'_>>) -> Result<()> {
        let mut bytes = take(&mut self.reader.echo);
        requests.iter().for_each(|request| request.encode(0, &mut bytes));
        Ok(timeout(DEADLINE, self.writer.write_all(&bytes)).await.ok().context(SILENT)??)
    }

    /// Opens a bundle and fills it. The barrier brings out each refusal: a commit would skip those flows.
    pub async fn prepare(&mut self, mut changes: Vec<Request<'_>>) -> Result<()> {
        changes.insert(0, Request::OpenBundle);
        let prepared = self.send(changes).await;
        if prepared.as_ref().is_err_and(is_about_meter) {
            self.discard().await?;
        }
        prepared
    }

    pub async fn commit(&mut self) -> Result<()> {
        self.ask([], Request::CommitBundle).await.map(drop)
    }

    pub async fn discard(&mut self) -> Result<()> {
        self.ask([], Request::DiscardBundle).await.map(drop)
    }

    /// Waits until there is something for [`Self::attend`] or [`Self::take_frames`]. Cancel safe.
    pub async fn news(&mut self) -> Result<()> {
        while self.reader.echo.is_empty() && !self.reader.has_lost_flow && self.reader.frames.is_empty() {
            if let Some(Decoded { reply: Reply::Error(error), .. }) = self.reader.next().await? {
                return Err(error.into());
            }
        }
        Ok(())
    }

    /// Answers an echo request. Returns whether the switch has reported the removal of a flow.
    pub async fn attend(&mut self) -> Result<bool> {
        self.post(Vec::new()).await?;
        Ok(take(&mut self.reader.has_lost_flow))
    }

    /// The frames that guests have sent to the leader, by port. Only bridges with a subnet have any.
    pub fn take_frames(&mut self) -> BTreeMap<u16, Vec<Vec<u8>>> {
        take(&mut self.reader.frames)
    }

    async fn ask<'a>(
        &mut self,
        before: impl IntoIterator<Item = Request<'a>>,
        last: Request<'a>,
    ) -> Result<Reply> {
        let mut bytes = take(&mut self.reader.echo);
        self.xid = self.xid % u32::MAX + 1;
        before.into_iter().for_each(|request| request.encode(0, &mut bytes));
        last.encode(self.xid, &mut bytes);
        self.reader.received = 0;
        let deadline = DEADLINE + Duration::from_millis(bytes.len() as u64 / SLOWEST_BYTES_PER_MS);
        // A switch stops reading while its errors are not read.
        let sending = async { self.writer.write_all(&bytes).await.map_err(anyhow::Error::from) };
        let both = futures::future::try_join(sending, self.reader.reply_to(self.xid));
        Ok(timeout(deadline, both).await.ok().context(SILENT)??.1)
    }
}

impl Reader {
    async fn reply_to(&mut self, xid: u32) -> Result<Reply> {
        let mut refusal = None;
        loop {
            let Some(found) = self.next().await? else { continue };
            if let Reply::Error(error) = found.reply {
                // After a meter, the remaining answers are read too.
                let first = *refusal.get_or_insert(error);
                ensure!(first.is_about_meter(), first);
            }
            if found.xid == xid {
                return refusal.map_or(Ok(found.reply), |error| Err(error.into()));
            }
        }
    }

    fn keep(&mut self, port: u16, frame: Vec<u8>) {
        if frame.len() <= MAX_FRAME_BYTES
            && (self.frames.len() < MAX_PORTS || self.frames.contains_key(&port))
        {
            let waiting = self.frames.entry(port).or_default();
            waiting.extend((waiting.len() < MAX_FRAMES).then_some(frame));
        }
    }

    /// `None` for a message that the switch has sent by itself. Cancel safe.
    async fn next(&mut self) -> Result<Option<Decoded>> {
        let message = loop {
            if let Some(message) = decode(&self.buffer)? {
                break message;
            }
            self.buffer.reserve(4096);
            ensure!(self.stream.read_buf(&mut self.buffer).await? > 0, "the switch closed the connection");
        };
        self.buffer.drain(..message.length);
        if let Reply::PacketIn { port, frame } = message.reply {
            // Guests must not end the connection, so their frames do not count.
            ensure!(self.limit == MAX_BYTES, "the switch sent a frame before it was asked to");
            self.keep(port, frame);
            return Ok(None);
        }
        self.received += message.length;
        ensure!(self.received <= self.limit, "the switch sent more than {} bytes at once", self.limit);
        match &message.reply {
            Reply::Echo(body) => {
                self.echo.clear();
                Request::EchoReply(body).encode(message.xid, &mut self.echo);
            }
            Reply::FlowRemoved { .. } => self.has_lost_flow = true,
            Reply::Hello | Reply::EchoReply | Reply::PacketIn { .. } | Reply::Other => {}
            Reply::Error(_)
            | Reply::Features { .. }
            | Reply::Flows { .. }
            | Reply::Meters { .. }
            | Reply::Barrier
            | Reply::Bundle => {
                return Ok(Some(message));
            }
        }
        Ok(None)
    }
}
