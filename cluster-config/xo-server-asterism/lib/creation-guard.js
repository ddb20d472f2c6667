// Keeps sdn-controller from creating a private network in a pool of Asterism, whichever way the request came. The hosts
// would refuse its tunnels, and it would report success.
"use strict";

const { connectionHook } = require("./connection-hook.js");
const { Failure } = require("./failure.js");
const { PRIVATE_KEY, poolOf } = require("./objects.js");

/** @import {Call} from "./connection-hook.js" */
/** @import {Connection, Context, Hook} from "./types.js" */

/** @param {Context} context @returns {Hook[]} */
function creationGuards({ xo, client }) {
  /** @param {Connection} connection */
  const refuseOwnPool = async ({ pool }) => {
    const name = poolOf(await client.pools(), pool.uuid)?.name;
    if (name === undefined) return;
    const remedy = "test the plugin asterism for the cause, or use asterism.createNetwork";
    const cause = `the request went to sdn-controller, which can't connect Asterism's pool ${name}`;
    throw new Failure(409, `${cause}; ${remedy}`);
  };
  /** @param {Connection} connection @param {Call} original @returns {Call} */
  const guard =
    (connection, original) =>
    (...params) =>
      createsPrivateNetwork(params) ? refuseOwnPool(connection).then(() => original(...params)) : original(...params);
  const unsupported = (/** @type {string} */ lack) =>
    `hookCreation: this version of XO ${lack}; create private networks only with asterism.createNetwork`;
  return [connectionHook(xo, "call", guard, unsupported), connectionHook(xo, "callAsync", guard, unsupported)];
}

/** @param {any[]} params The method's name is the first, or follows a signal. */
function createsPrivateNetwork(params) {
  const [method, record] = typeof params[0] === "string" ? params : params.slice(1);
  return method === "network.create" && record?.other_config?.[PRIVATE_KEY] !== undefined;
}

module.exports = { creationGuards };
