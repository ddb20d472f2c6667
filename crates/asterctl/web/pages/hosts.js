// The list of hosts, and one host.

import { hostPath } from "../api.js";
import { drainButton } from "../changes/dialog.js";
import { h } from "../dom.js";
import { nextStep } from "../guide.js";
import { alarmsAbout, explanation, vmCard, whatIf } from "../panels.js";
import { route } from "../route.js";
import { hostState, hostTable, roles } from "../tables.js";
import { poolOf } from "../text.js";
import { card, facts, heading, poolLink, prose, textFilter, time } from "../widgets.js";

export function hostsPage(status) {
  return [
    heading("Hosts", null, textFilter("Filter by name or address")),
    nextStep(status),
    card(null, hostTable(status.hosts, route().params.q)),
  ];
}

export function hostPage(status, name) {
  const host = status.hosts.find((it) => it.name === name);
  if (!host) return heading(`Host ${name} does not exist`);
  // The error appears once: in its alarm, or else in the details.
  const error = host.status?.last_error;
  const isInAlarm = status.alarms.some((it) => it.object.name === name && it.what.includes(error));
  const withoutError = (text) => (error ? text.replace(` (${error})`, "").replace(`: ${error}`, "") : text);
  return [
    heading(name, hostState(host), drainButton(name, host.standing)),
    h(
      "div.columns.ordered",
      h(
        "div.stack",
        vmCard((vm) => vm.host === name),
        detailsCard(host, !isInAlarm && error, withoutError(host.status?.waiting_for ?? "")),
        card("Explanation", explanation(hostPath(name), withoutError)),
      ),
      h("div.stack", alarmsAbout("host", name), card("What if it fails?", whatIf(`host:${name}`))),
    ),
  ];
}

function detailsCard(host, error, waitingFor) {
  const { name, offices, ovsdb, transports, status, datapath, xapi, bfd, encryption_obstacle } = host;
  const transport = ([id, { address, mtu, label }]) => h("p", `${label ?? id}: ${address}`, mtu && `, MTU ${mtu}`);
  return card(
    "Details",
    facts({
      Pool: poolLink(poolOf(name)),
      Roles: offices.length > 0 ? roles(offices, 20) : "none",
      Transports: Object.entries(transports).map(transport),
      OVSDB: ovsdb,
      Session: status && [`${status.session} since `, time(status.since)],
      "Last error": error,
      "Waiting for": waitingFor,
      "Tunnels up": status?.session === "connected" && `${status.tunnels_up} of ${status.tunnels}`,
      BFD: bfd && `${bfd.packets_per_second} of ${bfd.budget} packets/s`,
      "Open vSwitch": status?.ovs_version && `${status.ovs_version}, ${datapath} datapath`,
      Version: xapi?.version,
      Encryption: prose(encryption_obstacle ? `not available: ${encryption_obstacle}` : "available"),
    }),
  );
}
