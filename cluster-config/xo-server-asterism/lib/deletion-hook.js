// Overrides `deleteNetwork` of XO's connections, where both JSON-RPC and REST end. XO itself would destroy tunnels
// while Asterism recreates them.
"use strict";

const { deleteNetwork, readInventory } = require("./deletion.js");
const { NETWORK_KEY, objectOf, ownerOf } = require("./objects.js");
const { raiseWarnings } = require("./tasks.js");

/** @import {Connection, Context, Hook} from "./types.js" */

/** @param {Context} context @returns {Hook} */
function deletionHook(context) {
  const { xo } = context;
  /** @type {WeakMap<Connection, () => void>} */
  const undo = new WeakMap();
  return {
    install() {
      if (typeof xo.getAllXapis !== "function") return unsupported("has no getAllXapis");
      for (const connection of Object.values(xo.getAllXapis()).filter((it) => !undo.has(it))) {
        const original = connection.deleteNetwork;
        if (typeof original !== "function") return unsupported("has no deleteNetwork");
        const isInherited = !Object.hasOwn(connection, "deleteNetwork");
        if (!Reflect.set(connection, "deleteNetwork", serve.bind(undefined, context, connection, original))) {
          return unsupported("lets no plugin change deleteNetwork");
        }
        undo.set(connection, () => {
          if (isInherited) Reflect.deleteProperty(connection, "deleteNetwork");
          else connection.deleteNetwork = original;
        });
      }
      return undefined;
    },
    remove() {
      for (const connection of Object.values(xo.getAllXapis?.() ?? {})) undo.get(connection)?.();
    },
  };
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
  if (!(NETWORK_KEY in record.other_config)) return original.call(connection, id, ...rest);
  const object = objectOf(context.xo.getObjects(), "id", "network", record.uuid);
  const name = ownerOf(object, await readInventory(context.client))?.network.name;
  if (name === undefined) return original.call(connection, id, ...rest);
  const { warnings } = await deleteNetwork(context, { name, poolId: object.$pool });
  return raiseWarnings(context.xo, { name, ids: [object.$pool], warnings });
}

/** @param {string} why */
function unsupported(why) {
  return `hookDeletion: this version of XO ${why}; turn the option off, and use asterism.deleteNetwork`;
}

module.exports = { deletionHook };
