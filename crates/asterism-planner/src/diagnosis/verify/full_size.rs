//! Whether packets of full size have passed the tunnels that a change touches.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{Host, HostId, NetworkId, NetworkState, PrivateNetwork};

use crate::{
    evidence::{
        Evidence,
        paths::{End, Fault, pair_of, tag_size, tunnel_pairs},
    },
    layout::{links::Fabric, participants::Participants},
};

const TEST_IN_PROGRESS: &str = "packets of full size are being tested";

/// Why a change is not verified yet; `None` if no test of full-size packets holds it up. The change has
/// `changed` some networks and `hosts`, and `moved` the centers of other networks. Paths that can't be
/// measured hold up nothing.
pub fn unproven_mtu(
    state: &NetworkState,
    evidence: &Evidence,
    changed: &BTreeSet<NetworkId>,
    moved: &BTreeSet<NetworkId>,
    hosts: &BTreeSet<HostId>,
) -> Option<String> {
    let (measured, members) = (&evidence.measured, Participants::of(state));
    measured.hosts.keys().find(|host| measured.expects(**host))?;
    // A host is often drained because its paths are bad.
    let hosts = Vec::from_iter(hosts.iter().filter_map(|id| members.get(*id)).filter(|it| it.is_eligible()));
    let mut checks = BTreeMap::new();
    for network in state.networks().values() {
        let (is_changed, is_moved) = (changed.contains(&network.id), moved.contains(&network.id));
        if is_changed || is_moved || hosts.iter().any(|host| network.spans(host)) {
            let revisions = hosts
                .iter()
                .map(|host| host.revision)
                .chain(state.topology(network.id).map(|it| it.revision));
            if revisions.fold(network.revision, u64::max) > measured.revision {
                return Some(TEST_IN_PROGRESS.into());
            }
            let check =
                MtuCheck { evidence, members: &members, network, is_changed, is_moved, hosts: &hosts };
            checks.entry((state.owner_id(network.id), network.mtu, is_changed, is_moved)).or_insert(check);
        }
    }
    checks.values().find_map(MtuCheck::unproven)
}

/// The check of one network, which stands for all with the same tunnels and MTU.
struct MtuCheck<'a> {
    evidence: &'a Evidence,
    members: &'a Participants<'a>,
    network: &'a PrivateNetwork,
    is_changed: bool,
    is_moved: bool,
    hosts: &'a [&'a Host],
}

impl MtuCheck<'_> {
    fn unproven(&self) -> Option<String> {
        let fabric = Fabric::of(self.members, self.members.state().tunnel_owner(self.network.id)?)?;
        let mut tunnels =
            tunnel_pairs(&fabric).filter(|ends| ends.iter().all(|end| self.evidence.answers(*end)));
        tunnels.find_map(|ends| self.unproven_tunnel(&fabric, ends))
    }

    fn unproven_tunnel(&self, fabric: &Fabric<'_>, ends: [HostId; 2]) -> Option<String> {
        let (state, measured, network) = (self.members.state(), &self.evidence.measured, self.network);
        let pair = pair_of(state, network, ends)?;
        let is_named = |host: HostId| self.hosts.iter().any(|it| it.id == host);
        // A change of another host can't mend a sick one.
        let is_bystander = |end: &End| {
            measured.sick.contains_key(end)
                && !is_named(end.host)
                && fabric.topology().stars.values().all(|star| star.center.holder != end.host)
        };
        let is_touched = (self.is_moved || ends.into_iter().any(is_named)) && !pair.iter().any(is_bystander);
        let history = &measured.paths.get(&pair).filter(|_| self.is_changed || is_touched)?.history;
        if !history.drops(network.mtu + tag_size(network)) {
            return measured.awaits(&pair).then(|| TEST_IN_PROGRESS.into());
        }
        let [one, other] = ends.map(|host| state.host_label(host));
        let mut text = format!(
            "network {}: packets of its MTU {} do not pass between {one} and {other}",
            network.name, network.mtu
        );
        if let Some(Fault::Limit { largest, is_exact: true }) = history.fault() {
            text += &format!("; the largest MTU that passes is {}", largest - tag_size(network));
        }
        Some(text)
    }
}
