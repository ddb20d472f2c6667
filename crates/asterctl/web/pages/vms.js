// The list of VM interfaces, and one VM.

import { h } from "../dom.js";
import { alarmList, eventList } from "../panels.js";
import { href, route } from "../route.js";
import { harmOf, readVmEvents, readVms } from "../store.js";
import { vmTable } from "../tables.js";
import { counted, matches, portName, vmName } from "../text.js";
import { card, facts, harmedFirst, heading, hostLink, listed, loaded, note, textFilter, time } from "../widgets.js";

export function vmsPage({ hosts }) {
  const { q } = route().params;
  const events = ({ items }) => eventList(items.filter((it) => matches(q, [it.text])).reverse());
  const silent = hosts.filter((host) => host.status?.session !== "connected").map((host) => host.name);
  return [
    heading("VMs", null, textFilter("Filter by name, MAC or address")),
    silent.length > 0 &&
      h(
        "p.banner.warning",
        `No answer from ${counted(silent.length, "host")}, whose VMs may be missing: `,
        listed(silent, hostLink),
      ),
    card(
      null,
      loaded(readVms(), ({ items }) => vmTable(items, q)),
    ),
    card("Recent events", loaded(readVmEvents(), events)),
  ];
}

/** A VM without an id is identified by its host and port. */
export function vmPage({ alarms }, host) {
  const { id, pool, port } = route().params;
  return loaded(readVms(), ({ items }) => {
    const isIt = (it) => it.vm === id && (!pool || it.host.startsWith(`${pool}/`));
    const interfaces = items.filter((it) => (id ? isIt(it) : it.host === host && it.port === port));
    if (interfaces.length === 0)
      return [heading("VM not found"), note("It is not running, or its host does not answer.")];
    const vm = interfaces.find((it) => !it.is_waiting) ?? interfaces[0];
    const inTopology = (it) =>
      h("a", { href: href("networks", it.network, { select: `host:${it.host}` }) }, it.network);
    const attached = interfaces.filter((it) => it.network);
    const trace = h("a.button", { href: href("trace", "", { from: vm.mac || portName(vm) }) }, "Trace");
    const harm = harmedFirst(interfaces).map(harmOf).find(Boolean);
    const ports = new Set(interfaces.map(portName));
    const namesIt = (alarm) => [...alarm.vms, ...alarm.vms_at_risk].some((it) => ports.has(portName(it)));
    return [
      heading(vmName(vm), harm && [harm.severity, harm.word], trace),
      card(
        "Details",
        facts({
          Id: vm.vm,
          Host: hostLink(vm.host),
          Topology: listed(attached, inTopology),
          DHCP: vm.dhcp && [vm.dhcp.text, ", ", time(vm.dhcp.at)],
        }),
      ),
      card("Interfaces", vmTable(interfaces)),
      alarmList(alarms.filter(namesIt)),
    ];
  });
}
