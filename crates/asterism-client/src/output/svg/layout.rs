//! Positions pools and hosts. The root's pool is in the middle of a ring of the other pools. In each pool,
//! the star-center is in the middle and the other hosts are on orbits around it. A mesh has no pool
//! and no host in the middle.

use std::{collections::BTreeMap, f64::consts::TAU};

use asterism_api::v1;

use crate::view::{shape::is_mesh, topology::root_of};

/// Distance from a star-center to its first orbit, and from one orbit to the next.
const FIRST_ORBIT: f64 = 78.0;
const ORBIT_STEP: f64 = 58.0;
/// Space along an orbit for a host and its name.
const HOST_ARC: f64 = 62.0;
/// Space between the outermost host and the region's edge, for the names of host and pool.
const MARGIN: f64 = 50.0;
/// Space between regions, for a pool's name.
const GAP: f64 = 64.0;
/// With two outer pools, their angle below the horizontal, in radians.
const PAIR_SLOPE: f64 = TAU / 13.0;
const UP: f64 = -TAU / 4.0;
const DOWN: f64 = TAU / 4.0;
/// Candidate directions for a pool's name. The first clear one is used.
const REGION_LABELS: [f64; 4] = [UP, DOWN, UP + TAU / 8.0, UP - TAU / 8.0];
/// Candidate directions for a star-center's name.
const CENTER_LABELS: [f64; 6] =
    [DOWN, UP, DOWN - TAU / 8.0, DOWN + TAU / 8.0, UP + TAU / 8.0, UP - TAU / 8.0];
/// A direction is clear if it is this far from every link, in radians.
const CLEAR: f64 = TAU / 12.0;
/// Keeps rounding errors, which differ between machines, from changing the layout.
const MARGIN_OF_ERROR: f64 = 1e-6;
/// How many rotations of an orbit are tried to keep hosts off the links between stars.
const ROTATIONS: u32 = 48;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    pub x: f64,
    pub y: f64,
}

impl Point {
    pub fn at(center: Self, angle: f64, distance: f64) -> Self {
        Self { x: center.x + angle.cos() * distance, y: center.y + angle.sin() * distance }
    }

    fn angle_to(self, other: Self) -> f64 {
        (other.y - self.y).atan2(other.x - self.x)
    }
}

/// A pool's region.
#[derive(Debug, Clone, Copy)]
pub struct Region {
    pub center: Point,
    pub radius: f64,
    /// The direction of the pool's name, outside the region.
    pub label: f64,
}

/// A host's position.
#[derive(Debug, Clone, Copy)]
pub struct Place {
    pub point: Point,
    /// The direction of the host's name, clear of links.
    pub label: f64,
}

#[derive(Debug, Default)]
pub struct Layout {
    /// In the order of the topology's stars.
    pub regions: Vec<Region>,
    /// By `pool/host`.
    pub hosts: BTreeMap<String, Place>,
}

/// The layout of a topology around the point (0, 0).
pub fn of(topology: &v1::Topology) -> Layout {
    let middle = middle_star(topology);
    let radii: Vec<f64> = topology.stars.iter().map(radius).collect();
    let centers = if is_mesh(topology) { ring(&radii) } else { centers(&radii, middle) };
    let mut layout = Layout::default();
    for (index, star) in topology.stars.iter().enumerate() {
        // The directions of this star's links to other stars.
        let links: Vec<f64> = centers
            .iter()
            .enumerate()
            .filter(|(other, _)| {
                *other != index && (is_mesh(topology) || index == middle || *other == middle)
            })
            .map(|(_, other)| centers[index].angle_to(*other))
            .collect();
        place_hosts(&mut layout.hosts, star, centers[index], &links);
        let label = clearest(&REGION_LABELS, &links);
        layout.regions.push(Region { center: centers[index], radius: radii[index], label });
    }
    layout
}

/// The pool-center, or the first pool where there is none.
fn middle_star(topology: &v1::Topology) -> usize {
    let root = root_of(topology);
    let is_middle =
        |star: &v1::Star| root.is_some() && star.center.as_ref().map(|center| center.holder.as_str()) == root;
    topology.stars.iter().position(is_middle).unwrap_or(0)
}

fn centers(radii: &[f64], middle: usize) -> Vec<Point> {
    let origin = Point { x: 0.0, y: 0.0 };
    let outer: Vec<usize> = (0..radii.len()).filter(|index| *index != middle).collect();
    let mut centers = vec![origin; radii.len()];
    let Some(largest) = outer.iter().map(|index| radii[*index]).reduce(f64::max) else { return centers };
    let count = real(outer.len());
    // Far enough from the middle, and from each other.
    let from_middle = radii[middle] + largest + GAP;
    let from_neighbours =
        if outer.len() > 1 { (largest + GAP / 2.0) / (TAU / count / 2.0).sin() } else { 0.0 };
    let distance = from_middle.max(from_neighbours);
    let is_pair = outer.len() == 2;
    for (position, index) in outer.into_iter().enumerate() {
        let angle = match (is_pair, position) {
            // Two outer pools go to the lower right and left, because screens are wide.
            (true, 0) => PAIR_SLOPE,
            (true, _) => TAU / 2.0 - PAIR_SLOPE,
            (false, _) => UP + TAU * real(position) / count,
        };
        centers[index] = Point::at(origin, if count < 1.5 { -PAIR_SLOPE } else { angle }, distance);
    }
    centers
}

/// The centers of pools that are all on one ring.
fn ring(radii: &[f64]) -> Vec<Point> {
    let step = TAU / real(radii.len().max(2));
    let room = radii.iter().copied().fold(0.0, f64::max) + GAP / 2.0;
    let distance = if radii.len() > 1 { room / (step / 2.0).sin() } else { 0.0 };
    let center = |index| Point::at(Point { x: 0.0, y: 0.0 }, UP + step * (real(index) - 0.5), distance);
    (0..radii.len()).map(center).collect()
}

/// How many hosts an orbit holds.
fn capacity(orbit: usize) -> usize {
    let room = TAU * orbit_radius(orbit) / HOST_ARC;
    // The value is small and positive, so the cast is safe.
    room as usize
}

fn orbit_radius(orbit: usize) -> f64 {
    FIRST_ORBIT + ORBIT_STEP * real(orbit)
}

/// The number of hosts on each orbit.
fn orbits(mut hosts: usize) -> Vec<usize> {
    let mut orbits = Vec::new();
    while hosts > 0 {
        let here = hosts.min(capacity(orbits.len()));
        orbits.push(here);
        hosts -= here;
    }
    orbits
}

fn radius(star: &v1::Star) -> f64 {
    match orbits(around(star).count()).len() {
        0 => MARGIN + 20.0,
        orbits => orbit_radius(orbits - 1) + MARGIN,
    }
}

/// All hosts but the one in the middle.
fn around(star: &v1::Star) -> impl Iterator<Item = &v1::Member> {
    let center = star.center.as_ref().map(|center| center.holder.as_str());
    star.members.iter().filter(move |member| Some(member.host.as_str()) != center)
}

fn place_hosts(hosts: &mut BTreeMap<String, Place>, star: &v1::Star, middle: Point, links: &[f64]) {
    let orbits = orbits(around(star).count());
    let is_crowded = orbits.len() > 1;
    let mut center_links = links.to_vec();
    let mut members = around(star);
    for (orbit, count) in orbits.into_iter().enumerate() {
        let step = TAU / real(count);
        let first = clearest_rotation(step, count, links);
        for (position, member) in members.by_ref().take(count).enumerate() {
            let angle = first + step * real(position);
            center_links.push(angle);
            let point = Point::at(middle, angle, orbit_radius(orbit));
            // Names point away from the link, unless they would overlap the next orbit.
            let label = if is_crowded { DOWN } else { angle };
            hosts.insert(member.host.clone(), Place { point, label });
        }
    }
    if let Some(center) = &star.center {
        let label = clearest(&CENTER_LABELS, &center_links);
        hosts.insert(center.holder.clone(), Place { point: middle, label });
    }
}

/// The first direction that is clear of all links, or else the clearest.
fn clearest(directions: &[f64], links: &[f64]) -> f64 {
    let clearance = |direction: f64| links.iter().map(|link| between(direction, *link)).fold(TAU, f64::min);
    let mut best = (f64::MIN, DOWN);
    for direction in directions {
        let clear = clearance(*direction).min(CLEAR);
        if clear > best.0 + MARGIN_OF_ERROR {
            best = (clear, *direction);
        }
    }
    best.1
}

/// The rotation of an orbit that keeps its hosts farthest from the links. Without links, the first host is at
/// the top.
fn clearest_rotation(step: f64, count: usize, links: &[f64]) -> f64 {
    let clearance = |first: f64| {
        let hosts = (0..count).map(|position| first + step * real(position));
        hosts.flat_map(|host| links.iter().map(move |link| between(host, *link))).fold(TAU, f64::min)
    };
    let mut best = (clearance(UP), UP);
    for rotation in 1..ROTATIONS {
        let first = UP + step * f64::from(rotation) / f64::from(ROTATIONS);
        let clear = clearance(first);
        if clear > best.0 + MARGIN_OF_ERROR {
            best = (clear, first);
        }
    }
    best.1
}

/// The angle between two directions.
fn between(a: f64, b: f64) -> f64 {
    let apart = (a - b).rem_euclid(TAU);
    apart.min(TAU - apart)
}

/// Counts of pools and hosts are far below 2^52.
fn real(count: usize) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::fixture::{grid, mesh_of, three_pools};

    fn distance(a: Point, b: Point) -> f64 {
        (a.x - b.x).hypot(a.y - b.y)
    }

    #[test]
    fn regions_never_overlap_and_hold_their_hosts() {
        let sizes = [(1, 1), (1, 64), (2, 3), (3, 9), (16, 4), (5, 40)];
        for topology in sizes
            .into_iter()
            .flat_map(|(pools, hosts)| [grid(pools, hosts), mesh_of(grid(pools, hosts), &[])])
        {
            let (pools, hosts) = (topology.stars.len(), topology.stars[0].members.len());
            let layout = of(&topology);
            for (index, a) in layout.regions.iter().enumerate() {
                for b in &layout.regions[index + 1..] {
                    assert!(distance(a.center, b.center) >= a.radius + b.radius, "{pools} x {hosts}");
                }
                for member in &topology.stars[index].members {
                    assert!(
                        distance(layout.hosts[&member.host].point, a.center) < a.radius,
                        "{pools} x {hosts}"
                    );
                }
            }
        }
    }

    #[test]
    fn hosts_have_room() {
        let layout = of(&grid(2, 48));
        let places: Vec<Point> = layout.hosts.values().map(|place| place.point).collect();
        for (index, a) in places.iter().enumerate() {
            for b in &places[index + 1..] {
                assert!(distance(*a, *b) > 40.0);
            }
        }
    }

    #[test]
    fn the_roots_pool_is_in_the_middle() {
        let mut topology = three_pools();
        topology.stars.swap(0, 2);
        let layout = of(&topology);
        assert_eq!(layout.regions[2].center, Point { x: 0.0, y: 0.0 });
        assert_eq!(layout.hosts["p1/a"].point, layout.regions[2].center);
    }
}
