// Computes the positions of pools and hosts. Each pool is a circle with its star-center in the middle.

import { compareNames } from "../text.js";

const TAU = 2 * Math.PI;
/** With more pools, the pool-center moves to the middle and all pools are drawn small. */
const FEW_POOLS = 4;
/** More hosts than these leave no room for horizontal labels. */
const FEW_HOSTS = 10;
const CAPTION_HEIGHT = 44;

/** Returns the pools, the hosts by name, and the box around them. */
export function layout(stars, poolCenter, isNarrow) {
  const largest = Math.max(...stars.map((star) => star.members.length));
  const isCrowded = largest > FEW_HOSTS;
  const isCompact = stars.length > 1 && (isNarrow || isCrowded || stars.length > FEW_POOLS);
  const ring = isCompact ? Math.max(54, largest * 1.8) : Math.max(84 + largest * 3, largest * 5.5);
  const [horizontalLabels, radialLabels] = isCompact ? [30, 16] : [50, 120];
  const radius = ring + (isCrowded ? radialLabels : horizontalLabels);
  const sorted = stars.toSorted((a, b) => compareNames(a.pool, b.pool));
  const pools = placePools(sorted, poolCenter, radius, isNarrow);
  const hosts = new Map(pools.flatMap((pool) => placeHosts(pool, ring)).map((it) => [it.host, it]));
  return { pools, hosts, radius, isCompact, isCrowded, box: boundingBox(pools, radius) };
}

/** A link between two hosts on one ring curves around the star-center. */
export function linkPath(from, to) {
  let control = { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
  if (from.pool === to.pool && from.pool.star.center && from.angle !== null && to.angle !== null) {
    const between = (from.angle + to.angle + (Math.abs(from.angle - to.angle) > TAU / 2 ? TAU : 0)) / 2;
    control = polar(from.pool, between, 0.8 * Math.hypot(from.x - from.pool.x, from.y - from.pool.y));
  }
  return `M${coordinates(from)}Q${coordinates(control)} ${coordinates(to)}`;
}

export function polar(origin, angle, distance) {
  return { x: origin.x + Math.cos(angle) * distance, y: origin.y + Math.sin(angle) * distance };
}

/** Places the pools on the smallest ellipse on which they don't overlap. */
function placePools(stars, poolCenter, radius, isNarrow) {
  const isMany = stars.length > FEW_POOLS;
  const outer = stars.filter((star) => !isMany || star.pool !== poolCenter);
  const stretch = isNarrow ? 0.9 : isMany ? 1.25 : 1.7;
  const points = stars.map((star) => {
    if (!outer.includes(star)) return { x: 0, y: 0 };
    const angle = TAU / 4 + (TAU * (outer.indexOf(star) + 0.5)) / outer.length;
    return { x: Math.cos(angle) * stretch, y: Math.sin(angle) };
  });
  const [width, height] = [2 * radius + (isMany || isNarrow ? 16 : 60), 2 * radius + CAPTION_HEIGHT];
  const distance = (a, b) => Math.hypot((a.x - b.x) / width, (a.y - b.y) / height);
  const scale = 1 / Math.min(...points.flatMap((a, i) => points.slice(0, i).map((b) => distance(a, b))));
  const pools = stars.map((star, i) => ({ star, x: points[i].x * scale, y: points[i].y * scale }));
  const hub = pools.find((pool) => pool.star.pool === poolCenter) ?? pools[0];
  // `exit` is the direction in which links leave the pool.
  const exit = (pool) => (pool === hub ? Math.atan2(-pool.y, -pool.x) : Math.atan2(hub.y - pool.y, hub.x - pool.x));
  return pools.map((pool) => ({ ...pool, exit: exit(pool) }));
}

/**
 * Places the hosts on a ring with a gap toward the exit. The standby is above the gap, so that its links miss the
 * label below the center. A VLAN follows it.
 */
function placeHosts(pool, ring) {
  const { members, center, standby } = pool.star;
  const order = (it) => (it.host === standby ? 0 : it.gateway ? 1 : 2);
  const outer = members
    .filter(({ host }) => host !== center?.holder)
    .sort((a, b) => order(a) - order(b) || compareNames(a.host, b.host));
  const turn = Math.cos(pool.exit) > 0 ? -TAU : TAU;
  // Opposite the exit, the links of a single host would run through the center.
  const places = outer.length === 1 ? 4 : outer.length + 1;
  return members.map((member) => {
    const index = outer.indexOf(member);
    if (index < 0) return { ...member, pool, x: pool.x, y: pool.y, angle: null };
    const share = center ? (index + 1) / places : (index + 0.5) / outer.length;
    const angle = pool.exit + turn * share;
    return { ...member, pool, ...polar(pool, angle, ring), angle };
  });
}

function boundingBox(pools, radius) {
  const extent = (values, before, after) => {
    const start = Math.min(...values) - radius - before;
    return [start, Math.max(...values) + radius + after - start];
  };
  const [x, width] = extent(
    pools.map((pool) => pool.x),
    12,
    12,
  );
  const [y, height] = extent(
    pools.map((pool) => pool.y),
    CAPTION_HEIGHT + 4,
    12,
  );
  return { x, y, width, height };
}

export const coordinates = ({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`;
