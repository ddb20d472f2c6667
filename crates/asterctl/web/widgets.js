// The building blocks of all pages.

import { h } from "./dom.js";
import { href, route, setParams, withParams } from "./route.js";
import { HARMS, harmOf } from "./store.js";
import { vmName } from "./text.js";

const ROWS_PER_PAGE = 50;
const CLOCK = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const DATE = new Intl.DateTimeFormat(undefined, { dateStyle: "medium" });

const linkTo = (section) => (name) => name && h("a", { href: href(section, name) }, name);
export const networkLink = linkTo("networks");
export const hostLink = linkTo("hosts");
export const poolLink = linkTo("pools");
/** A number, as in Proxmox VE, identifies a VM only in its pool. */
const vmId = ({ vm, host }) => (/^\d+$/.test(vm) ? { id: vm, pool: host.split("/")[0] } : { id: vm });
export const vmHref = (vm) => href("vms", vm.host, vm.vm ? vmId(vm) : { port: vm.port });

export function vmLink(vm) {
  const harm = harmOf(vm);
  return h("a", { href: vmHref(vm), class: harmClasses(harm), title: harm?.word }, h("bdi", vmName(vm)));
}

/** A VM that is only at risk works, and looks so. */
export const harmClasses = (harm) =>
  harm && harm.word !== "at risk" ? ["harmed", harm.severity, harm.word === "cut off" && "cut-off"] : [];

/** Keeps the order of interfaces that suffer the same. */
export function harmedFirst(interfaces) {
  const rank = (vm) => HARMS.indexOf(harmOf(vm)?.word ?? "at risk");
  return interfaces.toSorted((a, b) => rank(a) - rank(b));
}

/** Links each VM once, though it may have several interfaces. @param {object[]} interfaces @param {number} limit */
export const vmLinks = (interfaces, limit) =>
  listed([...Map.groupBy(harmedFirst(interfaces), vmHref).values()], ([vm]) => vmLink(vm), limit);

export const badge = ([severity, text]) => h("span.badge", { class: severity }, text);
export const note = (...text) => h("p.muted", text);
export const card = (title, ...content) => h("section.card", title && h("h2", title), content);
export const errorMessage = (error) => h("p.banner.critical", { role: "alert" }, prose(error.message));

export function heading(title, state, ...actions) {
  return h("div.heading", h("h1", { tabindex: -1 }, title), state && badge(state), h("div.actions", actions));
}

/** A message of the cluster, with the parts between backticks as code. */
export const prose = (text) => text.split(/`([^`]*)`/).map((part, i) => (i % 2 ? h("code", part) : part));

export function time(text) {
  if (!text) return null;
  const date = new Date(text);
  const day = date.toDateString() === new Date().toDateString() ? "" : `${DATE.format(date)} `;
  return h("time", { datetime: text, title: text }, day + CLOCK.format(date));
}

/** Items separated by commas. Those beyond `limit` are only counted. */
export function listed(items, show, limit = 6) {
  const shown = items.slice(0, limit).map((item, index) => [index > 0 && ", ", show(item)]);
  return [shown, items.length > limit && ` and ${items.length - limit} more`];
}

/** Labels with values. Empty values are left out. */
export function facts(values) {
  const rows = Object.entries(values).filter(([, value]) => value || value === 0);
  return h(
    "dl",
    rows.map(([label, value]) => [h("dt", label), h("dd", value)]),
  );
}

/** Shows a resource of the store: its last data, its error, or that it is loading. */
export function loaded({ data, error, isOverdue }, show) {
  if (!data && !error) return h("p.muted", { "aria-busy": "true" }, isOverdue ? "No answer yet…" : "Loading…");
  const unavailable = "The controllers can't answer at the moment. The page tries again.";
  const message = () =>
    error.status === 503 ? h("details", h("summary", unavailable), errorMessage(error)) : errorMessage(error);
  return [error && message(), data && show(data)];
}

/** A table in pages. `columns` maps each header to a function from a row to its cell. */
export function table(noun, rows, columns, key = (row) => row.name) {
  if (rows.length === 0) return note(route().params.q ? `No ${noun} match.` : `No ${noun}.`);
  const param = `${noun.toLowerCase()}-page`;
  const pages = Math.ceil(rows.length / ROWS_PER_PAGE);
  const page = Math.max(1, Math.min(pages, parseInt(route().params[param]) || 1));
  const shown = rows.slice((page - 1) * ROWS_PER_PAGE, page * ROWS_PER_PAGE);
  const cells = (row) => Object.values(columns).map((cell) => h("td", cell(row)));
  const pageLink = (label, to) => h("a.button", { href: withParams({ [param]: to }) }, label);
  return [
    h(
      "div.scroll",
      { tabindex: 0, role: "group", "aria-label": noun },
      h(
        "table",
        h(
          "thead",
          h(
            "tr",
            Object.keys(columns).map((label) => h("th", { scope: "col" }, label)),
          ),
        ),
        h(
          "tbody",
          shown.map((row) => h("tr", { key: key(row) }, cells(row))),
        ),
      ),
    ),
    pages > 1 &&
      h(
        "div.actions",
        note(`${rows.length} ${noun}, page ${page} of ${pages}`),
        page > 1 && pageLink("Previous", page - 1),
        page < pages && pageLink("Next", page + 1),
      ),
  ];
}

/** `options` are pairs of value and label, or of a heading and such pairs. */
export function select(attributes, options) {
  const option = ([key, content]) =>
    Array.isArray(content)
      ? content.length > 0 && h("optgroup", { key, label: key }, content.map(option))
      : h("option", { key, value: key }, content);
  return h("select", attributes, options.map(option));
}

/** A text field for the URL's parameter `q`. */
export function textFilter(label) {
  const oninput = ({ target }) => setParams({ q: target.value });
  const value = route().params.q ?? "";
  return h("input", { type: "search", name: "q", "aria-label": label, placeholder: label, value, oninput });
}

/** A choice for one of the URL's parameters. */
export function choiceFilter(name, all, values, label = String) {
  const value = route().params[name] ?? "";
  const options = [...new Set([...values, value])].filter(Boolean).map((it) => [it, label(it)]);
  const onchange = ({ target }) => setParams({ [name]: target.value });
  return select({ name, "aria-label": `Filter by ${name}`, value, onchange }, [["", all], ...options]);
}

/** The findings of `explain`, with their reasons folded. */
export function findings(items) {
  const item = ({ text, because }) =>
    because.length > 0 ? h("details", h("summary", prose(text)), findings(because)) : prose(text);
  return h(
    "ul.lines",
    items.map((finding) => h("li", item(finding))),
  );
}
