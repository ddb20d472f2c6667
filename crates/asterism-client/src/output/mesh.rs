//! Summarises direct links, since 64 hosts have too many to list or draw.

use std::collections::BTreeSet;

use asterism_api::v1::{self, LinkState};

use super::table::first_names;
use crate::view::{shape::is_mesh, topology::bad_path};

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

fn hosts_with(topology: &v1::Topology, health: v1::Health) -> BTreeSet<&String> {
    let members = topology.stars.iter().flat_map(|star| &star.members);
    members.filter(|member| member.health() == health).map(|member| &member.host).collect()
}

/// A link that was never up is unknown, and so is a link of a silent host. Only the first is a fault.
fn is_faulty(link: &v1::Link, alive: &BTreeSet<&String>) -> bool {
    match link.state() {
        LinkState::Down => true,
        LinkState::Unknown => alive.contains(&link.from) && alive.contains(&link.to),
        LinkState::Up | LinkState::Drained => false,
    }
}

/// The links of a drawing. Of many direct links, only the faulty ones.
pub fn drawn_links(topology: &v1::Topology) -> impl Iterator<Item = &v1::Link> {
    let (is_crowded, alive) = (is_crowded(topology), hosts_with(topology, v1::Health::Alive));
    topology.links.iter().filter(move |link| {
        !(is_crowded && link.is_direct) || is_faulty(link, &alive) || bad_path(link).is_some()
    })
}

/// A caption for a drawing that omits links.
pub fn omission(topology: &v1::Topology) -> Option<String> {
    summary(topology).filter(|_| is_crowded(topology)).map(|it| format!("{it}; only faulty ones are drawn"))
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
    let is_own = |link: &&v1::Link| link.from == member.host || link.to == member.host;
    let mut links: Vec<&v1::Link> = direct_links(topology).filter(is_own).collect();
    if links.is_empty() {
        return (is_mesh(topology) && !topology.links.is_empty()).then(|| "✗ left out".into());
    }
    let [alive, dead] = [v1::Health::Alive, v1::Health::Dead].map(|health| hosts_with(topology, health));
    links.retain(|link| is_faulty(link, &alive) && !dead.contains(&link.from) && !dead.contains(&link.to));
    let peer = |link: &&v1::Link| if link.from == member.host { link.to.clone() } else { link.from.clone() };
    let peers = first_names(&Vec::from_iter(links.iter().map(peer)), NAMED_PEERS);
    if links.iter().any(|link| link.state() == LinkState::Down) {
        Some(format!("✗ no direct path to {peers}"))
    } else {
        (!links.is_empty()).then(|| format!("? no direct path to {peers} so far"))
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::output::{
        dot,
        fixture::{grid, mesh_of, probing_pools, three_pools},
        svg, tree,
    };

    #[test]
    fn the_tree_of_a_mesh_names_live_pairs_without_a_path() {
        let down = [["p1/b", "p3/a"], ["p1/a", "p2/c"]];
        expect![[r#"
            blue: vxlan, VNI 100, MTU 1400, mesh
            pool p1
            ├─ p1/a  10.20.1.1
            ├─ p1/b  10.20.1.2  [✗ no direct path to p3/a]
            └─ p1/c  10.20.1.3  [drained]
            pool p2
            ├─ p2/a  10.20.2.1
            ├─ p2/b  10.20.2.2
            └─ p2/c  10.20.2.3  [✗ dead]
            pool p3
            ├─ p3/a  10.20.3.1  [✗ no direct path to p1/b]
            ├─ p3/b  10.20.3.2
            └─ p3/c  10.20.3.3  [? unreachable]
            34 of 36 direct links up, 2 down
        "#]]
        .assert_eq(&tree::render(&mesh_of(three_pools(), &down)));
    }

    #[test]
    fn the_tree_of_a_probed_mesh_shows_the_stars() {
        expect![[r#"
            blue: vxlan, VNI 100, MTU 1400, single
            ★ p1/a  10.20.1.1  root of p1 (preferred, since 2026-02-25T06:13:20Z)
            ├─ p1/b  10.20.1.2  [✗ no direct path to p3/a]
            ├─ p1/c  10.20.1.3  [drained]
            ├─ ✦ p2/a  10.20.2.1  star-center of p2 (the previous one died, since 2026-02-25T06:13:20Z)
            │  ├─ p2/b  10.20.2.2
            │  └─ p2/c  10.20.2.3  [✗ dead, ✗ link to p2/a is down]
            └─ ✦ p3/b  10.20.3.2  star-center of p3 (the first, since 2026-02-25T06:13:20Z)
               ├─ p3/a  10.20.3.1  [✗ no direct path to p1/b]
               └─ p3/c  10.20.3.3  [? unreachable, ? link to p3/b is unknown]
            27 of 28 probes up, 1 down
            → converting to mesh: probing the direct paths while the stars carry the traffic
        "#]]
        .assert_eq(&tree::render(&probing_pools()));
    }

    #[test]
    fn a_link_that_was_never_up_is_shown_unless_its_host_is_silent() {
        let mut mesh = mesh_of(grid(1, 20), &[]);
        mesh.links[0].set_state(v1::LinkState::Unknown);
        assert!(tree::render(&mesh).contains("no direct path to pool-01/host-02 so far"));
        assert_eq!(drawn_links(&mesh).count(), 1);
        mesh.stars[0].members[0].set_health(v1::Health::Unreachable);
        assert_eq!(drawn_links(&mesh).count(), 0);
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
