// Makes the flows of one network on one host follow its stored rules.
"use strict";

const { textOf } = require("./failure.js");
const { cookieOf } = require("./host-plugin.js");
const { describe } = require("./stored-rules.js");

/** @import {Flow, HostPlugin} from "./host-plugin.js" */
/** @import {Rule} from "./stored-rules.js" */

class HostRules {
  /**
   * The rules that may be on the host, as JSON, with the ports that they are known to cover.
   * @type {Map<string, string | undefined>}
   */
  #known = new Map();

  get isEmpty() {
    return this.#known.size === 0;
  }

  /**
   * Writes only the rules that miss a port, since a rule is absent for a moment while it is written.
   * @param {Pick<HostPlugin, "add" | "delete" | "read">} host
   * @param {Rule[]} rules The highest priority first, so that none acts on a new port before those that outrank it.
   */
  async follow(host, rules) {
    const { ports, flows } = await host.read();
    await this.#deleteFormer(host, rules, flows);
    if (!rules.some((rule) => flows.some((flow) => flow.cookie === cookieOf(rule)))) this.#forgetPorts();
    const refusals = [];
    for (const rule of rules) {
      const key = JSON.stringify(rule);
      // A rule has no flows of its own if a later one has the same match, so its flows alone would not do.
      if (this.#known.get(key) === ports.join()) continue;
      try {
        this.#known.set(key, undefined);
        if (!ports.every((port) => covers(flows, rule, port))) await host.add(rule);
        this.#known.set(key, ports.join());
      } catch (error) {
        refusals.push(`"${describe(rule)}": ${textOf(error)}`);
      }
    }
    if (refusals.length > 0) throw new Error(refusals.join("; "));
  }

  /**
   * sdn-controller deletes a rule on the hosts first, and from the list later. In between, `follow` may bring it back.
   * @param {Pick<HostPlugin, "delete">} host
   * @param {Rule[]} rules
   * @param {Flow[]} flows
   */
  async #deleteFormer(host, rules, flows) {
    const stored = rules.map((rule) => JSON.stringify(rule));
    for (const key of [...this.#known.keys()].filter((it) => !stored.includes(it))) {
      /** @type {Rule} */
      const former = JSON.parse(key);
      // A rule keeps its cookie when only `allow` changes.
      const isReplaced = former.cookie !== undefined && rules.some((rule) => rule.cookie === former.cookie);
      if (!isReplaced && flows.some((flow) => flow.cookie === cookieOf(former))) {
        if (former.cookie === undefined) this.#forgetPorts();
        await host.delete(former);
      }
      this.#known.delete(key);
    }
  }

  #forgetPorts() {
    for (const key of this.#known.keys()) this.#known.set(key, undefined);
  }
}

/** Only a cookie ties a flow to its rule. @param {Flow[]} flows @param {Rule} rule @param {string} port */
function covers(flows, rule, port) {
  if (rule.cookie === undefined) return false;
  return flows.some((flow) => flow.cookie === cookieOf(rule) && flow.port === port && flow.allow === rule.allow);
}

module.exports = { HostRules };
