// The changes that move roles between hosts. dialog.js describes their parts.

import { hostPath, networkPath, request } from "../api.js";
import { h } from "../dom.js";
import { read } from "../store.js";
import { counted, poolOf, term } from "../text.js";
import { prose } from "../widgets.js";
import { choice, field } from "./form.js";

const STAY_CONNECTED = "VMs stay connected: the new paths are up before the old ones are removed.";

export function drainHost({ host = "" }) {
  const roles = (status) => status.hosts.find((it) => it.name === host)?.offices ?? [];
  const describe = ({ rank, network, successor, waiting_for }) =>
    h("p", `${term(rank)} in ${network}`, successor && `, moving to ${successor}`, waiting_for && `: ${waiting_for}`);
  return {
    title: `Drain host ${host}`,
    verb: "Drain",
    request: () => ({ method: "POST", path: `${hostPath(host)}/drain` }),
    command: () => ["host", "drain", host],
    plan: (status) =>
      h("p", `${host} hands over ${counted(roles(status).length, "role")} and takes no new one until it is undrained.`),
    effect: STAY_CONNECTED,
    progress: (status) => [h("p", `${counted(roles(status).length, "role")} left`), roles(status).map(describe)],
  };
}

export function undrainHost({ host = "" }) {
  return {
    title: `Undrain host ${host}`,
    verb: "Undrain",
    request: () => ({ method: "POST", path: `${hostPath(host)}/undrain` }),
    command: () => ["host", "undrain", host],
    plan: () => h("p", `${host} can be elected as star-center or standby again.`),
    effect: "VMs stay connected.",
  };
}

/** `target` is a host for a star-center, or a pool for the pool-center. Without it, a form asks. */
export async function moveCenter({ network = "", target = "" }) {
  const path = `${networkPath(network)}/topology`;
  const { data: topology } = await request({ path });
  const values = { to: target };
  const isPool = () => !values.to.includes("/");
  const verb = () => (isPool() ? "move-pool-center" : "move-center");
  const plan = () => {
    const pool = poolOf(values.to);
    const center = topology.stars.find((star) => star.pool === pool)?.center?.holder ?? "no host";
    return isPool()
      ? h("p", `The pool-center moves from ${topology.pool_center?.holder} to ${pool}; ${center} becomes the root.`)
      : h("p", `The star-center of ${pool} moves from ${center} to ${values.to}.`);
  };
  return {
    title: `Move a center of ${network}`,
    verb: "Move",
    form: !target && (() => field("New center", choice(values, "to", candidates(topology), { required: true }))),
    request: () => ({ method: "POST", path: `${networkPath(network)}/${verb()}`, body: values }),
    command: () => ["network", verb(), network, "--to", values.to],
    plan,
    effect: STAY_CONNECTED,
    progress: () => read(path).data?.waiting.map((step) => h("p", prose(step))),
  };
}

function candidates({ stars, pool_center }) {
  const hosts = stars.flatMap(({ pool, center, members }) =>
    members
      .filter((it) => it.host !== center?.holder && it.health === "alive" && it.standing === "enabled")
      .map(({ host }) => [host, `${host} as star-center of ${pool}`]),
  );
  const pools = stars
    .filter(({ pool }) => pool !== pool_center?.holder)
    .map(({ pool }) => [pool, `${pool} as pool-center`]);
  return [["", "Select a host or pool"], ...pools, ...hosts];
}
