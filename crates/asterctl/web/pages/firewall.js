// A network's firewall: its rules with their hits, refused connections, and the VMs that it applies to.

import { allowButton, recordedEnds } from "../changes/allow.js";
import { changeButton } from "../changes/dialog.js";
import { selectableVms } from "../changes/selectors.js";
import { h } from "../dom.js";
import { alarmList } from "../panels.js";
import { alarmsOf, readFirewall } from "../store.js";
import { FIREWALL_STATES } from "../tables.js";
import { badge, card, facts, heading, hostLink, listed, loaded, networkLink, note, prose, table } from "../widgets.js";

/**
 * @typedef {{ name: string, action: string, from: string, to: string, ports: string[], hits: number }} Rule
 * @typedef {Record<"from" | "to" | "from_address" | "to_address" | "service" | "host" | "text", string>} Attempt
 * @typedef {object} Firewall
 * @property {string} network
 * @property {keyof FIREWALL_STATES} mode
 * @property {string} default
 * @property {string} fail
 * @property {string[]} routers
 * @property {boolean} assigned_addresses
 * @property {{ name: string, selectors: string[] }[]} groups
 * @property {{ selector: string, addresses: string[] }[]} addresses
 * @property {{ selector: string, addresses: string[] }[]} macs
 * @property {{ max_broadcasts: number, max_macs: number } | null} limits
 * @property {Rule[]} rules
 * @property {number} default_hits
 * @property {number} forged_frames
 * @property {{ vm: string, mac: string, groups: string[], tags: string[], is_router: boolean }[]} members
 * @property {string[]} unmatched
 * @property {{ host: string, is_current: boolean, problem: string }[]} hosts
 * @property {(Attempt & { packets: number, is_allowed_now: boolean, is_by_default: boolean })[]} refused
 * @property {{ from: string, host: string, packets: number, text: string }[]} dropped
 * @property {string[]} gaps
 */

/** @param {{ networks: { name: string, firewall?: Pick<Firewall, "mode"> }[] }} status @param {string} network */
export function firewallPage({ networks }, network) {
  const found = networks.find((it) => it.name === network);
  const title = ["Firewall of ", networkLink(network)];
  if (!found) return heading("This network does not exist", null);
  if (!found.firewall) {
    return [
      heading(title, null, changeButton("Start an audit", "firewall", { network })),
      card(null, note("This network has no firewall. An audit records the connections of its VMs, and refuses none.")),
    ];
  }
  return [
    heading(
      title,
      FIREWALL_STATES[found.firewall.mode],
      changeButton("Settings", "firewall", { network }),
      changeButton("Delete", "firewall-delete", { network }),
    ),
    alarmList(alarmsOf("network", network).filter(isOfFirewall)),
    loaded(readFirewall(network), (/** @type {Firewall} */ firewall) => [
      banners(firewall),
      rulesCard(firewall),
      refusedCard(firewall),
      firewall.dropped.length > 0 && droppedCard(firewall),
      h("div.columns", h("div.stack", listCards(firewall), membersCard(firewall)), stateCard(firewall)),
    ]),
  ];
}

/**
 * @typedef {{ is_blocked_by_firewall: boolean }} Finding
 * @param {Finding & { alarm: string, others: Finding[] }} alarm
 */
const isOfFirewall = (alarm) =>
  alarm.alarm.startsWith("firewall_") || [alarm, ...alarm.others].some((it) => it.is_blocked_by_firewall);

/**
 * @type {<Row>(noun: string, rows: Row[], columns: Record<string, (row: Row) => unknown>,
 *   key?: (row: Row) => string | undefined) => unknown}
 */
const rowsOf = (noun, rows, columns, key = () => undefined) => table(noun, rows, columns, key);

/** @param {string[]} texts */
const words = (texts) => listed(texts, (/** @type {string} */ text) => h("bdi", text), 12);

/** @param {Firewall} firewall */
function banners({ unmatched, hosts, gaps }) {
  const lacking = hosts.filter((it) => !it.is_current).slice(0, 5);
  return [
    lacking.map((it) => h("p.banner.critical", hostLink(it.host), " may lack the current rules: ", prose(it.problem))),
    unmatched.length > 0 && h("p.banner.warning", "No VM of this network matches ", words(unmatched), "."),
    gaps.map((text) => h("p.banner.note", text)),
  ];
}

/** @param {string} title @param {unknown} button @param {unknown[]} content */
const cardWith = (title, button, ...content) =>
  card(null, h("div.heading", h("h2", title), h("div.actions", button)), content);

/** @param {string} change @param {string} network @param {string} entry */
const buttons = (change, network, entry) =>
  h(
    "div.actions",
    changeButton("Edit", change, { network, entry }),
    changeButton("Remove", `${change}-remove`, { network, entry }),
  );

/** @param {Firewall} firewall */
function rulesCard({ network, rules, default: action, default_hits: hits }) {
  const last = { name: "default", action, from: "any", to: "any", ports: ["any"], hits };
  return cardWith(
    "Rules",
    changeButton("Add rule", "rule", { network }),
    note("The first match decides. Replies need no rule."),
    rowsOf("rules", [...rules, last], {
      Rule: (it) => it.name,
      Action: (it) => badge([it.action === "allow" ? "ok" : "critical", it.action]),
      From: (it) => words([it.from]),
      To: (it) => words([it.to]),
      Ports: (it) => words(it.ports),
      Hits: (it) => it.hits,
      "": (it) => it !== last && buttons("rule", network, it.name),
    }),
  );
}

/** @param {Firewall} firewall */
function refusedCard({ network, mode, refused }) {
  const vms = selectableVms(network);
  /** @param {string} name @param {string} address */
  const end = (name, address) => [h("bdi", name), address && address !== name && h("span.muted", ` ${address}`)];
  return card(
    mode === "audit" ? "Connections that would be refused" : "Refused connections",
    rowsOf(
      "connections",
      refused,
      {
        From: (it) => end(it.from, it.from_address),
        To: (it) => end(it.to, it.to_address),
        Port: (it) => it.service,
        Packets: (it) => it.packets,
        Host: (it) => hostLink(it.host),
        Now: (it) => badge([it.is_allowed_now ? "ok" : "warning", it.text]),
        "": (it) => !it.is_allowed_now && h("div.actions", allowButton(network, it, recordedEnds(vms, it))),
      },
      // A focused button must stay with its connection when new rows arrive.
      (it) => JSON.stringify([it.from, it.from_address, it.to, it.to_address, it.service, it.host]),
    ),
  );
}

/** @param {Firewall} firewall */
function droppedCard({ mode, dropped }) {
  return card(
    mode === "audit" ? "Other frames that would be dropped" : "Other dropped frames",
    rowsOf("counts", dropped, {
      From: (it) => h("bdi", it.from),
      Packets: (it) => it.packets,
      Host: (it) => hostLink(it.host),
      Reason: (it) => prose(it.text),
    }),
  );
}

/** @param {Firewall} firewall */
function listCards({ network, groups, addresses }) {
  return [
    cardWith(
      "Groups",
      changeButton("Add group", "group", { network }),
      rowsOf("groups", groups, {
        Group: (it) => it.name,
        Selectors: (it) => words(it.selectors),
        "": (it) => buttons("group", network, it.name),
      }),
    ),
    cardWith(
      "Declared addresses",
      changeButton("Add addresses", "addresses", { network }),
      rowsOf("addresses", addresses, {
        Selector: (it) => words([it.selector]),
        "May only use": (it) => words(it.addresses),
        "": (it) => buttons("addresses", network, it.selector),
      }),
    ),
  ];
}

/** @param {Firewall} firewall */
function membersCard({ members }) {
  return card(
    "VMs",
    rowsOf("VMs", members, {
      VM: (it) => [h("bdi", it.vm), it.is_router && " (router)"],
      MAC: (it) => it.mac,
      Groups: (it) => words(it.groups),
      Tags: (it) => words(it.tags),
    }),
  );
}

/** @param {Firewall} firewall */
function stateCard({ fail, routers, assigned_addresses, macs, limits, hosts, forged_frames }) {
  return card(
    "State",
    facts({
      "Hosts current": hosts.length > 0 && `${hosts.filter((it) => it.is_current).length} of ${hosts.length}`,
      Fail: fail,
      Routers: routers.length > 0 ? words(routers) : "none",
      "Assigned addresses": assigned_addresses && "VMs are held to them",
      "Further MAC addresses": macs.length > 0 && words(macs.map((it) => `${it.selector}: ${it.addresses.join(", ")}`)),
      Limits: limits && `${limits.max_broadcasts} broadcasts per second, ${limits.max_macs} MAC addresses`,
      "Forged frames": forged_frames,
    }),
  );
}
