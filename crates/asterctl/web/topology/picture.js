// Draws a network. Each pool, host and link is a link to the URL that selects it.

import { h } from "../dom.js";
import { href, route, withParams } from "../route.js";
import { harmOf } from "../store.js";
import { counted, isMesh, poolOf, shorten, term, vlanName, vmName } from "../text.js";
import { harmClasses, harmedFirst, note, vmHref } from "../widgets.js";
import { coordinates, layout, linkPath } from "./layout.js";
import { hostMark, legend, linkState, memberState, vlanMark } from "./marks.js";

export const narrowScreen = matchMedia("(max-width: 640px)");
/** Characters for the names of a host's VMs. */
const VM_NAMES = 14;
/** Stands for the gateway's VLAN among the hosts, whose names have a slash. */
const VLAN = "gateway";
/** Of more direct links, only faulty ones and those of the selected host are drawn. */
const FEW_DIRECT_LINKS = 66;
const MAX_SCALE = 1.15;
const COLORS = 6;

export const linkId = (link) => `link:${link.from},${link.to}`;

/**
 * `forecast` is the network's part of a what-if; the hosts that would take over are marked. With a `trace`, only its
 * path stands out, and a selection leads to the network's page.
 */
export function picture(topology, vms, forecast, trace) {
  const { pool: zoomed, select: selected } = route().params;
  const stars = topology.stars.filter((star) => !zoomed || star.pool === zoomed);
  if (stars.length === 0) return note("No hosts to show.");
  const { gateway } = topology;
  const withVlan = (star) =>
    star.pool === gateway?.pool ? { ...star, members: [...star.members, { host: VLAN, gateway }] } : star;
  const scene = {
    ...layout(stars.map(withVlan), topology.pool_center?.holder, narrowScreen.matches),
    selected,
    traced: trace ? tracedParts(trace) : new Set(),
    href: trace ? (params) => href("networks", topology.network, params) : withParams,
    isMesh: isMesh(topology),
    hidesDirectLinks: topology.links.filter((link) => link.is_direct).length > FEW_DIRECT_LINKS,
    vms: Map.groupBy(trace ? vms : harmedFirst(vms), (vm) => vm.host),
    colors: new Map(topology.stars.map((star, index) => [star.pool, `color${index % COLORS}`])),
    successors: new Set(forecast?.successions.map((succession) => succession.to)),
  };
  const pools = scene.pools.map((pool) => drawPool(scene, pool));
  const { x, y, width, height } = scene.box;
  const attributes = {
    key: zoomed,
    viewBox: `${x} ${y} ${width} ${height}`,
    width: width * MAX_SCALE,
    class: [scene.isCompact && "compact", scene.isCrowded && "crowded", trace && "tracing"],
    role: "group",
    "aria-label": `Topology of ${topology.network}`,
  };
  return [
    h(
      "svg.topology",
      attributes,
      pools.map((pool) => pool.region),
      h(
        "g",
        { "aria-hidden": "true" },
        topology.links.map((link) => drawLink(scene, link)),
        gateway && patches(topology).map((patch) => drawPatch(scene, patch)),
      ),
      pools.map((pool) => pool.caption),
      [...scene.hosts.values()].map((host) => (host.gateway ? drawVlan : drawHost)(scene, host)),
    ),
    legend(topology, trace),
    scene.hidesDirectLinks && note("Only faulty direct links are drawn. Select a host to see all of its links."),
  ];
}

/** The ids of the hosts and links of a trace. Without a path, of those that should connect its ends. */
function tracedParts({ from, to, path, tunnels }) {
  const parts = new Set(tunnels.flatMap((it) => [linkId(it), linkId({ from: it.to, to: it.from })]));
  const atVlan = [from, to].filter((end) => end.name === VLAN && /^ag/.test(end.port)).map((end) => end.host);
  path.slice(1).forEach((host, i) => {
    // A step without a tunnel goes through the VLAN.
    if (!parts.has(linkId({ from: path[i], to: host }))) atVlan.push(path[i], host);
  });
  for (const host of atVlan) parts.add(linkId({ from: host, to: VLAN }));
  for (const host of [from.host, to.host, ...tunnels.flatMap((it) => [it.from, it.to])]) parts.add(`host:${host}`);
  return parts;
}

function selectable(scene, id, { title, classes, params, isTabStop }, ...content) {
  const attributes = {
    key: id,
    href: scene.href({ select: id, ...params }),
    class: [...classes, id === scene.selected && "selected", scene.traced.has(id) && "traced"],
    tabindex: isTabStop ? 0 : -1,
  };
  return h("a", attributes, h("title", title), content);
}

/** The caption is separate, since it is drawn above the links. */
function drawPool(scene, { star, x, y }) {
  const hosts = star.members.filter((it) => !it.gateway).length;
  const vms = star.members.flatMap(({ host }) => scene.vms.get(host) ?? []);
  const failed = star.members.filter(({ health }) => health === "dead" || health === "unreachable");
  // VMs are also missing while they are unknown, so zero is not shown.
  const size = counted(hosts, "host") + (vms.length > 0 ? ` · ${counted(vms.length, "VM")}` : "");
  const summary = failed.length > 0 ? `${failed.length} of ${hosts} not answering` : size;
  const options = {
    title: `Pool ${star.pool}: ${summary}`,
    classes: ["pool", scene.colors.get(star.pool), failed.length > 0 && "failed"],
    params: scene.isCompact && { pool: star.pool },
  };
  const id = `pool:${star.pool}`;
  const region = selectable(scene, id, { ...options, isTabStop: true }, h("circle", { cx: x, cy: y, r: scene.radius }));
  const caption = selectable(
    scene,
    id,
    options,
    h("text.pool-name", { x, y: y - scene.radius - 24 }, shorten(star.pool, scene.isCompact ? 14 : 30)),
    h("text.caption", { x, y: y - scene.radius - 7 }, summary),
  );
  return { region, caption: h("g", { "aria-hidden": "true" }, caption) };
}

/** Keyboard and screen reader reach links through the details of their hosts. */
function drawLink(scene, link) {
  const [from, to] = [scene.hosts.get(link.from), scene.hosts.get(link.to)];
  if (!from || !to) return null;
  const [, state] = linkState(link);
  const ids = [`host:${link.from}`, `host:${link.to}`, linkId(link)];
  const isRelated = ids.includes(scene.selected) || scene.traced.has(linkId(link));
  const isIdleBackup = state === "backup" || (state === "unknown" && link.is_backup);
  if (isIdleBackup && scene.isCompact && !isRelated) return null;
  // A link that was never up is unknown.
  const isNeverUp = state === "unknown" && from.health === "alive" && to.health === "alive";
  const isFaulty = state === "down" || state === "lossy" || isNeverUp;
  if (link.is_direct && scene.hidesDirectLinks && !isFaulty && !isRelated) return null;
  const d = linkPath(from, to);
  const color = poolOf(link.from) === poolOf(link.to) ? scene.colors.get(poolOf(link.from)) : "trunk";
  const title = `Link ${link.from} to ${link.to}: ${state}`;
  return selectable(
    scene,
    linkId(link),
    { title, classes: ["link", state, color, link.is_direct && "direct", isRelated && "related"] },
    (color === "trunk" || !scene.isCompact) && h("path.target", { d }),
    h("path.line", { d }),
  );
}

/** The hosts that are joined to the VLAN. Only a leader knows their states. */
function patches({ gateway, root }) {
  if (gateway.hosts.length > 0) return gateway.hosts;
  return root && poolOf(root) === gateway.pool ? [{ host: root, state: "unknown" }] : [];
}

function drawPatch(scene, { host, state }) {
  const [from, to] = [scene.hosts.get(host), scene.hosts.get(VLAN)];
  if (!from || !to) return null;
  const isTraced = scene.traced.has(linkId({ from: host, to: VLAN }));
  return h(
    "g.patch",
    { key: host, class: [state === "standby" ? "backup" : state, isTraced && "traced"] },
    h("title", `Gateway at ${host}: ${state}`),
    h("path.line", { d: linkPath(from, to) }),
  );
}

/** Among many hosts it points outward, as their names do. */
function drawVlan(scene, place) {
  const { gateway, angle } = place;
  const states = gateway.hosts.map(({ host, state }) => `; ${host} ${state}`).join("");
  const isLeft = Math.cos(angle) < 0;
  const outward = `rotate(${(angle * 180) / Math.PI + (isLeft ? 180 : 0)}) translate(${isLeft ? -34 : 34})`;
  const named = [vlanMark(76, 22), h("text", { y: 4 }, shorten(vlanName(gateway), 9))];
  return h(
    "g.vlan",
    { key: VLAN, role: "img", transform: `translate(${coordinates(place)})` },
    h("title", `Gateway to ${gateway.text}${states}`),
    scene.isCompact ? vlanMark(16, 10) : h("g", { transform: scene.isCrowded && outward }, named),
  );
}

function drawHost(scene, host) {
  const vms = scene.vms.get(host.host) ?? [];
  const [, state] = memberState(host);
  const isSmall = scene.isCompact && scene.isCrowded && (scene.isMesh || host.rank === "leaf");
  const role = scene.isMesh ? "mesh host" : term(host.rank);
  const options = {
    title: `${host.host}: ${role}, ${state}, ${counted(vms.length, "VM")}, ${host.address}`,
    classes: ["host", state, scene.successors.has(host.host) && "successor"],
    isTabStop: !scene.isCompact,
  };
  const [label, vmNames] = annotate(scene, host, vms);
  const transform = `translate(${coordinates(host)})`;
  return h(
    "g.position",
    { key: host.host, class: scene.colors.get(poolOf(host.host)), transform },
    selectable(
      scene,
      `host:${host.host}`,
      options,
      h("circle.halo", { r: isSmall ? 7 : host.angle === null ? 20 : 14 }),
      hostMark(host.rank, isSmall ? 4 : 6),
      label,
    ),
    vmNames,
  );
}

/** The name of a host and its VMs, as far as there is room. */
function annotate({ isCompact, isCrowded }, { host, angle }, vms) {
  const name = shorten(host.split("/")[1], isCompact ? 8 : 13);
  if (isCrowded && angle !== null) return isCompact ? [] : [radialLabel(name, angle, vms)];
  const isAbove = angle !== null && Math.sin(angle) < -0.3;
  const y = angle === null ? 33 : isAbove ? -17 : 26;
  const label = h("text", { y }, name);
  return isCompact ? [label] : [label, drawVms(vms, y + (isAbove ? -16 : 14))];
}

function radialLabel(name, angle, vms) {
  const isLeft = Math.cos(angle) < 0;
  const transform = `rotate(${(angle * 180) / Math.PI + (isLeft ? 180 : 0)})`;
  return h(
    "text",
    { class: isLeft ? "end" : "start", x: isLeft ? -15 : 15, y: 4, transform },
    name,
    vms.length > 0 && h("tspan.caption", ` ${counted(vms.length, "VM")}`),
  );
}

/** All names if they fit, else the first one and the number of the others. */
function drawVms(vms, y) {
  const byName = Map.groupBy(vms, vmName);
  const names = [...byName.keys()];
  if (names.length === 0) return null;
  const [all, more] = [names.join(", "), names.length > 1 ? ` +${names.length - 1}` : ""];
  const label = (name, text) => h("tspan", { class: harmClasses(harmOf(harmedFirst(byName.get(name))[0])) }, text);
  const text =
    all.length <= VM_NAMES
      ? names.map((name, index) => [index > 0 && ", ", label(name, name)])
      : [label(names[0], shorten(names[0], VM_NAMES - more.length)), more];
  return h(
    "a.vms",
    { href: more ? href("hosts", vms[0].host) : vmHref(vms[0]), tabindex: -1 },
    h("title", `VMs: ${all}`),
    h("text.caption", { y }, "▪ ", text),
  );
}
