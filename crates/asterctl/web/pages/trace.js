// The path between two VMs, and the problems on it.

import { networkPath, request } from "../api.js";
import { field } from "../changes/form.js";
import { h } from "../dom.js";
import { route, setParams } from "../route.js";
import { remedyView } from "../runbook.js";
import { read, readVms } from "../store.js";
import { portName, vmName } from "../text.js";
import { picture } from "../topology/picture.js";
import { card, facts, heading, hostLink, loaded, networkLink, note, prose } from "../widgets.js";

/** @typedef {{ name: string, vm?: string, network?: string, host: string, port: string }} End */

/**
 * @typedef {object} Trace
 * @property {string} network
 * @property {number} mtu
 * @property {End} from
 * @property {End} to
 * @property {{ mode: string, is_allowed: boolean | null, text: string }} [firewall]
 * @property {string[]} path
 * @property {{ from: string, to: string, state_at_from: string, state_at_to: string,
 *   measurement?: { text: string } }[]} tunnels
 * @property {{ severity: string, text: string, remedy?: string }[]} problems
 */

export function tracePage() {
  const { from = "", to = "", service = "" } = route().params;
  const names = [...new Set(readVms().data?.items.map(endName))];
  const path = `trace?${new URLSearchParams({ from, to, ...(service && { service }) })}`;
  const load = async () => (await request({ path, body: undefined })).data.items;
  const show = (/** @type {Trace[]} */ traces) => traces.map(traceCard);
  return [
    heading("Trace", null),
    h(
      "form.card",
      { onsubmit },
      note("Enter two VMs by name, MAC or address, or a VM and “gateway”. The trace sends no packet."),
      h(
        "div.fields",
        field("From", endInput("from", from)),
        field("To", endInput("to", to)),
        field("Port, for the firewall", h("input", { name: "service", value: service, placeholder: "tcp/22" })),
      ),
      h("datalist", { id: "vms" }, names.map((value) => h("option", { value }))),
      h("div.actions", h("button.primary", "Trace")),
    ),
    from && to && loaded(read(path, { intervalMs: 5000, load }), show),
  ];
}

/** Ports on several hosts may have one name. @param {End} vm */
const endName = (vm) => (vm.name || vm.vm ? vmName(vm) : portName(vm));

/** @param {string} name @param {string} value */
const endInput = (name, value) => h("input", { name, value, list: "vms", required: true, autocomplete: "off" });

/** @param {SubmitEvent & { target: HTMLFormElement }} event */
function onsubmit(event) {
  event.preventDefault();
  setParams(Object.fromEntries(new FormData(event.target)));
}

/** @param {Trace} trace */
function traceCard(trace) {
  const { network, mtu, path, tunnels, problems, firewall } = trace;
  // A refusal is among the problems.
  const isRefused = firewall?.mode === "enforce" && firewall.is_allowed === false;
  return card(
    ["Network ", networkLink(network)],
    problems.length === 0 && path.length > 0 && h("p.banner.ok", "No problem found."),
    problems.map(problemBanner),
    firewall && !isRefused && h("p.banner.note", "Firewall: ", firewall.text),
    pathPicture(trace),
    facts({
      Path: path.length > 0 ? path.map((host, i) => [i > 0 && " → ", hostLink(host)]) : "not connected",
      Tunnels: tunnels.map((it) => h("p", `${it.from} (${it.state_at_from}) – ${it.to} (${it.state_at_to})`)),
      "Test packets":
        tunnels.some((it) => it.measurement) &&
        tunnels.map((it) => h("p", `${it.from} to ${it.to}: ${it.measurement?.text ?? "not measured"}`)),
      MTU: mtu,
    }),
  );
}

/** @param {Trace["problems"][0]} problem */
function problemBanner({ severity, text, remedy }) {
  const color = { broken: "critical", degraded: "warning" }[severity] ?? "note";
  return h("div.banner", { class: color }, h("p", prose(text)), remedyView(remedy ?? ""));
}

/** @param {Trace} trace */
function pathPicture(trace) {
  const isEnd = (/** @type {End} */ vm) => [trace.from, trace.to].some((end) => portName(end) === portName(vm));
  /** @type {End[]} */
  const vms = readVms().data?.items.filter((/** @type {End} */ vm) => vm.network === trace.network) ?? [];
  // A host with many VMs names only its first.
  vms.sort((a, b) => Number(isEnd(b)) - Number(isEnd(a)));
  const show = (/** @type {object} */ topology) => picture(topology, vms, null, trace);
  return loaded(read(`${networkPath(trace.network)}/topology`, { intervalMs: 1000 }), show);
}
