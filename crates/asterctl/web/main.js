// Starts the application, and draws the frame around each page.

import { signIn } from "./api.js";
import { changeDialog, showDialog } from "./changes/dialog.js";
import { h, render } from "./dom.js";
import { firewallPage } from "./pages/firewall.js";
import { auditPage, eventsPage } from "./pages/history.js";
import { hostPage, hostsPage } from "./pages/hosts.js";
import { networkPage, networksPage } from "./pages/networks.js";
import { overviewPage } from "./pages/overview.js";
import { poolPage, poolsPage } from "./pages/pools.js";
import { replicasPage } from "./pages/replicas.js";
import { searchPage } from "./pages/search.js";
import { tracePage } from "./pages/trace.js";
import { vmPage, vmsPage } from "./pages/vms.js";
import { href, route } from "./route.js";
import { isOperator, readCaller, readEvents, readStatus, redraw, refresh, start } from "./store.js";
import { countAlarms, networkState } from "./tables.js";
import { counted } from "./text.js";
import { narrowScreen } from "./topology/picture.js";
import { badge, heading, loaded, note, prose } from "./widgets.js";

/** `list` and `item` draw a page from the cluster's status; `item` also gets the name in the URL. */
const SECTIONS = [
  { path: "", title: "Overview", list: overviewPage },
  { path: "networks", title: "Networks", list: networksPage, item: networkPage },
  { path: "hosts", title: "Hosts", list: hostsPage, item: hostPage },
  { path: "pools", title: "Pools", list: poolsPage, item: poolPage },
  { path: "vms", title: "VMs", list: vmsPage, item: vmPage },
  { path: "trace", title: "Trace", list: tracePage },
  { path: "controllers", title: "Controllers", list: replicasPage },
  { path: "events", title: "Events", list: eventsPage },
  { path: "audit", title: "Audit", list: auditPage, isListed: isOperator },
  { path: "firewall", title: "Firewall", list: networksPage, item: firewallPage, isListed: () => false },
  { path: "search", title: "Search", list: searchPage, isListed: () => false },
];
const OVERDUE = "This page is not live: the cluster is slow, or the connection to it hangs.";
const NOT_FOUND = { title: "Not found", list: () => heading("This page does not exist") };

function application() {
  const status = readStatus();
  if (status.error?.status === 401) return signedOut();
  const { section: path, name } = route();
  const section = SECTIONS.find((it) => it.path === path) ?? NOT_FOUND;
  const page = (name && section.item) || section.list;
  const alarms = countAlarms(status.data?.openAlarms ?? []);
  document.title = `${alarms ? `(${alarms}) ` : ""}${name || section.title} · Asterism`;
  return [
    h("button.skip", { onclick: () => focus("h1") }, "Skip to content"),
    header(section, status),
    h(
      "main",
      { key: `${path}/${name}`, class: (status.isOverdue || status.error) && "outdated" },
      status.isOverdue && h("p.banner.warning", { role: "alert" }, OVERDUE),
      status.data?.stale && h("p.banner.warning", `The data may be outdated: ${status.data.stale}.`),
      loaded(status, (data) => page(data, name)),
    ),
    status.data && changeDialog(status.data),
    h("p.visually-hidden", { role: "status" }, readEvents().data?.[0]?.text),
  ];
}

function signedOut() {
  const advice = "Open the last URL that `asterctl web` has printed. Each URL works once.";
  return [h("main", heading("Not signed in"), h("p", prose(advice)))];
}

function header(current, status) {
  const caller = readCaller().data;
  const entry = (it) => h("a", { href: href(it.path), "aria-current": it === current && "page" }, it.title);
  return h(
    "header",
    h(
      "a.brand",
      { href: href("") },
      h("img", { src: "/icon.svg", alt: "Asterism", width: 26, height: 26 }),
      status.data?.cluster.name,
    ),
    h("nav", SECTIONS.filter((it) => it.isListed?.() ?? true).map(entry)),
    searchField(),
    h("a", { href: href(""), "aria-live": "polite" }, badge(clusterState(status))),
    caller && note(`${caller.name} (${caller.role})`),
  );
}

function clusterState({ data, error, isOverdue }) {
  if (error) return ["critical", "disconnected"];
  if (isOverdue) return ["warning", "no answer"];
  if (!data) return ["unknown", "connecting"];
  const alarms = data.openAlarms.filter((it) => it.severity !== "unknown");
  const silenced = alarms.filter((it) => it.silence).length;
  const count = counted(alarms.length, "alarm") + (silenced > 0 ? `, ${silenced} silenced` : "");
  if (alarms.length > 0) return [alarms.some((it) => it.severity === "critical") ? "critical" : "warning", count];
  if (data.alarms.length > 0) return ["unknown", "unknown"];
  const isSettled = data.networks.every((it) => ["ok", "note"].includes(networkState(it)[0]));
  return isSettled ? ["ok", "healthy"] : ["note", "changing"];
}

function searchField() {
  const { section, params } = route();
  const oninput = ({ target }) => {
    const url = href("search", "", { q: target.value });
    if (route().section === "search") location.replace(url);
    else location.assign(url);
  };
  const value = (section === "search" && params.q) || "";
  const label = "Search name, MAC, address";
  return h(
    "form",
    { role: "search", onsubmit: (event) => event.preventDefault() },
    h("input", { id: "search", type: "search", placeholder: label, "aria-label": label, value, oninput }),
  );
}

const focus = (selector) => document.querySelector(selector)?.focus();

let shown = route();

/** Draws the new view, and moves the focus to what has changed. */
async function navigate() {
  if (location.hash.startsWith("#token=")) await signIn().then(refresh);
  const before = shown;
  const selected = document.querySelector(".topology .selected");
  shown = route();
  redraw();
  if (shown.section === "search") return;
  if (shown.section !== before.section || shown.name !== before.name) {
    scrollTo(0, 0);
    focus("h1");
  } else if (shown.params.select !== before.params.select && shown.params.pool === before.params.pool) {
    (document.getElementById("selection") ?? selected)?.focus();
  }
  // The focused element may have been removed.
  if (document.activeElement === document.body) focus("h1");
}

await signIn();
start(() => {
  render(document.getElementById("app"), application());
  showDialog();
});
addEventListener("hashchange", navigate);
narrowScreen.addEventListener("change", redraw);
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.closest("input, select, dialog")) return;
  event.preventDefault();
  focus("#search");
});
