//! Summarises direct links, since 64 hosts have too many to list or draw.

use asterism_api::v1::{self, LinkState};

use super::table::first_names;
use crate::view::shape::is_mesh;

/// The links of a mesh of 12 hosts.
const MAX_DRAWN: usize = 66;
/// The most peers that are named for one host.
const NAMED_PEERS: usize = 3;

fn direct_links(topology: &v1::Topology) -> impl Iterator<Item = &v1::Link> {
    topology.links.iter().filter(|link| link.is_direct)
}

fn is_crowded(topology: &v1::Topology) -> bool {
    direct_links(topology).count() > MAX_DRAWN
}

/// The links of a drawing. Of many direct links, only those that are down.
pub fn drawn_links(topology: &v1::Topology) -> impl Iterator<Item = &v1::Link> {
    let is_crowded = is_crowded(topology);
    topology
        .links
        .iter()
        .filter(move |link| !(is_crowded && link.is_direct) || link.state() == LinkState::Down)
}

/// A caption for a drawing that omits links.
pub fn omission(topology: &v1::Topology) -> Option<String> {
    summary(topology).filter(|_| is_crowded(topology)).map(|it| format!("{it}; only failed ones are drawn"))
}

/// `35 of 36 direct links up, 1 down`; `None` without direct links.
pub fn summary(topology: &v1::Topology) -> Option<String> {
    let count = |state| direct_links(topology).filter(|link| link.state() == state).count();
    let (all, down, unknown) =
        (direct_links(topology).count(), count(LinkState::Down), count(LinkState::Unknown));
    let what = if is_mesh(topology) { "direct links" } else { "probes" };
    let mut parts = vec![format!("{} of {all} {what} up", all - down - unknown)];
    parts.extend((down > 0).then(|| format!("{down} down")));
    parts.extend((unknown > 0).then(|| format!("{unknown} unknown")));
    (all > 0).then(|| parts.join(", "))
}

/// The problems of a host's direct links. A dead host is marked itself, and not at each of its peers.
pub fn remark(topology: &v1::Topology, member: &v1::Member) -> Option<String> {
    let own = || direct_links(topology).filter(|link| link.from == member.host || link.to == member.host);
    if is_mesh(topology) && !topology.links.is_empty() && own().next().is_none() {
        return Some("✗ left out".into());
    }
    let members = topology.stars.iter().flat_map(|star| &star.members);
    let dead: Vec<&String> =
        members.filter(|it| it.health() == v1::Health::Dead).map(|it| &it.host).collect();
    let peers: Vec<String> = own()
        .filter(|link| {
            link.state() == LinkState::Down && !dead.contains(&&link.from) && !dead.contains(&&link.to)
        })
        .map(|link| if link.from == member.host { link.to.clone() } else { link.from.clone() })
        .collect();
    (!peers.is_empty()).then(|| format!("✗ no direct path to {}", first_names(&peers, NAMED_PEERS)))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use crate::output::{
        dot,
        fixture::{grid, mesh_of, probing_pools, three_pools},
        svg, tree,
    };

    #[test]
    fn the_tree_of_a_mesh_names_live_pairs_without_a_path() {
        let down = [["p1/b", "p3/a"], ["p1/a", "p2/c"]];
        expect![[""]].assert_eq(&tree::render(&mesh_of(three_pools(), &down)));
    }

    #[test]
    fn the_tree_of_a_probed_mesh_shows_the_stars() {
        expect![[""]].assert_eq(&tree::render(&probing_pools()));
    }

    #[test]
    fn a_small_mesh_is_drawn_with_all_links_and_no_roles() {
        let mesh = mesh_of(grid(2, 3), &[]);
        assert_eq!(dot::render(&mesh).matches(" -- ").count(), 15);
        let svg = svg::render(&mesh);
        assert_eq!(svg.matches(": up</title>").count(), 15);
        assert!(!svg.contains("root") && !svg.contains("star-center") && !svg.contains("unknown"), "{svg}");
    }

    #[test]
    fn a_large_mesh_shows_only_its_failed_links() {
        let mesh = mesh_of(grid(4, 16), &[["pool-01/host-02", "pool-03/host-07"]]);
        let (dot, svg) = (dot::render(&mesh), svg::render(&mesh));
        assert_eq!((dot.matches(" -- ").count(), svg.matches("</title></path>").count()), (1, 1));
        assert!([dot, svg].iter().all(|text| text.contains("2015 of 2016 direct links up, 1 down")));
        assert_eq!(tree::render(&mesh).lines().count(), 2 + 4 + 64);
    }
}
