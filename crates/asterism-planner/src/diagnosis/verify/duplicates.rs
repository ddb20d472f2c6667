//! Reports test packets that arrive several times. VMs then get their frames twice too, but lose none.
//!
//! A path's duplicates count against the end that has more such paths inside its pool. If neither end has
//! any, they count against the link between their pools.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{Listing, PoolLink};

use super::{Harm, Inspector, Kind, Place, Problem};
use crate::evidence::paths::{End, MeasuredPath, Pair};

impl Inspector<'_> {
    pub(super) fn inspect_duplicates(&mut self, used: &BTreeMap<Pair, &MeasuredPath>) {
        let state = self.state;
        let link = |pair: &Pair| state.pool_link(pair[0].host, pair[1].host);
        let mut counts: BTreeMap<End, usize> = BTreeMap::new();
        for (pair, path) in &self.view.evidence.measured.paths {
            if path.history.has_duplicates() && link(pair).is_none() {
                pair.iter().for_each(|end| *counts.entry(*end).or_default() += 1);
            }
        }
        let mut peers: BTreeMap<End, Vec<End>> = BTreeMap::new();
        let mut links: BTreeSet<PoolLink> = BTreeSet::new();
        for (pair @ &[one, other], _) in used.iter().filter(|(_, path)| path.history.has_duplicates()) {
            let [end, peer] = if counts.get(&other) > counts.get(&one) { [other, one] } else { [one, other] };
            match link(pair).filter(|_| !counts.contains_key(&end)) {
                Some(link) => _ = links.insert(link),
                None => peers.entry(end).or_default().push(peer),
            }
        }
        for (end, peers) in peers {
            let peers = Listing::from_iter(peers.iter().map(|peer| self.label(peer.host)));
            let text =
                format!("{}: packets between it and {peers} arrive more than once", self.label(end.host));
            let remedy = format!(
                "check that the bond of {} matches its switch ports, and look for a loop or a mirror there",
                end.address
            );
            self.report_with(Harm::Risk, Kind::DuplicatePackets, Place::host(end.host), text, remedy);
        }
        for link in links {
            let text = format!(
                "the link between pools {} delivers packets more than once",
                state.pool_link_label(link)
            );
            let remedy = "look for a loop, a mirror or a redundant route between them".into();
            let problem = Place::default().problem(Harm::Risk, Kind::DuplicatePackets, text, remedy);
            self.verification.problems.push(Problem { pools: link.pools().into(), ..problem });
        }
    }
}
