// The first page: the state of the cluster, then its alarms.

import { changeButton } from "../changes/dialog.js";
import { h } from "../dom.js";
import { nextStep } from "../guide.js";
import { alarmList, recentEvents } from "../panels.js";
import { href } from "../route.js";
import { runningVms } from "../store.js";
import { harmState, hostState, networkState, networkTable, poolState, replicaState } from "../tables.js";
import { counted } from "../text.js";
import { badge, card, heading, vmHref } from "../widgets.js";

const FEW_NETWORKS = 10;

export function overviewPage({ openAlarms, networks, hosts, pools, cluster, harms }) {
  return [
    heading("Overview", null, networks.length > 0 && changeButton("Create network", "create")),
    nextStep({ pools, hosts, networks }),
    h(
      "div.tiles",
      tile("Networks", networks.map(networkState)),
      tile("Hosts", hosts.map(hostState)),
      tile(
        "Pools",
        pools.map((pool) => poolState(pool, hosts)),
      ),
      vmTile(hosts, [...harms.values()]),
      tile("Controllers", cluster.replicas.map(replicaState)),
    ),
    alarmList(openAlarms) ?? h("p.banner.ok", h("strong", "No alarms."), " All health checks pass."),
    h("div.columns", networksCard(networks), recentEvents()),
  ];
}

/** @param {object[]} networks */
function networksCard(networks) {
  const all = networks.length > FEW_NETWORKS && h("a", { href: href("networks") }, `All ${networks.length} networks`);
  return card("Networks", networkTable(networks, "", FEW_NETWORKS), all);
}

const tile = (title, states) => countTile(title, states.length, states.length > 0 && summary(states));

/** Only a host that answers has a count. The others count with the VMs that were last seen there. */
function vmTile(hosts, harms) {
  const silent = new Set(hosts.filter((host) => host.vm_count === undefined).map((host) => host.name));
  const lastSeen = new Set(runningVms().filter((vm) => silent.has(vm.host)).map(vmHref)).size;
  const count = hosts.reduce((sum, host) => sum + (host.vm_count ?? 0), lastSeen);
  const state = harmState(harms) ?? (silent.size > 0 && ["unknown", `unknown on ${counted(silent.size, "host")}`]);
  return countTile("VMs", count === 0 && silent.size > 0 && silent.size === hosts.length ? "?" : count, state);
}

function countTile(title, count, state) {
  const content = [h("span.muted", title), h("strong", count), state && badge(state)];
  return h("a.card", { href: href(title.toLowerCase()) }, content);
}

function summary(states) {
  const count = (wanted) => states.filter(([severity]) => severity === wanted).length;
  const problems = count("critical") + count("warning");
  if (problems > 0) return [count("critical") > 0 ? "critical" : "warning", `${problems} with problems`];
  return count("unknown") > 0 ? ["unknown", "unknown"] : ["ok", "no problems"];
}
