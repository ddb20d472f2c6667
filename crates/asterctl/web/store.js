// Keeps the API's documents up to date. A view calls `read` while it is drawn; whatever the last drawing has
// read is polled, and each new response draws again.

import { networkPath, request } from "./api.js";
import { poolOf, portName } from "./text.js";

const TICK_MS = 250;
/** The pause between two requests is at least this multiple of the response time, to spare a busy cluster. */
const BACKOFF = 4;
const MAX_PAUSE_MS = 10_000;
const KEEP_UNUSED_MS = 30_000;
const OVERDUE_MS = 3000;
const MAX_EVENTS = 4000;
/** What a VM can suffer, worst first. */
export const HARMS = ["cut off", "affected", "at risk"];

const resources = new Map();
const used = new Set();
let draw;

export function start(view) {
  draw = view;
  setInterval(poll, TICK_MS);
  setInterval(markOverdue, TICK_MS);
  redraw();
}

export function redraw() {
  used.clear();
  draw();
  poll();
}

/** Returns `{ data, error }`. Both are missing at first; after a failure, `data` is the last known. */
export function read(path, { intervalMs = 2000, load = () => getOrStale(path) } = {}) {
  if (!resources.has(path)) resources.set(path, { load, intervalMs, dueAt: 0, earliestAt: 0 });
  used.add(path);
  return resources.get(path);
}

export const readCaller = () => read("whoami", { intervalMs: 60_000, load: () => get("whoami") });
export const readStatus = () => read("status", { load: loadStatus });
export const readVms = () => read("vms", { intervalMs: 5000, load: () => get("vms") });
/** Without the ports that only wait, so that a migrating VM counts once. */
export const runningVms = () => readVms().data?.items.filter((vm) => !vm.is_waiting) ?? [];
export const readVmEvents = () => read("vms/events", { intervalMs: 5000, load: () => get("vms/events") });
/** @param {string} network */
export function readFirewall(network) {
  const path = `${networkPath(network)}/firewall`;
  return read(path, { intervalMs: 3000, load: () => get(path) });
}
/** Newest first. */
export const readEvents = () => read("events", { intervalMs: 1000, load: loadEvents });
/** Worst first. */
export const alarmsOf = (type, name) => readStatus().data?.alarmsByObject.get(`${type} ${name}`) ?? [];
/** What the alarms say of a VM's interface: its `severity`, and a `word` of `HARMS`. Missing if none names it. */
export const harmOf = (vm) => readStatus().data?.harms.get(portName(vm));
/** The same for all interfaces of a network, host or pool. */
export const harmsIn = (type, name) => readStatus().data?.harmsByObject.get(`${type} ${name}`) ?? [];
export const isOperator = () => ["operator", "admin"].includes(readCaller().data?.role);

/** Reads everything again as soon as the backoff allows. */
export function refresh() {
  for (const resource of resources.values()) resource.dueAt = 0;
}

const get = async (path, query) => (await request({ path, query })).data;

/** The alarm about the quorum absorbs its causes, the silent replicas, and its effect, the checks without a result. */
async function loadStatus() {
  const status = await get("status");
  for (const alarm of status.alarms) {
    if (alarm.object.type === "controller") alarm.about = `controller ${alarm.object.name}`;
  }
  const harms = harmsByPort(status.alarms);
  const hasUnknownVms = status.alarms.some((it) => it.has_unknown_vms);
  status.alarms = merged(status.alarms);
  const silent = status.alarms.filter((it) => it.alarm === "controller_down");
  const isLeaderless = Boolean(status.stale);
  const unchecked = status.alarms.filter((it) => isLeaderless && it.severity === "unknown");
  const isLoss = (it) => isLeaderless || ["no_quorum", "no_leader"].includes(it.alarm);
  const ofCluster = status.alarms.filter((it) => it.check === "quorum-critical" && it.object.type === "cluster");
  const quorum = ofCluster.find(isLoss);
  const names = (alarms) => alarms.map((it) => it.about).join(", ");
  if (quorum && silent.length > 0) quorum.what += `. No answer from ${names(silent)}`;
  if (quorum && isLeaderless) quorum.what += `. Unknown: ${[...new Set(unchecked.map((it) => it.check))].join(", ")}`;
  const absorbed = quorum ? [...silent, ...unchecked] : [];
  const alarms = status.alarms.filter((it) => !absorbed.includes(it));
  const indexes = { alarmsByObject: byObject(status), harms, harmsByObject: harmsByObject(harms) };
  const openAlarms = [...alarms, ...(quorum || isLeaderless ? [] : await loadUnseen(alarms))];
  const isHarmKnown = !hasUnknownVms && alarms.every((it) => it.severity !== "unknown");
  return { ...status, ...indexes, alarms, openAlarms, isHarmKnown };
}

/** The rest of `asterctl alarm list`: alarms that another fault hides, or whose repair has not lasted long enough. */
async function loadUnseen(alarms) {
  // The page stays useful without them.
  const { items } = await get("alarms").catch(() => ({ items: [] }));
  const seen = new Set(alarms.filter((it) => it.severity !== "unknown").map((it) => it.id));
  const unseen = items.filter((it) => !seen.has(it.id) && it.severity !== "ended" && !it.id.endsWith(":others"));
  return unseen.map((it) => ({ ...it, isUnseen: true }));
}

/** Problems with one id are one alarm, as in `asterctl alarm list`. The worst is first, and `others` has the rest. */
function merged(problems) {
  const groups = Map.groupBy(problems, (it) => (it.severity === "unknown" ? it : it.id));
  return [...groups.values()].map((group) => {
    const all = (field) => group.flatMap((it) => it[field] ?? []);
    const [first, ...others] = group;
    return { ...first, others, networks: all("networks"), vms: all("vms"), vms_at_risk: all("vms_at_risk") };
  });
}

/** The worst harm of each interface that a problem names. */
function harmsByPort(problems) {
  const harms = problems.flatMap((problem) => [
    (problem.vms ?? []).map((vm) => ({ vm, severity: problem.severity, word: wordFor(problem, vm) })),
    (problem.vms_at_risk ?? []).map((vm) => ({ vm, severity: "warning", word: "at risk" })),
  ]);
  const rank = ({ word, severity }) => 2 * HARMS.indexOf(word) + (severity !== "critical");
  const worstLast = harms.flat().sort((a, b) => rank(b) - rank(a));
  return new Map(worstLast.map((harm) => [portName(harm.vm), harm]));
}

/** The alarm of a lost host or pool also names VMs elsewhere, which may only have lost their gateway. */
function wordFor(problem, vm) {
  const { alarm, severity, object } = problem;
  const isLost = ["unreachable", "dead", "pool_unreachable"].includes(alarm);
  const isCutOff = isLost
    ? [vm.host, poolOf(vm.host)].includes(object.name)
    : ["cut_off", "stranded"].includes(alarm) || problem.is_blocked_by_firewall;
  return isCutOff && severity === "critical" ? "cut off" : "affected";
}

function harmsByObject(harms) {
  const owners = [(vm) => `network ${vm.network}`, (vm) => `host ${vm.host}`, (vm) => `pool ${poolOf(vm.host)}`];
  return new Map(owners.flatMap((owner) => [...Map.groupBy(harms.values(), ({ vm }) => owner(vm))]));
}

/** An alarm also belongs to the networks and hosts of the VMs that it harms. */
function byObject({ alarms }) {
  const all = new Map();
  for (const alarm of alarms) {
    const { object, networks, vms } = alarm;
    const ofVms = vms.flatMap((vm) => [`network ${vm.network}`, `host ${vm.host}`]);
    for (const key of new Set([`${object.type} ${object.name}`, ...networks.map((it) => `network ${it}`), ...ofVms])) {
      all.set(key, [...(all.get(key) ?? []), alarm]);
    }
  }
  return all;
}

/** Without a leader, replicas answer only stale reads. */
const getOrStale = (path) => get(path, resources.get("status")?.data?.stale ? { consistency: "stale" } : {});

/** Requests the newest known event again: if it differs, the cluster was restored or events were missed. */
async function loadEvents(known = []) {
  const { items } = await getOrStale(`events?after=${(known[0]?.sequence ?? 1) - 1}`);
  if (known.length === 0) return items.reverse();
  if (items[0]?.sequence !== known[0].sequence || items[0].at !== known[0].at) return loadEvents();
  if (items.length === 1) return known;
  refresh();
  // The server adds a network's new name to its earlier events.
  if (items.slice(1).some((it) => it.event === "network_renamed")) return loadEvents();
  return [...items.slice(1).reverse(), ...known].slice(0, MAX_EVENTS);
}

/** A connection that hangs gives no error, so only the time reveals it. */
function markOverdue() {
  const limit = performance.now() - OVERDUE_MS;
  const late = [...resources.values()].filter((it) => it.isLoading && !it.isOverdue && it.startedAt < limit);
  for (const resource of late) resource.isOverdue = true;
  if (late.length > 0) redraw();
}

function poll() {
  const now = performance.now();
  for (const [path, resource] of resources) {
    if (resource.isLoading || now < resource.earliestAt) continue;
    if (!used.has(path)) {
      if (now > resource.earliestAt + KEEP_UNUSED_MS) resources.delete(path);
    } else if (now >= resource.dueAt && !document.hidden) {
      update(resource);
    }
  }
}

async function update(resource) {
  const before = { ...resource };
  const startedAt = performance.now();
  Object.assign(resource, { isLoading: true, startedAt, dueAt: startedAt + resource.intervalMs });
  try {
    Object.assign(resource, { data: await resource.load(resource.data), error: null });
  } catch (error) {
    Object.assign(resource, { data: error.status === 404 ? undefined : resource.data, error });
    resource.dueAt = Math.min(resource.dueAt, startedAt + 2000);
  }
  const now = performance.now();
  const pause = resource.error ? TICK_MS : Math.min(MAX_PAUSE_MS, BACKOFF * (now - startedAt));
  const wasOverdue = resource.isOverdue;
  Object.assign(resource, { isLoading: false, isOverdue: false, earliestAt: now + pause });
  if (wasOverdue || resource.data !== before.data || resource.error !== before.error) redraw();
}
