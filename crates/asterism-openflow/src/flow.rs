//! A flow, whose cookie is its digest: tables are compared by their cookies, without decoding a flow.

use std::{fmt, sync::Arc};

use crate::{
    Action, FlowStats, Match,
    wire::{digest, matching, sized},
};

const APPLY_ACTIONS: u8 = 4;
const METER: u8 = 6;

/// Drops the packets above a rate. It allows a burst of half a second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Meter {
    pub id: u32,
    pub packets_per_s: u32,
}

/// Its copies share their parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flow {
    cookie: u64,
    table: u8,
    priority: u16,
    pub(crate) reports_removal: bool,
    /// 0 for no end.
    pub(crate) lifetime_s: u16,
    meter: Option<Meter>,
    matches: Arc<[Match]>,
    actions: Arc<[Action]>,
}

impl Flow {
    /// Each field may occur once, in any order. The actions must fit into a message of 64 KiB.
    pub fn new(table: u8, priority: u16, mut matches: Vec<Match>, actions: Vec<Action>) -> Self {
        matches.retain(|bits| bits.mask != 0);
        matches.sort_unstable_by_key(|bits| bits.field);
        let (matches, actions) = (matches.into(), actions.into());
        Self {
            cookie: 0,
            table,
            priority,
            reports_removal: false,
            lifetime_s: 0,
            meter: None,
            matches,
            actions,
        }
        .with_cookie()
    }

    /// The switch sends [`crate::Reply::FlowRemoved`] when this flow is deleted.
    pub fn reporting_removal(self) -> Self {
        Self { reports_removal: true, ..self }.with_cookie()
    }

    /// The switch removes this flow so long after it was last added.
    pub fn expiring(self, lifetime_s: u16) -> Self {
        Self { lifetime_s, ..self }
    }

    /// The meter acts before the actions. The switch must have it before it gets the flow.
    pub fn metered(self, meter: Meter) -> Self {
        Self { meter: Some(meter), ..self }.with_cookie()
    }

    pub fn meter(&self) -> Option<Meter> {
        self.meter
    }

    /// The meter of its [`Action::Controller`].
    pub fn controller_meter(&self) -> Option<Meter> {
        self.actions
            .iter()
            .find_map(|it| if let Action::Controller(meter) = it { Some(*meter) } else { None })
    }

    /// Its highest bits are 01, so it is neither a small number nor the reserved one.
    pub fn cookie(&self) -> u64 {
        self.cookie
    }

    pub fn table(&self) -> u8 {
        self.table
    }

    pub fn priority(&self) -> u16 {
        self.priority
    }

    pub fn matches(&self) -> &[Match] {
        &self.matches
    }

    pub fn actions(&self) -> &[Action] {
        &self.actions
    }

    /// Whether a dumped flow is this one, unedited. An edit can keep the cookie, but can't change the match.
    pub fn is_shown_by(&self, found: &FlowStats) -> bool {
        let mut instructions = Vec::with_capacity(found.instructions.len());
        self.encode_instructions(&mut instructions);
        (found.cookie, found.table, found.priority) == (self.cookie, self.table, self.priority)
            && found.timeouts_s == (0, self.lifetime_s)
            && found.instructions == instructions
    }

    /// Writes the match and the instructions.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        matching(out, |out| self.matches.iter().for_each(|bits| bits.encode(out)));
        self.encode_instructions(out);
    }

    fn encode_instructions(&self, out: &mut Vec<u8>) {
        if let Some(meter) = self.meter {
            sized(out, [0, METER], |out| out.extend(meter.id.to_be_bytes()));
        }
        if !self.actions.is_empty() {
            sized(out, [0, APPLY_ACTIONS], |out| {
                out.extend([0; 4]);
                self.actions.iter().for_each(|action| action.encode(out));
            });
        }
    }

    fn with_cookie(self) -> Self {
        let mut bytes = Vec::with_capacity(256);
        bytes.extend([self.table, u8::from(self.reports_removal)]);
        bytes.extend(self.priority.to_be_bytes());
        self.encode(&mut bytes);
        bytes.extend(self.meter.iter().flat_map(|meter| meter.packets_per_s.to_be_bytes()));
        Self { cookie: (digest(&bytes) >> 2) | (1 << 62), ..self }
    }
}

/// As `ovs-ofctl add-flow` takes it.
impl fmt::Display for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cookie={:#x},table={},priority={},", self.cookie, self.table, self.priority)?;
        if self.reports_removal {
            f.write_str("send_flow_rem,")?;
        }
        if self.lifetime_s != 0 {
            write!(f, "hard_timeout={},", self.lifetime_s)?;
        }
        self.matches.iter().try_for_each(|bits| write!(f, "{bits},"))?;
        let Some((first, others)) = self.actions.split_first() else { return f.write_str("actions=drop") };
        let meter = self.meter.map(|meter| format!("meter:{},", meter.id)).unwrap_or_default();
        write!(f, "actions={meter}{first}")?;
        others.iter().try_for_each(|action| write!(f, ",{action}"))
    }
}
