// Relates XO's objects to Asterism's.
"use strict";

const { Failure, invalid } = require("./failure.js");

/** @import {Network, Pool, Xo, XoObject} from "./types.js" */

/** Marks Asterism's networks in `other_config`. Its value is CLUSTER/ID. */
const NETWORK_KEY = "asterism-network";
/** Marks the private networks of sdn-controller. */
const PRIVATE_KEY = "xo:sdn-controller:private-network-uuid";

/** @param {Record<string, XoObject>} objects @param {string} field @param {string} type @param {string} id */
function objectOf(objects, field, type, id) {
  if (objects[id]?.type !== type) throw invalid(field, `\`${id}\` is unknown; expected the uuid of a ${type} in XO`);
  return objects[id];
}

/** @param {XoObject} object @returns {string} */
function labelOf(object) {
  return object.name_label || object.id;
}

/** @param {Pool[]} pools @param {string} uuid */
function poolOf(pools, uuid) {
  return pools.find((pool) => pool.xapi?.uuid === uuid);
}

/** XO has one network for each pool. @param {Network} network */
function idsOf(network) {
  return Object.values(network.pools).flatMap((pool) => pool.xapi_uuid ?? []);
}

/**
 * The network and pool that a network in XO stands for. A copy has none, nor has the rest of a deleted network.
 * @param {XoObject} object
 * @param {{clusterId: string, pools: Pool[], networks: Network[]}} inventory
 */
function ownerOf(object, { clusterId, pools, networks }) {
  const pool = poolOf(pools, object.$pool)?.name;
  if (pool === undefined) return undefined;
  const network = networks.find(({ id, pools }) => {
    if (!Object.hasOwn(pools, pool)) return false;
    // A new leader does not know the uuid until it has read the pool.
    const uuid = pools[pool].xapi_uuid;
    return uuid ? uuid === object.id : object.other_config[NETWORK_KEY] === `${clusterId}/${id}`;
  });
  return network && { network, pool };
}

/** Asterism has its own connections, which XO's setting would not restrict. @param {Xo} xo @param {string[]} poolIds */
function requireWritable(xo, poolIds) {
  for (const pool of poolIds.flatMap((id) => xo.getObjects()[id] ?? [])) {
    if (xo.getXapi(pool).readOnly) throw new Failure(403, `XO's connection to pool ${labelOf(pool)} is read-only`);
  }
}

module.exports = { NETWORK_KEY, PRIVATE_KEY, idsOf, labelOf, objectOf, ownerOf, poolOf, requireWritable };
