"use strict";

const { Change } = require("./change.js");
const { Failure, invalid } = require("./failure.js");
const { checkName } = require("./form.js");
const { NETWORK_KEY, labelOf, ownerOf, poolOf, requireWritable } = require("./objects.js");

/** @import {Context, Network, XoObject} from "./types.js" */

/** XO deletes the selected networks of several pools at the same time. One of them succeeds in each round. */
const ATTEMPTS = 32;
const CONFLICTS = ["precondition_failed", "configuration_changed"];

/**
 * Takes a network out of one pool, or out of all. The network is deleted with its last pool.
 * @param {Context} context
 * @param {{name: string, poolId?: string}} target
 */
async function deleteNetwork(context, { name, poolId }) {
  checkName(name);
  for (let attempt = 1; ; attempt++) {
    try {
      return await tryToDelete(context, name, poolId);
    } catch (error) {
      if (!(error instanceof Failure && CONFLICTS.includes(error.reason ?? "")) || attempt === ATTEMPTS) throw error;
    }
  }
}

/** @param {Context} context @param {string} name @param {string | undefined} poolId */
async function tryToDelete(context, name, poolId) {
  const { xo, client } = context;
  const path = `/networks/${name}`;
  const [inventory, { etag = "", body: network }] = await Promise.all([readInventory(client), client.send({ path })]);
  const spanned = Object.keys(network.pools);
  const leaving = spanned.filter((pool) => poolId === undefined || pool === poolOf(inventory.pools, poolId)?.name);
  if (poolId !== undefined && leaving.length === 0) {
    throw invalid("poolId", `network ${name} is not in \`${poolId}\`; expected the uuid of ${spanned.join(" or ")}`);
  }

  const objects = xo.getObjects();
  const parts = Object.values(objects)
    .filter((it) => it.type === "network" && NETWORK_KEY in it.other_config)
    .filter((it) => leaving.includes(ownerOf(it, { ...inventory, networks: [network] })?.pool ?? ""));
  requireWritable(xo, parts.map((it) => it.$pool));
  const users = usersOf(network, leaving, parts, objects);
  if (users.length > 0) {
    throw new Failure(409, `network ${name} is used by ${users.join(", ")}; move or delete their interfaces first`);
  }

  const change = new Change(context, { ...removalOf(network, leaving), path, headers: { "If-Match": etag } });
  const { isReached, warnings } = await change.reach("programmed");
  // A warning may say why a pool keeps the network for now.
  if (isReached && (warnings.length > 0 || parts.length === 0)) return { warnings };
  // What counts is XO's view: the wait also fails if another call deletes the rest of the network.
  const isGone = parts.length > 0 && (await change.until(() => parts.every(({ id }) => !(id in xo.getObjects()))));
  if (isGone) return { warnings: [] };
  const why = warnings.join("; ") || "see `asterctl pool show`";
  throw new Failure(504, `the removal of network ${name} is committed, but not finished: ${why}`);
}

/** @param {Context["client"]} client */
async function readInventory(client) {
  const [cluster, pools, networks] = await Promise.all([client.get("/cluster"), client.pools(), client.networks()]);
  return { clusterId: cluster.cluster_id, pools, networks };
}

/**
 * The VMs, snapshots and templates on a network. XO learns of an interface first; Asterism also sees other pools.
 * @param {Network} network
 * @param {string[]} pools
 * @param {XoObject[]} parts XO's networks in these pools.
 * @param {Record<string, XoObject>} objects
 */
function usersOf({ vms = [], vm_interfaces: ports = [] }, pools, parts, objects) {
  const inXo = parts.flatMap((part) => part.VIFs).map((id) => objects[objects[id]?.$VM]);
  const names = [
    inXo.map((vm) => vm && labelOf(vm)),
    vms.filter((vm) => pools.includes(vm.pool)).map((vm) => vm.name),
    ports.filter((port) => pools.includes(port.host.split("/")[0])).map((port) => port.name),
  ].flat();
  const known = [...new Set(names.filter(Boolean))].sort();
  return names.length > 0 && known.length === 0 ? ["VMs"] : known;
}

/** @param {Network} network @param {string[]} leaving */
function removalOf({ pools, preferred_pool: preferred }, leaving) {
  if (leaving.length === Object.keys(pools).length) return { method: "DELETE" };
  const body = {
    pools: Object.fromEntries(leaving.map((pool) => [pool, null])),
    preferred_pool: preferred && leaving.includes(preferred) ? null : undefined,
  };
  return { method: "PATCH", body };
}

module.exports = { deleteNetwork, readInventory, usersOf };
