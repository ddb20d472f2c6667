//! What a controller knows about the flows of a bridge, and how they differ from its table.

use std::collections::BTreeMap;

use asterism_openflow::{Flow, FlowStats, Request};

use crate::{is_learned, table::layout::OWN_MAC};

/// Follows one connection. A change needs no new dump, since the mirror also knows what was committed.
#[derive(Debug, Default)]
pub struct Mirror {
    /// Ordered by cookie.
    wanted: Vec<Flow>,
    /// Each cookie on the switch, in order, and whether it stands for one unedited flow of ours.
    shown: Vec<(u64, bool)>,
    has_dumped: bool,
}

impl Mirror {
    pub fn want(&mut self, mut table: Vec<Flow>) {
        // Most of a compiled table is in order already, which this sort makes use of.
        table.sort_by_key(Flow::cookie);
        table.dedup_by_key(|flow| flow.cookie());
        self.wanted = table;
    }

    pub fn table(&self) -> &[Flow] {
        &self.wanted
    }

    /// Returns whether somebody else has changed flows. The first dump can't tell.
    pub fn observe(&mut self, dump: &[FlowStats]) -> bool {
        let mut shown = BTreeMap::new();
        for found in dump.iter().filter(|flow| !is_learned(flow)) {
            let is_intact =
                self.wanted(found.cookie).map_or(self.has(found.cookie), |it| it.is_shown_by(found));
            shown.entry(found.cookie).and_modify(|is_alone| *is_alone = false).or_insert(is_intact);
        }
        let shown = Vec::from_iter(shown);
        let is_edited = self.has_dumped && shown != self.shown;
        (self.shown, self.has_dumped) = (shown, true);
        is_edited
    }

    /// Deletions first. Other flows are left alone, and keep their counters.
    pub fn difference(&self) -> Vec<Request<'_>> {
        let (mut wrong, mut missing, mut shown) = (Vec::new(), Vec::new(), self.shown.iter().peekable());
        for flow in &self.wanted {
            let mut has_it = false;
            while let Some(&(cookie, is_intact)) = shown.next_if(|(cookie, _)| *cookie <= flow.cookie()) {
                has_it = is_intact && cookie == flow.cookie();
                wrong.extend((!has_it).then_some(cookie));
            }
            missing.extend((!has_it).then_some(flow));
        }
        wrong.extend(shown.map(|(cookie, _)| cookie));
        let is_metered = missing.iter().any(|flow| flow.meter().is_some());
        let group = is_metered.then_some(Request::SetRecirculation { table: OWN_MAC });
        let deletions = wrong.into_iter().map(|cookie| Request::Delete { cookie });
        deletions.chain(group).chain(missing.into_iter().map(Request::Add)).collect()
    }

    /// The switch has acknowledged the difference.
    pub fn commit(&mut self) {
        self.shown = self.wanted.iter().map(|flow| (flow.cookie(), true)).collect();
    }

    fn wanted(&self, cookie: u64) -> Option<&Flow> {
        self.wanted.get(self.wanted.binary_search_by_key(&cookie, Flow::cookie).ok()?)
    }

    /// Whether the switch has the flow with this cookie, unedited.
    pub fn has(&self, cookie: u64) -> bool {
        self.shown.binary_search(&(cookie, true)).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flow(priority: u16) -> Flow {
        Flow::new(0, priority, Vec::new(), Vec::new())
    }

    fn dumped(priority: u16) -> FlowStats {
        FlowStats { priority, cookie: flow(priority).cookie(), ..FlowStats::default() }
    }

    fn delete(priority: u16) -> Request<'static> {
        Request::Delete { cookie: flow(priority).cookie() }
    }

    #[track_caller]
    fn assert_difference(mirror: &Mirror, expected: &[Request<'_>]) {
        assert_eq!(format!("{:?}", mirror.difference()), format!("{expected:?}"));
    }

    #[test]
    fn only_the_difference_is_written_and_it_is_no_edit() {
        let mut mirror = Mirror::default();
        mirror.want(vec![flow(1), flow(2)]);
        assert!(!mirror.observe(&[dumped(1), dumped(2)]));
        assert_difference(&mirror, &[]);
        mirror.want(vec![flow(2), flow(3)]);
        assert!(!mirror.observe(&[dumped(1), dumped(2)]));
        assert_difference(&mirror, &[delete(1), Request::Add(&flow(3))]);
        mirror.commit();
        assert_difference(&mirror, &[]);
        assert!(!mirror.observe(&[dumped(2), dumped(3)]));
    }

    #[test]
    fn each_edit_is_reported_once_and_repaired_also_by_a_new_leader() {
        let (ours, edited) = (flow(1), FlowStats { instructions: vec![1], ..dumped(1) });
        for (dump, repair) in [
            (vec![], vec![Request::Add(&ours)]),
            (vec![dumped(1), dumped(9)], vec![delete(9)]),
            (vec![edited], vec![delete(1), Request::Add(&ours)]),
            (vec![dumped(1), dumped(1)], vec![delete(1), Request::Add(&ours)]),
        ] {
            for has_seen_it_intact in [true, false] {
                let mut mirror = Mirror::default();
                mirror.want(vec![flow(1)]);
                if has_seen_it_intact {
                    mirror.observe(&[dumped(1)]);
                }
                assert_eq!([mirror.observe(&dump), mirror.observe(&dump)], [has_seen_it_intact, false]);
                assert_difference(&mirror, &repair);
            }
        }
    }
}
