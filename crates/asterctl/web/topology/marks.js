// The symbols of hosts and links, as in `asterctl topology -o svg`, and their legend.

import { h } from "../dom.js";
import { isMesh, term } from "../text.js";
import { coordinates, polar } from "./layout.js";

const ROOT = starPath(5, 16, 7);
const CENTER = starPath(4, 13, 5.4);
const STANDBY = starPath(4, 10, 4.4);

function starPath(points, outer, inner) {
  const corner = (_, i) => polar({ x: 0, y: 0 }, Math.PI * (i / points - 0.5), i % 2 ? inner : outer);
  return `M${Array.from({ length: 2 * points }, corner)
    .map(coordinates)
    .join("L")}Z`;
}

export function hostMark(rank, radius = 6) {
  if (rank === "root") return h("path.mark.root", { d: ROOT });
  if (rank === "star_center" || rank === "next_root") return h("path.mark", { d: CENTER });
  if (rank.endsWith("standby")) return h("path.mark.hollow", { d: STANDBY });
  return h("circle.mark", { r: radius });
}

export const vlanMark = (width, height) => h("rect", { x: -width / 2, y: -height / 2, width, height, rx: height / 4 });

/** The severity and state of a host in a network. */
export function memberState({ health, standing }) {
  if (health === "dead") return ["critical", "dead"];
  if (health === "unreachable") return ["warning", "unreachable"];
  if (standing !== "enabled") return ["note", standing === "disabled" ? "drained" : standing];
  return [health === "alive" ? "ok" : "unknown", health];
}

export function linkState({ state, is_active, is_backup, is_direct, measurement }) {
  if (state === "up" && measurement?.is_bad) return ["warning", "lossy"];
  if (state === "up" && is_direct && !is_active) return ["note", "probe"];
  if (state === "up" && is_active && is_backup) return ["note", "detour"];
  if (state === "up") return (is_active ?? !is_backup) ? ["ok", "active"] : ["note", "backup"];
  return [{ down: "critical", drained: "warning" }[state] ?? "unknown", state];
}

/** Lists the roles, and the states that occur in the topology. */
export function legend(topology, trace) {
  const { stars, links } = topology;
  const states = (items, state) => [...new Set(items.map((item) => state(item)[1]))].sort();
  const entry = (label, classes, mark) =>
    h("li", h("svg", { viewBox: "-17 -17 34 34", "aria-hidden": "true" }, h("g", { class: classes }, mark)), label);
  const line = h("path.line", { d: "M-17 0H17" });
  const hostStates = states(
    stars.flatMap((star) => star.members),
    memberState,
  );
  return h(
    "ul.legend",
    { "aria-label": "Legend" },
    !isMesh(topology) && ["root", "star_center", "standby"].map((rank) => entry(term(rank), "", hostMark(rank))),
    hostStates.map((state) => entry(state === "alive" ? "host" : state, state, hostMark("leaf", 8))),
    h("li", "▪ VMs"),
    topology.gateway && entry("gateway's VLAN", "vlan", vlanMark(30, 18)),
    trace && entry(trace.path.length > 0 ? "path" : "links that the path needs", "traced", line),
    states(links, linkState).map((state) => entry(`${state} link`, state, line)),
  );
}
