// Decides when the traffic rules of a network are checked on its hosts: a rule covers only the ports that exist when
// it is written. Tunnels are polled, because an event comes before the ports. A quick repair shows nowhere, so the
// hosts are also checked at intervals. No rule ever covers a bonded tunnel; Asterism has an alarm for that.
"use strict";

const { textOf } = require("./failure.js");
const { HostPlugin } = require("./host-plugin.js");
const { HostRules } = require("./host-rules.js");
const { labelOf } = require("./objects.js");
const { RULES_KEY, hasRules, rulesOf } = require("./stored-rules.js");

/** @import {Context, Network, Topology, XoObject} from "./types.js" */

/**
 * A network on a host.
 * @typedef {object} Place
 * @property {HostRules} rules
 * @property {string} [checkedWith] The tunnels and the stored rules at the last check.
 * @property {number} checkedAt
 * @property {boolean} [isQueued]
 * @property {string} [error]
 */

/** XO waits an hour for the answer to a call. */
const PATIENCE_MS = 60_000;

class RuleKeeper {
  #context;
  #signal;
  /** By the network's PIF on the host. @type {Map<string, Place>} */
  #places = new Map();
  /** By host: each gets one call at a time, and none waits for another. @type {Map<string, Promise<void>>} */
  #queues = new Map();

  /** @param {Context} context @param {AbortSignal} signal */
  constructor(context, signal) {
    this.#context = context;
    this.#signal = signal;
  }

  problems() {
    const objects = this.#context.xo.getObjects();
    if (this.#usesDirectChannel) {
      const remedy = "set `useDirectChannel = false` for sdn-controller, and restart xo-server";
      const labels = Object.values(objects).filter(hasRules).map(labelOf);
      return labels.map((label) => `the traffic rules of network ${label} have no effect; ${remedy}`);
    }
    return [...this.#places].flatMap(([id, { error, isQueued, checkedAt }]) => {
      const why = isQueued && performance.now() - checkedAt > PATIENCE_MS ? "it does not answer" : error;
      const [network, host] = [objects[objects[id]?.$network], objects[objects[id]?.$host]];
      if (!why || !network || !host) return [];
      return `the traffic rules of network ${labelOf(network)} may miss ports on host ${labelOf(host)}: ${why}`;
    });
  }

  async round() {
    if (this.#usesDirectChannel) return;
    const { xo, client } = this.#context;
    const objects = xo.getObjects();
    for (const [id, { rules, isQueued }] of this.#places) {
      const network = objects[objects[id]?.$network];
      const isNeeded = network && isRunning(objects[id], objects) && (hasRules(network) || !rules.isEmpty);
      if (!isNeeded && !isQueued) this.#places.delete(id);
    }
    const isKept = (/** @type {string} */ pif) => this.#places.has(pif);
    const all = Object.values(objects);
    const ruled = all.filter((it) => hasRules(it) || (it.type === "network" && it.PIFs.some(isKept)));
    if (ruled.length === 0) return;
    // An unavailable cluster has its own alarm, and changes no port.
    const networks = await client.networks().catch(() => []);
    for (const object of ruled) {
      const network = networks.find(({ pools }) => Object.values(pools).some((it) => it.xapi_uuid === object.id));
      if (network && !hasOwnFlows(network)) this.#schedule(object, await this.#readTunnels(network, object.id));
    }
  }

  /** sdn-controller then stores a network's rules, but can neither write nor delete their flows. */
  get #usesDirectChannel() {
    return Boolean(this.#context.xo.config.getOptional("plugins.sdn-controller.useDirectChannel"));
  }

  /** @param {Network} network @param {string} id In XO. */
  async #readTunnels({ name, pools }, id) {
    const { client } = this.#context;
    const pool = Object.keys(pools).find((it) => pools[it].xapi_uuid === id);
    try {
      // In this order, so that the hosts' progress is not older than the topology.
      return tunnelsOf(await client.get(`/networks/${name}/topology`), await client.get(`/networks/${name}`), pool);
    } catch {
      return "unknown";
    }
  }

  /** @param {XoObject} network @param {string} tunnels */
  #schedule(network, tunnels) {
    const { xo, settings } = this.#context;
    const objects = xo.getObjects();
    const checkedWith = `${tunnels} ${network.other_config[RULES_KEY]}`;
    for (const id of network.PIFs) {
      const pif = objects[id];
      if (!isRunning(pif, objects)) continue;
      /** @type {Place} */
      const place = this.#places.get(id) ?? { rules: new HostRules(), checkedAt: 0 };
      this.#places.set(id, place);
      const isFresh = performance.now() - place.checkedAt < settings.alarmSeconds * 1000;
      if (place.isQueued || (isFresh && place.checkedWith === checkedWith)) continue;
      Object.assign(place, { checkedWith, checkedAt: performance.now(), isQueued: true });
      const queue = this.#queues.get(pif.$host) ?? Promise.resolve();
      this.#queues.set(pif.$host, queue.then(() => this.#check(place, pif)));
    }
  }

  /** Never fails. @param {Place} place @param {XoObject} pif */
  async #check(place, pif) {
    const { xo } = this.#context;
    try {
      this.#signal.throwIfAborted();
      const [network, host] = [pif.$network, pif.$host].map((id) => xo.getObjects()[id]);
      await place.rules.follow(new HostPlugin(xo.getXapi(host), host._xapiRef, network.bridge), rulesOf(network));
      place.error = undefined;
    } catch (error) {
      place.error = textOf(error);
    }
    place.isQueued = false;
  }
}

/** @param {XoObject | undefined} pif @param {Record<string, XoObject>} objects */
function isRunning(pif, objects) {
  return pif?.attached && objects[pif.$host]?.power_state === "Running";
}

/** A rule that allows would bypass those of a firewall or a subnet. @param {Network} network */
function hasOwnFlows({ firewall, subnet }) {
  return Boolean(subnet) || (firewall?.mode ?? "off") !== "off";
}

/**
 * A text that changes when a host of the pool may have got a new port. A move can replace a port, and its link
 * can be up again by the next round: only the revision and the progress show that.
 * @param {Topology} topology
 * @param {Network} network
 * @param {string | undefined} pool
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
