// Overrides `deleteNetwork` of XO's connections, where both JSON-RPC and REST end. XO itself would destroy tunnels
// while Asterism recreates them.
"use strict";

const { connectionHook } = require("./connection-hook.js");
const { deleteNetwork, readInventory } = require("./deletion.js");
const { NETWORK_KEY, objectOf, ownerOf } = require("./objects.js");
const { raiseWarnings } = require("./tasks.js");

/** @import {Connection, Context} from "./types.js" */

/** @param {Context} context */
function deletionHook(context) {
  return connectionHook(
    context.xo,
    "deleteNetwork",
    (connection, original) => serve.bind(undefined, context, connection, original),
    (lack) => `hookDeletion: this version of XO ${lack}; delete Asterism's networks only with asterism.deleteNetwork`,
  );
}

/**
 * @param {Context} context
 * @param {Connection} connection
 * @param {Connection["deleteNetwork"]} original
 * @param {unknown} id A uuid, a reference or a record.
 * @param {unknown[]} rest
 */
async function serve(context, connection, original, id, ...rest) {
  const record = connection.getObject(id);
  if (!(NETWORK_KEY in record.other_config)) return original(id, ...rest);
  const object = objectOf(context.xo.getObjects(), "id", "network", record.uuid);
  const name = ownerOf(object, await readInventory(context.client))?.network.name;
  if (name === undefined) return original(id, ...rest);
  const { warnings } = await deleteNetwork(context, { name, poolId: object.$pool });
  return raiseWarnings(context.xo, { name, ids: [object.$pool], warnings });
}

module.exports = { deletionHook };
