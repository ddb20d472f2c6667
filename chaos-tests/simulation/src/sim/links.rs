//! The links between members and trunks: edits by hand, and planted bugs.

use asterism_model::{
    HostDiff, NetworkId,
    trunk::{Side, tag_of},
};
use asterism_testkit::host::VlanColumns;

use super::{Breakage, FaultKind, world::World};

impl World {
    /// Reads the links of all machines, and checks them if they have changed.
    pub fn survey_links(&mut self) {
        let machines = self.machines.iter().enumerate();
        let links =
            Vec::from_iter(machines.flat_map(|(number, it)| it.db.links().map(move |link| (number, link))));
        if links != self.links {
            self.links = links;
            self.judge("isolation", self.members_are_apart());
        }
    }

    /// Returns whether a running machine had a link.
    pub fn edit_link(&mut self, place: usize, what: usize) -> bool {
        let links = Vec::from_iter(self.links.iter().filter(|(machine, _)| self.machines[*machine].is_on()));
        let Some(&&(machine, link)) = links.get(place % links.len().max(1)) else { return false };
        // Whoever clears only the tags of two networks joins them in VLAN 0, as with any equal tags. No
        // controller can prevent that, so only the first edit of a run may be such a one.
        let is_first = !self.tally.faults.contains_key(&FaultKind::EditLink);
        let it = &mut self.machines[machine];
        self.trace.note(self.now, format_args!("the link of {} on {} is edited", link.member, it.label));
        match what % 5 {
            0 => it.db.delete_link_end(link.member_end),
            1 => it.db.delete_link_end(link.trunk_end),
            2 => it.db.edit_link(link, VlanColumns { has_mode: false, ..link.columns }),
            3 if is_first => it.db.edit_link(link, VlanColumns { tag: None, ..link.columns }),
            _ => it.db.edit_link(link, VlanColumns { tag: None, has_mode: false, ..link.columns }),
        }
        self.changed(machine);
        self.rewire();
        true
    }

    /// Applies a planted bug to the links that a transaction has added. Pictures do not show it.
    pub fn break_links(&mut self, machine: usize, diff: &HostDiff) {
        let (state, host) = (self.consensus.state(), &mut self.machines[machine].db);
        for &(member, _) in &diff.add_trunk_links {
            let Some(link) = host.link(member) else { continue };
            let is_repair = || diff.remove_ports.iter().any(|it| Side::Trunk.is_named(member, &it.name));
            let columns = match self.broken {
                Some(Breakage::TagsReused) => {
                    let deleted = (1..member.0).map(NetworkId).rfind(|id| !state.networks().contains_key(id));
                    VlanColumns::tagged(tag_of(deleted.unwrap_or(member)))
                }
                Some(Breakage::RepairsUntagged) if is_repair() => VlanColumns::default(),
                Some(Breakage::LinksUnlimited) => VlanColumns { trunks: None, ..link.columns },
                _ => continue,
            };
            host.edited_columns.insert(link.trunk_end, columns);
        }
    }
}
