// Draws a network. Each pool, host and link is a link to the URL that selects it.

import { h } from "../dom.js";
import { route, withParams } from "../route.js";
import { counted, isMesh, poolOf, shorten, term, vmName } from "../text.js";
import { note, vmHref } from "../widgets.js";
import { coordinates, layout, linkPath } from "./layout.js";
import { hostMark, legend, linkState, memberState, vmMark } from "./marks.js";

export const narrowScreen = matchMedia("(max-width: 640px)");
/** A host with more VMs shows only their number. */
const FEW_VMS = 4;
/** Of more direct links, only faulty ones and those of the selected host are drawn. */
const FEW_DIRECT_LINKS = 66;
const MAX_SCALE = 1.15;
const COLORS = 6;

export const linkId = (link) => `link:${link.from},${link.to}`;

/** `forecast` is the network's part of a what-if; the hosts that would take over are marked. */
export function picture(topology, vms, forecast) {
  const { pool: zoomed, select: selected } = route().params;
  const stars = topology.stars.filter((star) => !zoomed || star.pool === zoomed);
  if (stars.length === 0) return note("No hosts to show.");
  const scene = {
    ...layout(stars, topology.pool_center?.holder, narrowScreen.matches),
    selected,
    isMesh: isMesh(topology),
    hidesDirectLinks: topology.links.filter((link) => link.is_direct).length > FEW_DIRECT_LINKS,
    vms: Map.groupBy(vms, (vm) => vm.host),
    colors: new Map(topology.stars.map((star, index) => [star.pool, `color${index % COLORS}`])),
    successors: new Set(forecast?.successions.map((succession) => succession.to)),
  };
  const pools = scene.pools.map((pool) => drawPool(scene, pool));
  const { x, y, width, height } = scene.box;
  const attributes = {
    key: zoomed,
    viewBox: `${x} ${y} ${width} ${height}`,
    width: width * MAX_SCALE,
    class: [scene.isCompact && "compact", scene.isCrowded && "crowded"],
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
      ),
      pools.map((pool) => pool.caption),
      [...scene.hosts.values()].map((host) => drawHost(scene, host)),
    ),
    legend(topology),
    scene.hidesDirectLinks && note("Only faulty direct links are drawn. Select a host to see all of its links."),
  ];
}

function selectable(scene, id, { title, classes, params, isTabStop }, ...content) {
  const attributes = {
    key: id,
    href: withParams({ select: id, ...params }),
    class: [...classes, id === scene.selected && "selected"],
    tabindex: isTabStop ? 0 : -1,
  };
  return h("a", attributes, h("title", title), content);
}

/** The caption is separate, since it is drawn above the links. */
function drawPool(scene, { star, x, y }) {
  const vms = star.members.flatMap(({ host }) => scene.vms.get(host) ?? []);
  const failed = star.members.filter(({ health }) => health === "dead" || health === "unreachable");
  // VMs are also missing while they are unknown, so zero is not shown.
  const size = counted(star.members.length, "host") + (vms.length > 0 ? ` · ${counted(vms.length, "VM")}` : "");
  const summary = failed.length > 0 ? `${failed.length} of ${star.members.length} not answering` : size;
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
  const isRelated = [`host:${link.from}`, `host:${link.to}`, linkId(link)].includes(scene.selected);
  const isIdleBackup = state === "backup" || (state === "unknown" && link.is_backup);
  if (isIdleBackup && scene.isCompact && !isRelated) return null;
  // A link that was never up is unknown.
  const isFaulty = state === "down" || (state === "unknown" && from.health === "alive" && to.health === "alive");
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
  const [label, vmMarks] = annotate(scene, host, vms);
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
    vmMarks,
  );
}

/** The name of a host and its VMs, as far as there is room. */
function annotate({ isCompact, isCrowded }, { host, angle }, vms) {
  const name = shorten(host.split("/")[1], isCompact ? 8 : 13);
  if (isCrowded && angle !== null) return isCompact ? [] : [radialLabel(name, angle, vms)];
  const isAbove = angle !== null && Math.sin(angle) < -0.3;
  const y = angle === null ? 33 : isAbove ? -17 : 26;
  const label = h("text", { y }, name);
  return isCompact ? [label] : [label, drawVms(vms, y + (isAbove ? -19 : 11))];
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

function drawVms(vms, y) {
  if (vms.length > FEW_VMS) return h("text.caption", { y: y + 4 }, counted(vms.length, "VM"));
  return vms.map((vm, index) =>
    h(
      "a",
      { href: vmHref(vm), tabindex: -1 },
      h("title", `VM ${vmName(vm)} ${vm.mac}`),
      vmMark((index - (vms.length - 1) / 2) * 12, y),
    ),
  );
}
