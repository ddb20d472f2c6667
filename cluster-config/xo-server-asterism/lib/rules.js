// Adds a network's traffic rules again when its tunnels change: a rule covers only the ports that exist when it is
// added. The tunnels are polled, because an event comes before the ports, and a repaired port has none.
// No rule ever covers a bonded tunnel; Asterism has an alarm for that.
"use strict";

const { textOf } = require("./failure.js");
const { NETWORK_KEY, labelOf } = require("./objects.js");

/** @import {Context, Network, Topology, XoObject} from "./types.js" */

const RULES_KEY = "xo:sdn-controller:of-rules";
const ADD_RULE = "sdnController.addNetworkRule";

/** @typedef {{rules?: string, tunnels?: string, problem?: string}} Progress `tunnels` are those that have the rules. */

class RuleKeeper {
  #context;
  /** By XO's network. @type {Map<string, Progress>} */
  #progress = new Map();

  /** @param {Context} context */
  constructor(context) {
    this.#context = context;
  }

  problems() {
    return [...this.#progress.values()].flatMap((it) => it.problem ?? []);
  }

  async round() {
    const objects = Object.values(this.#context.xo.getObjects()).filter(hasRules);
    this.#progress = new Map(objects.map(({ id }) => [id, this.#progress.get(id) ?? {}]));
    if (objects.length === 0) return;
    // An unavailable cluster has its own alarm.
    const networks = await this.#context.client.networks().catch(() => []);
    for (const object of objects) {
      const problem = `the traffic rules of network ${labelOf(object)} may miss tunnels`;
      const progress = await this.#keep(object, networks).catch((error) => ({
        rules: this.#progress.get(object.id)?.rules,
        problem: `${problem}: ${textOf(error)}`,
      }));
      this.#progress.set(object.id, progress);
    }
  }

  /** @param {XoObject} object @param {Network[]} networks @returns {Promise<Progress>} */
  async #keep(object, networks) {
    const before = this.#progress.get(object.id);
    const rules = storedRules(object).sort().join();
    // sdn-controller rewrites the whole list without a lock, so wait while someone edits it.
    if (rules !== before?.rules) return { ...before, rules };
    for (const { name, pools } of networks) {
      const pool = Object.keys(pools).find((it) => pools[it].xapi_uuid === object.id);
      if (pool === undefined) continue;
      // In this order, so that the hosts' progress is not older than the topology.
      const topology = await this.#context.client.get(`/networks/${name}/topology`);
      const tunnels = tunnelsOf(topology, await this.#context.client.get(`/networks/${name}`), pool);
      if (tunnels !== before.tunnels) await this.#addAgain(object.id);
      return { rules, tunnels };
    }
    return { rules };
  }

  /** @param {string} networkId */
  async #addAgain(networkId) {
    const { xo } = this.#context;
    const add = xo.apiMethods?.[ADD_RULE];
    if (!add) throw new Error(`XO has no method ${ADD_RULE}; load the plugin sdn-controller`);
    const current = () => storedRules(xo.getObjects()[networkId]);
    for (const rule of current()) {
      if (!current().includes(rule)) continue;
      const { allow, direction, ipRange, port, protocol } = JSON.parse(rule);
      await add.call(xo, { networkId, allow, direction, ipRange, port, protocol });
    }
  }
}

/** @param {XoObject} object */
function hasRules({ type, other_config: config }) {
  return type === "network" && NETWORK_KEY in config && (config[RULES_KEY] || "[]") !== "[]";
}

/** @param {XoObject | undefined} network @returns {string[]} */
function storedRules(network) {
  const rules = JSON.parse(network?.other_config[RULES_KEY] || "[]");
  if (Array.isArray(rules) && rules.every((rule) => typeof rule === "string")) return rules;
  throw new Error(`${RULES_KEY} has an unknown format; expected a list of JSON texts`);
}

/**
 * A text that changes when a host of the pool may have got a new port. A move can replace a port, and its link
 * can be up again by the next round: only the revision and the progress show that.
 * @param {Topology} topology
 * @param {Network} network
 * @param {string} pool
 */
function tunnelsOf({ revision, links, sharing }, { status }, pool) {
  const ends = links.flatMap((it) => [
    `${it.from} ${it.to} ${it.state_at_from}`,
    `${it.to} ${it.from} ${it.state_at_to}`,
  ]);
  const own = ends.filter((end) => end.startsWith(`${pool}/`)).sort();
  return [revision, sharing?.tunnels_id, status?.hosts_programmed, ...own].join();
}

module.exports = { RuleKeeper };
