//! Words who can newly reach whom after a change of a firewall, and who no longer can.

use std::{cmp::Reverse, collections::BTreeSet};

use asterism_api::v1;
use asterism_client::output::table::counted;
use asterism_firewall::{Difference, End, Machine, Passage, Reason};
use asterism_model::{
    Listing,
    firewall::{Firewall, Mac},
};

use crate::admin::read::firewall::{Recorded, label};

/// Two versions of a firewall, which have the same VMs.
pub struct Reach<'a> {
    old: &'a Firewall,
    new: &'a Firewall,
    difference: Difference,
}

/// Connections that a change allows.
pub struct Opening {
    pub impact: v1::VmImpact,
    /// Whether the changed rule or default says just that.
    pub is_spelled_out: bool,
}

impl<'a> Reach<'a> {
    pub fn of(old: &'a Firewall, new: &'a Firewall, has_outside: bool) -> Self {
        Self { old, new, difference: Difference::between(old, new, has_outside) }
    }

    pub fn has_losses(&self) -> bool {
        let Difference { closed, restricted, is_too_large, .. } = &self.difference;
        !closed.is_empty() || !restricted.is_empty() || *is_too_large
    }

    pub fn openings(&self) -> Vec<Opening> {
        let (Self { new, difference, .. }, mut all) = (self, Vec::new());
        let mut add = |vms: Vec<Mac>, text: String, is_spelled_out| {
            all.push(Opening { impact: impact_on(new, vms, text, false), is_spelled_out });
        };
        let (spelled_out, hidden): (Vec<_>, Vec<_>) =
            difference.opened.iter().partition(|it| self.is_spelled_out(it));
        for (passages, is_spelled_out) in [(hidden, false), (spelled_out, true)] {
            let reasons = BTreeSet::from_iter(passages.iter().map(|passage| name(&passage.reason)));
            let reasons = Listing::from_iter(reasons);
            if !reasons.is_empty() {
                let text = format!("connections become allowed by {reasons} ({})", self.describe(&passages));
                add(vms(&passages), text, is_spelled_out);
            }
        }
        if !difference.freed.is_empty() {
            let text = "VMs may send from further addresses, and get what the rules allow to these";
            add(difference.freed.iter().copied().collect(), text.into(), true);
        }
        if difference.is_too_large {
            let text =
                "the firewall is too large to list all that changes, so any connection may be affected";
            add(new.members.keys().copied().collect(), text.into(), false);
        }
        all
    }

    /// Switches count allowed connections only as hits, so the texts have those of the rules that allow less.
    pub fn losses(&self, recorded: &Recorded) -> Vec<v1::VmImpact> {
        let (Difference { closed, restricted, .. }, mut all) = (&self.difference, Vec::new());
        let hits = |reason: &Reason| match reason {
            Reason::Rule(rule) => Some(recorded.hits.get(rule).copied().unwrap_or(0)),
            Reason::Default => Some(recorded.default_hits),
            Reason::Dhcp | Reason::BetweenRouters | Reason::NotRouter | Reason::UndeclaredAddress => None,
        };
        let mut closed = Vec::from_iter(closed);
        closed.sort_by_key(|passage| (Reverse(hits(&passage.reason)), &passage.reason));
        let reasons = closed.chunk_by(|one, other| one.reason == other.reason).map(|alike| {
            let hits = hits(&alike[0].reason).map(|hits| format!(" ({})", counted(hits, "hit")));
            name(&alike[0].reason) + &hits.unwrap_or_default()
        });
        let mut reasons = Vec::from_iter(reasons);
        reasons.dedup();
        let reasons = Listing::from_iter(reasons);
        if !reasons.is_empty() {
            let passages = self.describe(&closed);
            let text =
                format!("connections may be refused that are now allowed by {reasons}, namely {passages}");
            all.push(impact_on(self.old, vms(&closed), text, true));
        }
        if !restricted.is_empty() {
            let text = "VMs may lose connections, since the addresses that they may use change";
            all.push(impact_on(self.old, restricted.iter().copied(), text.into(), true));
        }
        all
    }

    /// A rule for IP addresses does not show that it matches VMs too.
    fn is_spelled_out(&self, passage: &Passage) -> bool {
        let [old, new] = [self.old, self.new].map(Firewall::policy);
        match &passage.reason {
            Reason::Rule(name) => {
                let [old, new] = [old, new].map(|policy| policy.rules.iter().find(|rule| rule.name == *name));
                old != new && !passage.is_by_address
            }
            Reason::Default => old.default != new.default,
            Reason::Dhcp | Reason::BetweenRouters | Reason::NotRouter | Reason::UndeclaredAddress => {
                old.routers != new.routers
            }
        }
    }

    /// Such as `web -> db tcp/22; all VMs, outside -> db any`.
    fn describe(&self, passages: &[&Passage]) -> String {
        /// More would not be read. The VMs of all passages are listed after the text.
        const SHOWN: usize = 5;
        let text =
            |it: &&Passage| format!("{} -> {} {}", self.names(&it.from), self.names(&it.to), it.ports());
        let more = (passages.len() > SHOWN).then(|| format!("and {} more", passages.len() - SHOWN));
        Vec::from_iter(passages.iter().take(SHOWN).map(text).chain(more)).join("; ")
    }

    fn names(&self, machines: &BTreeSet<Machine>) -> Listing<String> {
        let members = &self.new.members;
        let has_all_vms =
            members.len() > 2 && members.keys().all(|mac| machines.contains(&Machine::Mac(*mac)));
        let has_all_outside = machines.contains(&Machine::Outside(None));
        let names = machines.iter().map(|machine| match *machine {
            Machine::Mac(mac) if has_all_vms && members.contains_key(&mac) => (0, "all VMs".into()),
            Machine::Mac(mac) => (0, label(self.new, End { mac: Some(mac), ip: None })),
            Machine::Outside(Some(prefix)) if !has_all_outside => (1, format!("{prefix} outside")),
            Machine::Outside(_) => (1, "outside".into()),
        });
        BTreeSet::from_iter(names).into_iter().map(|(_, name)| name).collect()
    }
}

/// An impact on those of these addresses that belong to VMs.
pub fn impact_on(
    firewall: &Firewall,
    macs: impl IntoIterator<Item = Mac>,
    text: String,
    disconnects: bool,
) -> v1::VmImpact {
    let members = macs.into_iter().filter(|mac| firewall.members.contains_key(mac));
    let vms = BTreeSet::from_iter(members.map(|mac| firewall.label(mac)));
    v1::VmImpact { text, disconnects, vms: vms.into_iter().collect() }
}

fn vms(passages: &[&Passage]) -> Vec<Mac> {
    let machines = passages.iter().flat_map(|passage| passage.from.union(&passage.to));
    machines.filter_map(|machine| if let Machine::Mac(mac) = machine { Some(*mac) } else { None }).collect()
}

fn name(reason: &Reason) -> String {
    match reason {
        Reason::Rule(rule) => format!("rule {rule}"),
        Reason::Default => "the default".into(),
        Reason::Dhcp | Reason::BetweenRouters | Reason::NotRouter | Reason::UndeclaredAddress => {
            "the rights of routers".into()
        }
    }
}
