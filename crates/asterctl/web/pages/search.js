// The results of the search field.

import { route } from "../route.js";
import { readVms } from "../store.js";
import { hostTable, networkTable, poolTable, vmTable } from "../tables.js";
import { card, heading, loaded, note } from "../widgets.js";

export function searchPage(status) {
  const { q } = route().params;
  if (!q?.trim()) return [heading("Search"), note("Enter a name, MAC, address or UUID, or a part of it.")];
  return [
    heading("Search"),
    card("Networks", networkTable(status.networks, q)),
    card("Pools", poolTable(status, q)),
    card("Hosts", hostTable(status.hosts, q)),
    card(
      "VMs",
      loaded(readVms(), ({ items }) => vmTable(items, q)),
    ),
  ];
}
