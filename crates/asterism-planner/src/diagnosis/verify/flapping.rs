//! Adds up the brief outages of a host's tunnels. Each alone is too short for an alarm.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{Detection, Host, HostId, NetworkId, problem::Harm};

use super::{Inspector, Kind, Place, Severity};
use crate::{
    base::timing,
    layout::{budget::wanted_ms, links::Fabric},
};

/// Fewer outages are separate faults. A lower value would call one or two failures flapping, and a higher one
/// would report a bad link later.
const MIN_FLAPPING_OUTAGES: usize = 3;

/// How long a tunnel of the host has been down when BFD reports it: three intervals.
pub(super) fn detection_time(host: &Host) -> Duration {
    Duration::from_millis(host.min_bfd_ms.max(wanted_ms(Detection::Normal)).into()) * 3
}

impl Inspector<'_> {
    pub(super) fn inspect_flapping(&mut self, fabric: &Fabric<'_>) {
        let network = fabric.network().id;
        if !self.view.evidence.interruptions.concerns(network) {
            return;
        }
        for (host, uplinks) in fabric.links() {
            if let Some(outages) = self.describe_outages(network, host, &uplinks) {
                self.report_flapping(network, [host, uplinks[0]], &format!("its path to the root {outages}"));
            }
        }
        // Both ends see a direct tunnel fail. The one with more such tunnels is to blame.
        let outages_of =
            |pair: [HostId; 2]| Some((pair, self.describe_outages(network, pair[0], &pair[1..])?));
        let pairs = Vec::from_iter(fabric.direct_links().filter_map(outages_of));
        let mut counts: BTreeMap<HostId, usize> = BTreeMap::new();
        pairs.iter().flat_map(|(pair, _)| pair).for_each(|end| *counts.entry(*end).or_default() += 1);
        for ([one, other], outages) in pairs {
            let [host, peer] = if counts[&other] > counts[&one] { [other, one] } else { [one, other] };
            self.report_flapping(
                network,
                [host, peer],
                &format!("its tunnel to {} {outages}", self.label(peer)),
            );
        }
    }

    /// The end of a sentence about a flapping path; `None` unless the host has often been without all of
    /// these peers at once.
    fn describe_outages(&self, network: NetworkId, host: HostId, peers: &[HostId]) -> Option<String> {
        let now = self.view.now;
        let outages = self.view.evidence.interruptions.of_all(network, host, peers, now);
        let unnoticed = detection_time(self.state.hosts().get(&host)?);
        let total: Duration = outages.iter().map(|it| it.ended.since(it.began) + unnoticed).sum();
        let is_flapping = outages.len() >= MIN_FLAPPING_OUTAGES
            && total >= timing::FLAPPING_TOTAL
            && now < outages.last()?.ended + timing::FLAPPING_OVER;
        is_flapping.then(|| {
            format!("failed {} times within a minute, for up to {} s in all", outages.len(), total.as_secs())
        })
    }

    fn report_flapping(&mut self, network: NetworkId, [host, peer]: [HostId; 2], what: &str) {
        let place = Place { peer: Some(peer), ..Place::network(network).at(host) };
        let text = format!("{}: {what}", self.label(host));
        self.report_harmful(
            Harm::Loss,
            place.problem(Severity::Degraded, Kind::Flapping, text, String::new()),
        );
    }
}
