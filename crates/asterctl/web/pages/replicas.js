// The controller replicas.

import { h } from "../dom.js";
import { alarmList, whatIf } from "../panels.js";
import { route, withParams } from "../route.js";
import { replicaState } from "../tables.js";
import { counted } from "../text.js";
import { badge, card, heading, note, table, time } from "../widgets.js";

const COLUMNS = {
  Controller: (it) => `${it.node}${it.is_voter ? "" : " (learner)"}`,
  State: (it) => badge(replicaState(it)),
  Address: (it) => it.address,
  "Lag in entries": (it) => it.status?.lag,
  "Applied index": (it) => it.status?.applied_index,
  Version: (it) => it.status?.version,
  Started: (it) => time(it.status?.started_at),
  Certificate: ({ status }) => status && `${counted(status.certificate_days_left, "day")} left`,
  "What if": (it) => h("a", { href: withParams({ lose: it.node }) }, `controller ${it.node} fails`),
};

export function replicasPage({ cluster, alarms }) {
  const { lose } = route().params;
  return [
    heading("Controllers", cluster.has_quorum ? ["ok", "quorum"] : ["critical", "no quorum"]),
    alarmList(alarms.filter(({ check }) => !["hosts", "pools", "networks"].includes(check))),
    card(
      null,
      table("controllers", cluster.replicas, COLUMNS, (it) => it.node),
      cluster.invited.map((it) => note(`Controller ${it.node} at ${it.address} waits for ${it.waiting_for}`)),
    ),
    lose && card(`What if controller ${lose} fails?`, whatIf(`controller:${lose}`)),
  ];
}
