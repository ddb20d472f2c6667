//! What a flow does with a packet. `ovs-actions(7)` describes each action.
//!
//! Of the encodings of an action, this is the one that a switch returns in a dump.

use std::fmt;

use crate::{
    Field, Match, Meter,
    wire::{GROUP_ID, pad, sized},
};

const NORMAL: u32 = 0xffff_fffa;
const PUSH_VLAN: u8 = 17;
const POP_VLAN: u8 = 18;
const GROUP: u8 = 22;
const SET_FIELD: u8 = 25;
const NO_TABLE: u8 = 0xff;

// Open vSwitch's numbers for its own actions.
const REG_MOVE: u8 = 6;
const REG_LOAD: u8 = 7;
const RESUBMIT_TABLE: u8 = 14;
const OUTPUT_REG: u8 = 15;
const CT: u8 = 35;
const CONTROLLER2: u8 = 37;
const CLONE: u8 = 42;
const LEARN2: u8 = 45;

/// No output returns a packet to the port that it came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Output(u16),
    /// To the port in the low 16 bits of a register.
    OutputTo(Field),
    /// Forwards as a learning switch.
    Normal,
    /// Runs the best flow of a table, if there is one, and returns.
    Call(u8),
    Set(Match),
    /// Copies the low bits of a field.
    Move {
        from: Field,
        to: Field,
        bits: u8,
    },
    /// Adds a tag of this Ethernet type.
    PushVlan(u16),
    PopVlan,
    /// Runs actions on a copy of the packet and its registers.
    Clone(Vec<Self>),
    /// Looks the connection up, and continues in a table.
    Track {
        zone: u16,
        table: u8,
    },
    /// Stores the connection, in place of one in the other direction. Its mark is the low 32 bits of a field.
    Commit {
        zone: u16,
        mark: Field,
    },
    Learn(Box<Learn>),
    /// Looks the packet up in the datapath again, and continues as [`crate::Request::SetRecirculation`] says.
    Recirculate,
    /// Sends the frame to the controller as [`crate::Reply::PacketIn`], unless the meter drops it.
    ///
    /// A switch takes such a flow also without the meter, as when it restores its flows after a restart. The
    /// flow then has no limit until it is added again.
    Controller(Meter),
}

/// Makes the switch add a flow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Learn {
    pub table: u8,
    pub priority: u16,
    pub cookie: u64,
    /// The most flows with this cookie in the table; at least 1.
    pub limit: u32,
    /// Counts from the last time that the flow was learned; 0 for no end.
    pub lifetime_s: u16,
    /// Its lowest bit tells whether the flow was within the limit.
    pub result: Option<Field>,
    pub specs: Vec<Spec>,
}

/// A part of a learned flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spec {
    /// It matches this value.
    Is(Field, u128),
    /// It matches if `field` has the value that `from` has now.
    Equals { field: Field, from: Field },
    /// It sets this value.
    Set(Field, u128),
    /// It sets the low bits of `field` to the value that `from` has now.
    Load { field: Field, from: Field },
}

impl Action {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Output(port) => output(out, u32::from(*port)),
            Self::Move { from, to, bits } => extension(out, REG_MOVE, |out| {
                out.extend([0, *bits, 0, 0, 0, 0]);
                out.extend([*from, *to].map(Field::older_header).as_flattened());
            }),
            Self::PushVlan(kind) => padded(out, [0, PUSH_VLAN], |out| out.extend(kind.to_be_bytes())),
            Self::Recirculate => sized(out, [0, GROUP], |out| out.extend(GROUP_ID.to_be_bytes())),
            Self::PopVlan => padded(out, [0, POP_VLAN], |_| {}),
            Self::Clone(actions) => extension(out, CLONE, |out| {
                out.extend([0; 6]);
                actions.iter().for_each(|action| action.encode(out));
            }),
            Self::Normal => output(out, NORMAL),
            Self::Controller(meter) => extension(out, CONTROLLER2, |out| {
                const METER_PROPERTY: u8 = 5;
                out.extend([0; 6]);
                sized(out, [0, METER_PROPERTY], |out| out.extend(meter.id.to_be_bytes()));
            }),
            Self::OutputTo(field) => extension(out, OUTPUT_REG, |out| {
                out.extend([0, 15]);
                out.extend(field.header(false));
                out.extend([0xff, 0xff]);
            }),
            // 0xfff8 keeps the packet's port.
            Self::Call(table) => extension(out, RESUBMIT_TABLE, |out| out.extend([0xff, 0xf8, *table])),
            Self::Set(bits) if bits.is_masked() => load(out, *bits),
            Self::Set(bits) => padded(out, [0, SET_FIELD], |out| bits.encode(out)),
            Self::Track { zone, table } => track(out, *zone, *table, None),
            Self::Commit { zone, mark } => track(out, *zone, NO_TABLE, Some(*mark)),
            Self::Learn(learn) => extension(out, LEARN2, |out| learn.encode(out)),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Output(port) => write!(f, "output:{port}"),
            Self::OutputTo(field) => write!(f, "output:{field}[0..15]"),
            Self::Move { from, to, bits } => write!(f, "move:{from}[0..{0}]->{to}[0..{0}]", bits - 1),
            Self::PushVlan(kind) => write!(f, "push_vlan:{kind:#x}"),
            Self::Recirculate => write!(f, "group:{GROUP_ID}"),
            Self::PopVlan => f.write_str("pop_vlan"),
            Self::Clone(actions) => {
                write!(f, "clone({})", Vec::from_iter(actions.iter().map(Self::to_string)).join(","))
            }
            Self::Normal => f.write_str("NORMAL"),
            Self::Controller(meter) => write!(f, "controller(meter_id={})", meter.id),
            Self::Call(table) => write!(f, "resubmit(,{table})"),
            Self::Set(bits) => write!(f, "set_field:{}->{}", bits.text(), bits.field),
            Self::Track { zone, table } => write!(f, "ct(table={table},zone={zone})"),
            Self::Commit { zone, mark } => {
                write!(f, "ct(commit,force,zone={zone},exec(move:{mark}[0..31]->ct_mark[]))")
            }
            Self::Learn(learn) => {
                let Learn { table, priority, cookie, limit, lifetime_s, result, specs } = &**learn;
                write!(f, "learn(table={table},priority={priority},cookie={cookie:#x},limit={limit}")?;
                write!(f, ",hard_timeout={lifetime_s}")?;
                result.iter().try_for_each(|field| write!(f, ",result_dst={field}[0]"))?;
                specs.iter().try_for_each(|spec| write!(f, ",{spec}"))?;
                f.write_str(")")
            }
        }
    }
}

impl Learn {
    fn encode(&self, out: &mut Vec<u8>) {
        const WRITE_RESULT: u8 = 4;
        out.extend([0; 2]);
        out.extend(self.lifetime_s.to_be_bytes());
        out.extend(self.priority.to_be_bytes());
        out.extend(self.cookie.to_be_bytes());
        out.extend([0, self.result.map_or(0, |_| WRITE_RESULT), self.table, 0, 0, 0, 0, 0]);
        out.extend(self.limit.to_be_bytes());
        out.extend([0; 4]);
        out.extend(self.result.into_iter().flat_map(Field::older_header));
        self.specs.iter().for_each(|spec| spec.encode(out));
    }
}

impl Spec {
    fn encode(self, out: &mut Vec<u8>) {
        const IMMEDIATE: u8 = 0x20;
        const LOAD: u8 = 0x08;
        let kind = if matches!(self, Self::Set(..) | Self::Load { .. }) { LOAD } else { 0 };
        let whole = |field: Field| field.older_header().into_iter().chain([0, 0]);
        match self {
            Self::Is(field, value) | Self::Set(field, value) => {
                out.extend([kind | IMMEDIATE, 8 * field.bytes()]);
                out.extend(&value.to_be_bytes()[16 - usize::from(field.bytes().next_multiple_of(2))..]);
                out.extend(whole(field));
            }
            Self::Equals { field, from } | Self::Load { field, from } => {
                out.extend([kind, 8 * from.bytes()]);
                out.extend(whole(from).chain(whole(field)));
            }
        }
    }
}

impl fmt::Display for Spec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Is(field, value) => write!(f, "{field}[]={value:#x}"),
            Self::Equals { field, from } if from.bytes() < field.bytes() => {
                write!(f, "{field}[0..{}]={from}[]", 8 * from.bytes() - 1)
            }
            Self::Equals { field, from } => write!(f, "{field}[]={from}[]"),
            Self::Set(field, value) => write!(f, "load:{value:#x}->{field}[]"),
            Self::Load { field, from } => write!(f, "load:{from}[]->{field}[0..{}]", 8 * from.bytes() - 1),
        }
    }
}

fn output(out: &mut Vec<u8>, port: u32) {
    sized(out, [0, 0], |out| out.extend(port.to_be_bytes().into_iter().chain([0; 8])));
}

fn track(out: &mut Vec<u8>, zone: u16, table: u8, commit: Option<Field>) {
    const COMMIT_AND_FORCE: u8 = 3;
    extension(out, CT, |out| {
        out.extend([0, commit.map_or(0, |_| COMMIT_AND_FORCE), 0, 0, 0, 0]);
        out.extend(zone.to_be_bytes());
        out.extend([table, 0, 0, 0, 0, 0]);
        if let Some(mark) = commit {
            Action::Move { from: mark, to: Field::CtMark, bits: 32 }.encode(out);
        }
    });
}

/// OpenFlow 1.4 can't set a part of a field. This takes one action for each run of up to 64 bits.
fn load(out: &mut Vec<u8>, Match { field, value, mut mask }: Match) {
    while mask != 0 {
        let offset = mask.trailing_zeros();
        let length = (mask >> offset).trailing_ones().min(64);
        let run = ((1 << length) - 1) << offset;
        extension(out, REG_LOAD, |out| {
            out.extend((((offset << 6) | (length - 1)) as u16).to_be_bytes());
            out.extend(field.older_header());
            out.extend((((value & run) >> offset) as u64).to_be_bytes());
        });
        mask &= !run;
    }
}

fn extension(out: &mut Vec<u8>, subtype: u8, body: impl FnOnce(&mut Vec<u8>)) {
    padded(out, [0xff, 0xff], |out| {
        // Nicira's vendor number.
        out.extend([0, 0, 0x23, 0x20, 0, subtype]);
        body(out);
    });
}

fn padded(out: &mut Vec<u8>, kind: [u8; 2], body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    sized(out, kind, |out| {
        body(out);
        pad(out, start);
    });
}
