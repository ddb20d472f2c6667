//! Encodes what a controller sends.

use crate::{
    Action, Flow, FlowStats, Meter,
    wire::{ALL_TABLES, FLOW_STATS, GROUP_ID, METER_STATS, VERSION, VERSION_BITMAP, kind, matching, sized},
};

const ADD: u8 = 0;
const MODIFY: u8 = 1;
const DELETE_METER: u8 = 2;
const DELETE: u8 = 3;
const DELETE_STRICT: u8 = 4;

/// Additions and deletions go into the open bundle, which is atomic and ordered. An addition replaces a flow
/// with the same table, priority and match.
#[derive(Debug, Clone, Copy)]
pub enum Request<'a> {
    Hello,
    /// Without it, a service connection is not told about removed flows, and gets no frames.
    SetConfig,
    Features,
    Echo,
    EchoReply(&'a [u8]),
    Barrier,
    Dump {
        table: Option<u8>,
    },
    OpenBundle,
    /// The switch skips a flow that it has refused, and commits the rest. So wait for a barrier first.
    CommitBundle,
    DiscardBundle,
    Add(&'a Flow),
    Delete {
        cookie: u64,
    },
    DeleteExactly(&'a FlowStats),
    DeleteAll,
    /// Defines [`Action::Recirculate`], as a group with one bucket that the datapath selects by a hash.
    SetRecirculation {
        table: u8,
    },
    /// Makes the switch run the actions on this frame. Both must fit into a message of 64 KiB.
    PacketOut {
        actions: &'a [Action],
        frame: &'a [u8],
    },
    DumpMeters,
    /// These three take effect at once, since no bundle can contain them.
    AddMeter(Meter),
    ModifyMeter(Meter),
    /// Also deletes the flows that use it.
    DeleteMeter {
        id: u32,
    },
}

impl Request<'_> {
    /// Appends the message. Its replies and errors carry `xid`.
    pub fn encode(&self, xid: u32, out: &mut Vec<u8>) {
        let mut plain = |kind, body: &[u8]| message(out, kind, xid, |out| out.extend(body));
        let all = FlowMod {
            command: DELETE,
            cookie: None,
            table: ALL_TABLES,
            priority: 0,
            flags: 0,
            lifetime_s: 0,
        };
        match *self {
            Self::Hello => plain(kind::HELLO, &[0, VERSION_BITMAP, 0, 8, 0, 0, 0, 1 << VERSION]),
            Self::SetConfig => plain(kind::SET_CONFIG, &[0, 0, 0, 128]),
            Self::Features => plain(kind::FEATURES, &[]),
            Self::Echo => plain(kind::ECHO, &[]),
            Self::EchoReply(body) => plain(kind::ECHO_REPLY, body),
            Self::Barrier => plain(kind::BARRIER, &[]),
            Self::OpenBundle => plain(kind::BUNDLE_CONTROL, &bundle(0)),
            Self::CommitBundle => plain(kind::BUNDLE_CONTROL, &bundle(4)),
            Self::DiscardBundle => plain(kind::BUNDLE_CONTROL, &bundle(6)),
            Self::Dump { table } => message(out, kind::MULTIPART, xid, |out| {
                out.extend([0, FLOW_STATS, 0, 0, 0, 0, 0, 0, table.unwrap_or(ALL_TABLES), 0, 0, 0]);
                // Any port, group and cookie.
                out.extend([0xff; 8]);
                out.extend([0; 20]);
                match_all(out);
            }),
            Self::Add(flow) => {
                let (cookie, table, priority) = (Some(flow.cookie()), flow.table(), flow.priority());
                let (flags, lifetime_s) = (flow.reports_removal.into(), flow.lifetime_s);
                FlowMod { command: ADD, cookie, table, priority, flags, lifetime_s }.encode(
                    xid,
                    out,
                    |out| flow.encode(out),
                );
            }
            Self::Delete { cookie } => FlowMod { cookie: Some(cookie), ..all }.encode(xid, out, match_all),
            Self::DeleteExactly(&FlowStats { cookie, table, priority, ref matches, .. }) => {
                FlowMod { command: DELETE_STRICT, cookie: Some(cookie), table, priority, ..all }.encode(
                    xid,
                    out,
                    |out| matching(out, |out| out.extend(matches)),
                );
            }
            Self::SetRecirculation { table } => {
                bundled(out, kind::GROUP_MOD, xid, |out| recirculation(out, table))
            }
            Self::PacketOut { actions, frame } => {
                message(out, kind::PACKET_OUT, xid, |out| packet_out(out, actions, frame))
            }
            Self::DumpMeters => plain(
                kind::MULTIPART,
                &[0, METER_STATS, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0],
            ),
            Self::AddMeter(meter) => plain(kind::METER_MOD, &meter_mod(ADD, meter)),
            Self::ModifyMeter(meter) => plain(kind::METER_MOD, &meter_mod(MODIFY, meter)),
            Self::DeleteMeter { id } => {
                plain(kind::METER_MOD, [[0, DELETE_METER, 0, 0], id.to_be_bytes()].as_flattened())
            }
            Self::DeleteAll => all.encode(xid, out, match_all),
        }
    }
}

struct FlowMod {
    command: u8,
    cookie: Option<u64>,
    table: u8,
    priority: u16,
    flags: u8,
    lifetime_s: u16,
}

impl FlowMod {
    fn encode(&self, xid: u32, out: &mut Vec<u8>, rest: impl FnOnce(&mut Vec<u8>)) {
        let cookie_mask = if self.command != ADD && self.cookie.is_some() { u64::MAX } else { 0 };
        bundled(out, kind::FLOW_MOD, xid, |out| {
            out.extend(self.cookie.unwrap_or(0).to_be_bytes());
            out.extend(cookie_mask.to_be_bytes());
            out.extend([self.table, self.command, 0, 0]);
            out.extend(self.lifetime_s.to_be_bytes());
            out.extend(self.priority.to_be_bytes());
            // No buffer; any port and group.
            out.extend([0xff; 12]);
            out.extend([0, self.flags, 0, 0]);
            rest(out);
        });
    }
}

fn packet_out(out: &mut Vec<u8>, actions: &[Action], frame: &[u8]) {
    const NO_BUFFER: u32 = u32::MAX;
    const FROM_CONTROLLER: u32 = 0xffff_fffd;
    let mut encoded = Vec::new();
    actions.iter().for_each(|action| action.encode(&mut encoded));
    out.extend([NO_BUFFER, FROM_CONTROLLER].map(u32::to_be_bytes).as_flattened());
    out.extend(u16::try_from(encoded.len()).expect("callers limit the actions").to_be_bytes());
    out.extend([0; 6]);
    out.extend(encoded);
    out.extend(frame);
}

fn recirculation(out: &mut Vec<u8>, table: u8) {
    const ADD_OR_MODIFY: u8 = 0x80;
    const SELECT: u8 = 1;
    out.extend([ADD_OR_MODIFY, 0, SELECT, 0]);
    out.extend(GROUP_ID.to_be_bytes());
    // The bucket's length and weight. It watches no port and no group.
    out.extend([[0, 32, 0, 1], [0xff; 4], [0xff; 4], [0; 4]].as_flattened());
    Action::Call(table).encode(out);
}

fn meter_mod(command: u8, Meter { id, packets_per_s }: Meter) -> Vec<u8> {
    const PACKETS_BURST_AND_STATS: u8 = 0x0e;
    const DROP_BAND: [u8; 4] = [0, 1, 0, 16];
    let [id, rate, burst] = [id, packets_per_s, packets_per_s.div_ceil(2)].map(u32::to_be_bytes);
    [[0, command, 0, PACKETS_BURST_AND_STATS], id, DROP_BAND, rate, burst, [0; 4]].concat()
}

fn bundled(out: &mut Vec<u8>, kind: u8, xid: u32, body: impl FnOnce(&mut Vec<u8>)) {
    message(out, kind::BUNDLE_ADD, xid, |out| {
        out.extend(bundle(0));
        message(out, kind, xid, body);
    });
}

/// Bundle 1, atomic and ordered.
fn bundle(command: u8) -> [u8; 8] {
    [0, 0, 0, 1, 0, command, 0, 3]
}

fn match_all(out: &mut Vec<u8>) {
    matching(out, |_| {});
}

fn message(out: &mut Vec<u8>, kind: u8, xid: u32, body: impl FnOnce(&mut Vec<u8>)) {
    sized(out, [VERSION, kind], |out| {
        out.extend(xid.to_be_bytes());
        body(out);
    });
}
