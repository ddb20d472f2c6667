// Keeps the API's documents up to date. A view calls `read` while it is drawn; whatever the last drawing has
// read is polled, and each new response draws again.

import { request } from "./api.js";

const TICK_MS = 250;
/** The pause between two requests is at least this multiple of the response time, to spare a busy cluster. */
const BACKOFF = 4;
const MAX_PAUSE_MS = 10_000;
const KEEP_UNUSED_MS = 30_000;
const MAX_EVENTS = 1000;

const resources = new Map();
const used = new Set();
let draw;

export function start(view) {
  draw = view;
  setInterval(poll, TICK_MS);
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
export const readStatus = () => read("status", { load: () => get("status") });
export const readVms = () => read("vms", { intervalMs: 5000, load: () => get("vms") });
export const readVmEvents = () => read("vms/events", { intervalMs: 5000, load: () => get("vms/events") });
/** Newest first. */
export const readEvents = () => read("events", { intervalMs: 1000, load: loadEvents });
export const isOperator = () => ["operator", "admin"].includes(readCaller().data?.role);

/** Reads everything again as soon as the backoff allows. */
export function refresh() {
  for (const resource of resources.values()) resource.dueAt = 0;
}

const get = async (path, query) => (await request({ path, query })).data;

/** Without a leader, replicas answer only stale reads. */
const getOrStale = (path) => get(path, resources.get("status")?.data?.stale ? { consistency: "stale" } : {});

/** Requests the newest known event again: if it differs, the cluster was restored or events were missed. */
async function loadEvents(known = []) {
  const { items } = await getOrStale(`events?after=${(known[0]?.sequence ?? 1) - 1}`);
  if (known.length === 0) return items.reverse();
  if (items[0]?.sequence !== known[0].sequence || items[0].at !== known[0].at) return loadEvents();
  if (items.length === 1) return known;
  refresh();
  return [...items.slice(1).reverse(), ...known].slice(0, MAX_EVENTS);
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
  Object.assign(resource, { isLoading: true, dueAt: startedAt + resource.intervalMs });
  try {
    Object.assign(resource, { data: await resource.load(resource.data), error: null });
  } catch (error) {
    Object.assign(resource, { data: error.status === 404 ? undefined : resource.data, error });
    resource.dueAt = Math.min(resource.dueAt, startedAt + 2000);
  }
  const now = performance.now();
  const pause = resource.error ? TICK_MS : Math.min(MAX_PAUSE_MS, BACKOFF * (now - startedAt));
  Object.assign(resource, { isLoading: false, earliestAt: now + pause });
  if (resource.data !== before.data || resource.error !== before.error) redraw();
}
