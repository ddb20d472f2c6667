// Parts that several pages show: alarms, recent events, VMs, explanations and what-if forecasts.

import { changeButton } from "./changes/dialog.js";
import { h } from "./dom.js";
import { href, route, withParams } from "./route.js";
import { remedyView } from "./runbook.js";
import { alarmsOf, read, readEvents, readStatus, readVms, runningVms } from "./store.js";
import { vmTable } from "./tables.js";
import { counted, duration, poolOf, term } from "./text.js";
import {
  badge,
  card,
  findings,
  hostLink,
  listed,
  loaded,
  networkLink,
  note,
  prose,
  time,
  vmLink,
  vmLinks,
} from "./widgets.js";

const FEW_ALARMS = 5;
const FEW_PROBLEMS = 3;
const FEW_EVENTS = 6;
const FEW_NETWORKS = 3;
const FEW_VMS = 20;
const EVENT_STATES = {
  alarm_ended: ["ok", "over"],
  host_lost: ["critical", "lost"],
  host_returned: ["ok", "back"],
  host_silent: ["warning", "silent"],
  host_answers: ["ok", "back"],
  duplicate_mac: ["warning", "duplicate"],
  replica_diverged: ["critical", "diverged"],
  link_down: ["warning", "down"],
  link_up: ["ok", "up"],
  pool_unreachable: ["critical", "unreachable"],
  pool_returned: ["ok", "back"],
  pools_apart: ["critical", "apart"],
  pools_joined: ["ok", "joined"],
  pool_link_lossy: ["warning", "lossy"],
};
const REMEDIES = { data_plane: "the switches fail over", election: "the leader elects a center" };

export function alarmList(alarms) {
  if (alarms.length === 0) return null;
  // Checks without a result must not hide the failure that causes them. Silenced alarms are known already.
  const rank = ({ silence, severity, isUnseen }) => (silence ? 2 : Number(isUnseen || severity === "unknown"));
  const sorted = alarms.toSorted((a, b) => rank(a) - rank(b));
  const shown = route().params.alarms ? sorted : sorted.slice(0, FEW_ALARMS);
  return h(
    "ul.alarms",
    { "aria-label": "Alarms" },
    shown.map(alarmBanner),
    shown.length < alarms.length &&
      h("li", h("a", { href: withParams({ alarms: "all" }) }, `Show ${alarms.length - shown.length} more`)),
  );
}

function alarmBanner(alarm) {
  const { id, severity, silence, isUnseen } = alarm;
  const button = changeButton(silence ? "End silence" : "Silence", silence ? "unsilence" : "silence", { entry: id });
  return h(
    "li.banner",
    { class: silence || isUnseen ? "note" : severity },
    isUnseen ? unseenAlarm(alarm) : seenAlarm(alarm),
    silence && h("p", h("strong", "Silenced until ", time(silence.until), ": "), h("bdi", silence.reason)),
    severity !== "unknown" && button && h("div.actions", button),
  );
}

const withoutRemedy = (text) => text.split("; do: ")[0];

function unseenAlarm({ severity, text }) {
  return [
    h("p", badge([severity, severity]), " ", prose(withoutRemedy(text))),
    note("This alarm has not ended yet. Another fault hides it, or it was repaired only a moment ago."),
  ];
}

function seenAlarm({ severity, object, about, what, remedy, vms, vms_at_risk, others, effects = {} }) {
  const effect = ({ example, count }) => h("p", "Also: ", prose(example), count > 1 && ` (and ${count - 1} more)`);
  return [
    h("p", badge([severity, severity]), " ", h("strong", subject(object, about)), ": ", prose(what)),
    vmLine("VMs: ", vms),
    vmLine("VMs at risk: ", vms_at_risk),
    others.slice(0, FEW_PROBLEMS).map((it) => h("p", "Also: ", prose(it.what))),
    others.length > FEW_PROBLEMS && h("p", `And ${others.length - FEW_PROBLEMS} more of this kind.`),
    Object.values(effects).map(effect),
    remedy && remedyView(remedy),
  ];
}

function vmLine(label, interfaces) {
  if (interfaces.length === 0) return null;
  const known = new Map(readVms().data?.items.map((vm) => [`${vm.host} ${vm.port}`, vm]));
  const found = interfaces.map((it) => known.get(`${it.host} ${it.port}`) ?? it);
  return h("p", h("strong", label), vmLinks(found, FEW_VMS));
}

/** A network also gets the alarms that put its VMs at risk, and a pool those of its hosts. */
export function alarmsAbout(type, name) {
  const { alarms, hosts } = readStatus().data;
  const members = type === "pool" ? hosts.filter((host) => poolOf(host.name) === name) : [];
  const own = new Set([...alarmsOf(type, name), ...members.flatMap((host) => alarmsOf("host", host.name))]);
  const isRisk = (alarm) => type === "network" && alarm.vms_at_risk.some((vm) => vm.network === name);
  return alarmList(alarms.filter((alarm) => own.has(alarm) || isRisk(alarm)));
}

/** Links the object to its page. */
function subject({ type, name }, about) {
  if (!["host", "pool", "network", "controller"].includes(type)) return about;
  return h("a", { href: href(`${type}s`, type === "controller" ? "" : name) }, about);
}

/**
 * A filter for the events of a network, and for those of its shared tunnels and its pools since it was created.
 * Without a name, all pass.
 */
export function eventsOf(network) {
  const { sharing, pools = {} } = readStatus().data?.networks.find((it) => it.name === network) ?? {};
  const isOutageInPools = (fields) => {
    const places = [fields.pool, fields.host, fields.peer].filter(Boolean);
    const isInside = places.length > 0 && places.every((place) => Object.hasOwn(pools, place.split("/")[0]));
    return Boolean(fields.since) && !fields.network && isInside;
  };
  const isNamed = (fields) => [fields.network, fields.renamed_to].includes(network);
  // An event without other networks is from a time when the tunnels had only that one.
  const isOfTunnels = (fields) => Number(fields.tunnels_id) === sharing?.tunnels_id && fields.other_networks !== "0";
  const creation = network && readEvents().data?.find((it) => it.event === "network_created" && isNamed(it.fields));
  return ({ fields, sequence }) =>
    !network ||
    isNamed(fields) ||
    (sequence > (creation?.sequence ?? 0) && (isOfTunnels(fields) || isOutageInPools(fields)));
}

/** An event of shared tunnels names the oldest of their networks. This names `network` in its place. */
export function seenFrom(network, event) {
  const { text, fields } = event;
  const subject = `network ${fields.network} and `;
  if (!network || !fields.tunnels_id || fields.renamed_to === network || !text.includes(subject)) return event;
  const renamed = text.replace(subject, () => `network ${network} and `);
  return { ...event, text: renamed, fields: { ...fields, network, renamed_to: undefined } };
}

/** The newest events of a network, or of the cluster. */
export function recentEvents(network) {
  const isShown = eventsOf(network);
  return card(
    "Recent events",
    loaded(readEvents(), (events) => eventList(events.filter(isShown).map((it) => seenFrom(network, it)))),
    h("a", { href: href("events", "", { network }) }, "All events"),
  );
}

/** An event with its severity, and with links to the hosts and the network that it names. */
export function eventText({ event, text, fields }) {
  const hosts = new Set(readStatus().data?.hosts.map((host) => host.name));
  const link = (word) => {
    if (word === "->") return h("span.unbroken", word);
    if (hosts.has(word)) return hostLink(word);
    return word === fields?.network && !fields.renamed_to ? networkLink(word) : word;
  };
  const parts = prose(text).map((part) => (typeof part === "string" ? part.split(/([\s,:;()]+)/).map(link) : part));
  const state = EVENT_STATES[event] ?? (fields?.alarm && [fields.severity, "alarm"]);
  return h("p", state && [badge(state), " "], parts);
}

export function eventList(events) {
  const brief = (it) => (it.fields?.remedy ? { ...it, text: withoutRemedy(it.text) } : it);
  const line = (it) => h("li", { key: it.sequence }, time(it.at), eventText(brief(it)));
  return events.length > 0 ? h("ul.lines.events", events.slice(0, FEW_EVENTS).map(line)) : note("No events.");
}

export const vmCard = (isShown) =>
  h(
    "section.card.leading",
    h("h2", "VMs"),
    loaded(readVms(), ({ items }) => vmTable(items.filter(isShown))),
  );

/** `shorten` may remove what the page says elsewhere. */
export const explanation = (path, shorten = String) =>
  loaded(read(`${path}/explain`), (data) => findings(data.findings.map((it) => ({ ...it, text: shorten(it.text) }))));

/** `part` is written as for `asterctl whatif`. */
export const readForecast = (part) => read(`whatif?kill=${encodeURIComponent(part)}`, { intervalMs: 5000 });

/** The effect of losing a part. The network named `first` is listed first. */
export function whatIf(part, first) {
  return loaded(readForecast(part), ({ networks, untouched, controllers }) => {
    const weight = (it) => (it.network === first ? Infinity : forecastHarm(it));
    const items = networks.toSorted((a, b) => weight(b) - weight(a)).map(networkForecast);
    return [
      controllers?.voters_left < controllers?.voters && quorumForecast(controllers),
      h("ul.lines.forecast", items.slice(0, FEW_NETWORKS)),
      items.length > FEW_NETWORKS &&
        h(
          "details",
          h("summary", counted(items.length - FEW_NETWORKS, "more network")),
          h("ul.lines", items.slice(FEW_NETWORKS)),
        ),
      items.length === 0
        ? note("No network is affected.")
        : untouched > 0 && note(`${counted(untouched, "network")} unaffected.`),
    ];
  });
}

/** @param {{ network: string, killed: string[] }} forecast */
const lostVms = ({ network, killed }) =>
  runningVms().filter((vm) => vm.network === network && killed.includes(vm.host));

/** Lasting losses rank above interruptions. @param {object} forecast */
function forecastHarm(forecast) {
  if (forecast.cut || forecast.gateway?.hosts_cut) return 3;
  return lostVms(forecast).length > 0 ? 2 : Math.sign(forecast.interruptions.length);
}

function networkForecast(forecast) {
  const { network, killed, successions, interruptions, cut, pairs, gateway } = forecast;
  const lost = lostVms(forecast);
  return h(
    "li",
    { key: network },
    h("p", h("strong", networkLink(network)), " ", badge(outcome(killed, interruptions, cut, gateway))),
    cut && h("p", `${cut.pairs} of ${pairs} host pairs stay disconnected.`),
    interruptions.map((it) => h("p", `${it.pairs} of ${pairs} host pairs lose traffic until ${REMEDIES[it.remedy]}.`)),
    gateway && h("p", `The ${gateway.text}.`),
    successions.map(succession),
    lost.length > 0 && h("p", "VMs that lose the network: ", listed(lost, vmLink)),
  );
}

function outcome(killed, interruptions, cut, gateway) {
  if (cut) return ["critical", "stays split"];
  if (gateway?.hosts_cut) return ["critical", "loses its gateway"];
  const longest = Math.max(gateway?.heals_within_ms ?? 0, ...interruptions.map((it) => it.heals_within_ms));
  if (longest > 0) return ["warning", `recovers within ${duration(longest)}`];
  return killed.length > 0 ? ["note", `loses ${counted(killed.length, "host")}`] : ["ok", "no interruption"];
}

function succession({ subject, pool, to }) {
  const role = pool ? `${term(subject)} of ${pool}` : term(subject);
  return to ? h("p", to.includes("/") ? hostLink(to) : to, ` becomes ${role}.`) : h("p", `No ${role} is left.`);
}

function quorumForecast({ voters, voters_left, has_quorum, leader_within_ms }) {
  return h(
    "p.banner",
    { class: has_quorum ? "ok" : "critical" },
    `${voters_left} of ${voters} voters are left. `,
    !has_quorum && "Without a quorum nothing can be changed, and failed centers are not replaced.",
    leader_within_ms && `A new leader takes over within ${duration(leader_within_ms)}.`,
  );
}
