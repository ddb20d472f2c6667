// The details of the host, pool or link that is selected in the topology.

import { hostPath } from "../api.js";
import { changeButton, drainButton } from "../changes/dialog.js";
import { h } from "../dom.js";
import { explanation, whatIf } from "../panels.js";
import { route, withParams } from "../route.js";
import { isMesh, term } from "../text.js";
import { badge, facts, hostLink, listed, poolLink, time, vmLink } from "../widgets.js";
import { linkState, memberState } from "./marks.js";
import { linkId } from "./picture.js";

const LISTED_LINKS = 8;

/** Whether centers can be moved: the network is no mesh, and is not becoming one. */
export const hasCenters = (network) => network.shape !== "mesh" && !isMesh(network);

/** Null if nothing of this topology is selected. */
export function selectionCard(topology, vms) {
  const { select } = route().params;
  const host = topology.stars.flatMap((it) => it.members).find((it) => `host:${it.host}` === select);
  const star = topology.stars.find((it) => `pool:${it.pool}` === select);
  const link = topology.links.find((it) => linkId(it) === select);
  const details = host
    ? hostDetails(topology, host, vms)
    : star
      ? poolDetails(topology, star)
      : link && linkDetails(link);
  if (!details) return null;
  return h(
    "section.card.selection",
    { key: select },
    h(
      "div.heading",
      h("h2", { id: "selection", tabindex: -1 }, details.title),
      details.state && badge(details.state),
      h("div.actions", h("a.button", { href: withParams({ select: null }) }, "Close")),
    ),
    facts(details.facts),
    h("div.actions", details.actions),
    h("h3", "What if it fails?"),
    whatIf(select, topology.network),
    host && h("details", h("summary", "Explanation"), explanation(hostPath(host.host))),
  );
}

function hostDetails(topology, member, allVms) {
  const { network, links, stars } = topology;
  const { host, rank, address, standing, health } = member;
  const vms = allVms.filter((vm) => vm.host === host);
  const uplinks = links.filter((link) => link.from === host && !link.is_direct);
  const direct = links
    .filter((link) => link.is_direct && [link.from, link.to].includes(host))
    .sort((a, b) => (a.state === "up") - (b.state === "up"));
  const peer = (link) => (link.from === host ? link.to : link.from);
  const row = (link) =>
    h("p", h("a", { href: withParams({ select: linkId(link) }) }, `to ${peer(link)}`), " ", badge(linkState(link)));
  const more = direct.slice(LISTED_LINKS);
  const isCandidate = health === "alive" && standing === "enabled" && !stars.some((it) => it.center?.holder === host);
  return {
    title: ["Host ", hostLink(host)],
    state: memberState(member),
    facts: {
      Role: isMesh(topology) ? "mesh host" : term(rank),
      Address: address,
      Uplinks: uplinks.length > 0 && uplinks.map(row),
      "Direct links": direct.length > 0 && [
        direct.slice(0, LISTED_LINKS).map(row),
        more.length > 0 && h("details", h("summary", `${more.length} more`), more.map(row)),
      ],
      VMs: vms.length > 0 && listed(vms, vmLink),
    },
    actions: [
      drainButton(host, standing),
      isCandidate && hasCenters(topology) && changeButton("Make star-center", "move", { network, target: host }),
    ],
  };
}

function poolDetails(topology, { pool, transport, center, standby }) {
  const { network, pool_center } = topology;
  const isCandidate = hasCenters(topology) && pool_center?.holder !== pool;
  return {
    title: ["Pool ", poolLink(pool)],
    facts: {
      "Star-center": hostLink(center?.holder),
      Since: time(center?.since),
      Standby: hostLink(standby),
      Transport: transport,
    },
    actions: isCandidate && changeButton("Make pool-center", "move", { network, target: pool }),
  };
}

const rate = (it) => `${it.packets_per_second} p/s, ${(it.bytes_per_second * 8e-6).toFixed(1)} Mbit/s`;

function linkDetails(link) {
  return {
    title: "Link",
    state: linkState(link),
    facts: {
      From: [hostLink(link.from), ` (${link.state_at_from})`],
      To: [hostLink(link.to), ` (${link.state_at_to})`],
      BFD: link.interval_ms > 0 && `every ${link.interval_ms} ms`,
      "Test packets": link.measurement?.text,
      Sent: link.traffic && rate(link.traffic.sent),
      Received: link.traffic && rate(link.traffic.received),
    },
  };
}
