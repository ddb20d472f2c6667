// The first page: alarms, then the state of the cluster.

import { changeButton } from "../changes/dialog.js";
import { h } from "../dom.js";
import { nextStep } from "../guide.js";
import { alarmList, recentEvents } from "../panels.js";
import { href } from "../route.js";
import { hostState, networkState, networkTable, poolState, replicaState } from "../tables.js";
import { badge, card, heading } from "../widgets.js";

export function overviewPage({ alarms, networks, hosts, pools, cluster }) {
  return [
    heading("Overview", null, networks.length > 0 && changeButton("Create network", "create")),
    alarmList(alarms) ?? h("p.banner.ok", h("strong", "No alarms."), " All health checks pass."),
    nextStep({ pools, hosts, networks }),
    h(
      "div.tiles",
      tile("Networks", networks.map(networkState)),
      tile("Hosts", hosts.map(hostState)),
      tile(
        "Pools",
        pools.map((pool) => poolState(pool, hosts)),
      ),
      tile("Controllers", cluster.replicas.map(replicaState)),
    ),
    h("div.columns", card("Networks", networkTable(networks)), recentEvents()),
  ];
}

function tile(title, states) {
  return h(
    "a.card",
    { href: href(title.toLowerCase()) },
    h("span.muted", title),
    h("strong", states.length),
    states.length > 0 && badge(summary(states)),
  );
}

function summary(states) {
  const count = (wanted) => states.filter(([severity]) => severity === wanted).length;
  const problems = count("critical") + count("warning");
  if (problems > 0) return [count("critical") > 0 ? "critical" : "warning", `${problems} with problems`];
  return count("unknown") > 0 ? ["unknown", "unknown"] : ["ok", "no problems"];
}
