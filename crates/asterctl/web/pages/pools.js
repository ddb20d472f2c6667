// The list of pools, and one pool.

import { changeButton } from "../changes/dialog.js";
import { h } from "../dom.js";
import { addHostButton, nextStep } from "../guide.js";
import { alarmsAbout, whatIf } from "../panels.js";
import { route } from "../route.js";
import { hostTable, networkTable, poolState, poolTable } from "../tables.js";
import { poolOf } from "../text.js";
import { card, facts, heading, hostLink, textFilter, time } from "../widgets.js";

export function poolsPage(status) {
  return [
    heading("Pools", null, textFilter("Filter by name or address"), changeButton("Add pool", "add-pool")),
    nextStep(status),
    card(null, poolTable(status, route().params.q)),
  ];
}

export function poolPage(status, name) {
  const pool = status.pools.find((it) => it.name === name);
  if (!pool) return heading(`Pool ${name} does not exist`);
  return [
    heading(name, poolState(pool, status.hosts), addHostButton(pool)),
    nextStep(status),
    h(
      "div.columns.ordered",
      h(
        "div.stack",
        pool.xapi && xapiCard(pool.xapi),
        card("Hosts", hostTable(status.hosts.filter((host) => poolOf(host.name) === name))),
        card("Networks", networkTable(status.networks.filter((network) => pool.networks.includes(network.name)))),
      ),
      h("div.stack", alarmsAbout("pool", name), card("What if it fails?", whatIf(`pool:${name}`))),
    ),
  ];
}

function xapiCard({ master, addresses, uuid, transports, status }) {
  return card(
    "XAPI",
    facts({
      Version: status?.version,
      Master: hostLink(master),
      Addresses: addresses.join(", "),
      UUID: uuid,
      Session: status && [`${status.session} since `, time(status.since)],
      "Last error": status?.last_error,
      "Waiting for": status?.waiting_for.join("; "),
      Transports: transports.map(({ name, label }) => h("p", `${name}: ${label}`)),
    }),
  );
}
