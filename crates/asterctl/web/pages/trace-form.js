// The form that picks the ends of a trace, and puts them into the URL.

import { field, input } from "../changes/form.js";
import { pickOne } from "../changes/pickers.js";
import { h } from "../dom.js";
import { setParams } from "../route.js";
import { readStatus, runningVms } from "../store.js";
import { compareNames, compareVms, portName, repeated, vmName } from "../text.js";
import { note } from "../widgets.js";

/** @typedef {{ network: string, host: string, port: string, mac: string }} Interface */

const HINT = "name, MAC or IP address";

/** What is entered. It starts again whenever the URL has another trace. */
let form = { key: "", from: "", to: "", service: "" };

/** @param {{ from: string, to: string, service: string }} shown */
export function traceForm(shown) {
  const key = JSON.stringify(shown);
  if (form.key !== key) form = { key, ...shown };
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    setParams({ from: form.from, to: form.to, service: form.service });
  };
  const vms = traceableVms();
  const network = vms.find((it) => it.id === form.from)?.network;
  const peers = vms.filter((it) => !network || it.network === network || it.id === form.to);
  return h(
    "form.card",
    { onsubmit },
    note("Choose two VMs, or a VM and the gateway. The trace sends no packet."),
    h(
      "div.fields",
      pickOne("From", form, "from", offers(vms), HINT),
      pickOne("To", form, "to", offers(peers), HINT),
      field("Port, for the firewall", input(form, "service", { placeholder: "such as tcp/22 or icmp" })),
    ),
    h("div.actions", h("button.primary", "Trace")),
  );
}

/** Gives each interface an id. Its MAC address follows a migration, but may be missing or not unique. */
function traceableVms() {
  /** @type {Interface[]} */
  const vms = runningVms().toSorted(compareVms);
  const shared = repeated(vms.map((it) => it.mac));
  return vms.map((it) => ({ ...it, id: it.mac && !shared.has(it.mac) ? it.mac : portName(it) }));
}

/** @param {(Interface & { id: string })[]} vms @returns {import("../changes/pickers.js").Offers} */
function offers(vms) {
  /** @type {{ hosts: { name: string }[], networks: { gateway?: object }[] }} */
  const { hosts, networks } = readStatus().data;
  const names = [...new Set(vms.map((it) => it.network))].sort(compareNames);
  /** @type {(network: string) => [string, string[][]]} */
  const ofNetwork = (network) => [
    `Network ${network}`,
    vms.filter((it) => it.network === network).map((it) => [it.id, `${vmName(it)} on ${it.host}`]),
  ];
  return [
    ...names.map(ofNetwork),
    ["Way out", networks.some((it) => it.gateway) ? [["gateway", "gateway"]] : []],
    ["Hosts", hosts.map(({ name }) => [name, name])],
  ];
}
