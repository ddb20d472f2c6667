//! Finds the path between two hosts of a network, and the problems of `verify` that affect it.

use std::{collections::BTreeSet, iter};

use asterism_api::v1;

use crate::view::{
    shape::is_mesh,
    topology::{LinkView, is_inactive, is_probe, root_of, uplinks},
    trace::TunnelView,
};

pub enum Path<'a> {
    /// The hosts from source to destination.
    Whole(Vec<&'a str>),
    /// There is no path. These hosts should connect the two ends.
    Broken(BTreeSet<&'a str>),
}

impl<'a> Path<'a> {
    /// In a mesh, frames take the direct tunnel. In stars, they go up until a host is above both.
    pub fn between(topology: &'a v1::Topology, from: &'a str, to: &'a str) -> Self {
        if is_mesh(topology) && from != to {
            let connects = |link: &&v1::Link| [[from, to], [to, from]].contains(&[&link.from, &link.to]);
            let works =
                topology.links.iter().find(connects).is_some_and(|it| it.state() != v1::LinkState::Down);
            return if works { Self::Whole(vec![from, to]) } else { Self::Broken([from, to].into()) };
        }
        let (up, down) = (path_to_root(topology, from), path_to_root(topology, to));
        let Some(common) = up.iter().find_map(|host| down.iter().position(|other| other == host)) else {
            let ends = [up.last(), down.last()];
            if ends.into_iter().flatten().all(|host| uses_vlan(topology, host)) {
                return Self::Whole(up.iter().chain(down.iter().rev()).copied().collect());
            }
            let is_beyond = |link: &&v1::Link| ends.into_iter().flatten().any(|host| link.from == **host);
            let beyond = uplinks(topology).filter(is_beyond).map(|link| link.to.as_str());
            return Self::Broken(up.iter().chain(&down).copied().chain(beyond).collect());
        };
        let rising = up.into_iter().take_while(|host| *host != down[common]);
        Self::Whole(rising.chain(down[..=common].iter().rev().copied()).collect())
    }

    pub fn contains(&self, host: &str) -> bool {
        match self {
            Self::Whole(hosts) => hosts.contains(&host),
            Self::Broken(hosts) => hosts.contains(host),
        }
    }

    /// The tunnels in the direction of the frames. Of a broken path, all between its hosts.
    pub fn tunnels(&self, topology: &v1::Topology) -> Vec<TunnelView> {
        let tunnel = |link: &v1::Link, start: &str| {
            let LinkView { from, to, state_at_from, state_at_to, measurement, .. } = link.clone().into();
            if from == start {
                TunnelView { from, to, state_at_from, state_at_to, measurement }
            } else {
                let back = link.measurement.map(|it| v1::PathMeasurement {
                    lost: it.lost_back,
                    lost_back: it.lost,
                    ..it
                });
                TunnelView {
                    from: to,
                    to: from,
                    state_at_from: state_at_to,
                    state_at_to: state_at_from,
                    measurement: back.map(Into::into),
                }
            }
        };
        let links = topology.links.iter().filter(|link| !is_probe(link));
        let links = links.filter(|link| self.contains(&link.from) && self.contains(&link.to));
        let hop = |ends: &[&str]| {
            let link = links.clone().find(|link| ends.contains(&&*link.from) && ends.contains(&&*link.to))?;
            Some(tunnel(link, ends[0]))
        };
        match self {
            Self::Whole(hosts) => hosts.windows(2).filter_map(hop).collect(),
            Self::Broken(_) => links.map(|link| tunnel(link, &link.from)).collect(),
        }
    }

    /// Whether a problem is on the path. Of notes, only those count that describe the path itself.
    pub fn has(&self, problem: &v1::Problem) -> bool {
        use v1::problem::{Kind, Severity};
        let is_note = matches!(problem.severity(), Severity::Note | Severity::Unspecified);
        let uses_tunnels = !matches!(self, Self::Whole(hosts) if hosts.len() == 1);
        if is_note && !(uses_tunnels && matches!(problem.kind(), Kind::Detour | Kind::SmallMtu)) {
            return false;
        }
        if matches!(problem.kind(), Kind::SickHost | Kind::Saturated | Kind::DuplicatePackets)
            && !uses_tunnels
        {
            return false;
        }
        let ends: Vec<&str> =
            [&problem.host, &problem.peer].into_iter().flatten().map(String::as_str).collect();
        match (self, ends.as_slice()) {
            (Self::Broken(hosts), []) => {
                let is_in = |host: &str, pool| host.split_once('/').is_some_and(|(its, _)| its == pool);
                problem.pools.iter().all(|pool| hosts.iter().any(|host| is_in(host, pool)))
            }
            (Self::Broken(hosts), ends) => ends.iter().all(|end| hosts.contains(end)),
            (Self::Whole(hosts), [])
                if matches!(problem.kind(), Kind::LossyLink | Kind::SickPath | Kind::DuplicatePackets) =>
            {
                let pools = BTreeSet::from_iter(problem.pools.iter().map(String::as_str));
                hosts
                    .windows(2)
                    .any(|link| pools == link.iter().filter_map(|host| host.split('/').next()).collect())
            }
            // Any other problem of a whole pool or network does not affect a complete path.
            (Self::Whole(_), []) => false,
            // A host may be cut off from the root and still reach its neighbour.
            (Self::Whole(hosts), [host]) => problem.kind() != Kind::CutOff && hosts.contains(host),
            (Self::Whole(hosts), ends) => {
                hosts.windows(2).any(|link| ends.iter().all(|end| link.contains(end)))
            }
        }
    }
}

/// The host through which frames from this one reach the gateway's VLAN, or should do so.
pub fn gateway_for<'a>(topology: &'a v1::Topology, from: &'a str) -> &'a str {
    let top = path_to_root(topology, from).pop().filter(|top| uses_vlan(topology, top));
    top.or(root_of(topology)).unwrap_or(from)
}

fn uses_vlan(topology: &v1::Topology, host: &str) -> bool {
    let mut hosts = topology.gateway.iter().flat_map(|gateway| &gateway.hosts);
    hosts.any(|it| it.host == host && it.state() == v1::gateway_host::State::Active)
}

/// The path from a host toward the root, as far as the tunnels are up.
fn path_to_root<'a>(topology: &'a v1::Topology, from: &'a str) -> Vec<&'a str> {
    let next = |host: &&str| {
        let mut uplinks = uplinks(topology).filter(|link| link.from == **host);
        let used = uplinks.find(|link| !is_inactive(link) && link.state() != v1::LinkState::Down)?;
        Some(used.to.as_str())
    };
    // Links may form a cycle while centers change, so limit the length to the number of links.
    iter::successors(Some(from), next).take(topology.links.len() + 1).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::fixture::{dual_pools, mesh_of, probing_pools, three_pools};

    fn path(topology: &v1::Topology, from: &str, to: &str) -> String {
        match Path::between(topology, from, to) {
            Path::Whole(hosts) => hosts.join(" "),
            Path::Broken(hosts) => format!("{hosts:?}"),
        }
    }

    #[test]
    fn frames_go_up_until_a_host_is_above_both() {
        let topology = three_pools();
        assert_eq!(path(&topology, "p1/b", "p1/c"), "p1/b p1/a p1/c");
        assert_eq!(path(&topology, "p2/b", "p3/a"), "p2/b p2/a p1/a p3/b p3/a");
        assert_eq!(path(&topology, "p2/b", "p1/a"), "p2/b p2/a p1/a");
        assert_eq!(path(&topology, "p1/a", "p2/b"), "p1/a p2/a p2/b");
        assert_eq!(path(&topology, "p2/b", "p2/b"), "p2/b");
    }

    #[test]
    fn a_mesh_has_one_hop_and_no_detour() {
        let mesh = mesh_of(three_pools(), &[["p1/b", "p3/a"]]);
        assert_eq!(path(&mesh, "p3/a", "p2/b"), "p3/a p2/b");
        assert_eq!(path(&mesh, "p1/a", "p1/a"), "p1/a");
        assert_eq!(path(&mesh, "p3/a", "p1/b"), r#"{"p1/b", "p3/a"}"#);
    }

    #[test]
    fn probes_are_on_no_path() {
        for (from, to) in [("p1/b", "p3/a"), ("p2/b", "p3/a"), ("p2/c", "p1/b")] {
            assert_eq!(path(&probing_pools(), from, to), path(&three_pools(), from, to));
        }
    }

    #[test]
    fn frames_take_the_uplink_that_is_in_use() {
        assert_eq!(path(&dual_pools(), "p2/c", "p1/c"), "p2/c p2/b p2/a p1/a p1/c");
    }

    #[test]
    fn tunnels_are_listed_in_the_direction_of_the_frames() {
        let mut topology = three_pools();
        topology.links[1].set_state_at_from(v1::LinkState::Drained);
        let tunnels = Path::between(&topology, "p1/b", "p1/c").tunnels(&topology);
        let tunnels: Vec<_> = tunnels.iter().map(|it| [&it.from, &it.to, &it.state_at_to]).collect();
        assert_eq!(tunnels, [["p1/b", "p1/a", "up"], ["p1/a", "p1/c", "drained"]]);
    }

    #[test]
    fn problems_count_where_the_frames_pass() {
        use v1::problem::{Kind, Severity};
        let problem = |kind: Kind, host: Option<&str>, peer: Option<&str>| v1::Problem {
            kind: kind.into(),
            severity: Severity::Broken.into(),
            host: host.map(Into::into),
            peer: peer.map(Into::into),
            ..Default::default()
        };
        let topology = three_pools();
        let lost = problem(Kind::LinkDown, Some("p2/c"), Some("p2/a"));
        let refused = problem(Kind::FramesLost, Some("p2/b"), None);
        let no_center = problem(Kind::NoCenter, None, None);
        let cut_off = problem(Kind::CutOff, Some("p2/c"), None);

        let cut = Path::between(&topology, "p2/c", "p1/b");
        assert!(matches!(cut, Path::Broken(_)));
        assert!(cut.has(&lost) && cut.has(&no_center) && cut.has(&cut_off) && !cut.has(&refused));

        let passing = Path::between(&topology, "p2/b", "p1/b");
        assert!(passing.has(&refused) && !passing.has(&lost) && !passing.has(&no_center));
        let note = v1::Problem { severity: Severity::Note.into(), ..refused };
        assert!(!passing.has(&note));
        assert!(!Path::between(&topology, "p2/c", "p2/c").has(&cut_off), "VMs on one host");
    }
}
