// Makes the flows of one network on one host follow its stored rules.
"use strict";

const { textOf } = require("./failure.js");
const { cookieOf } = require("./host-plugin.js");
const { describe, priorityOf } = require("./stored-rules.js");

/** @import {Flow, HostPlugin} from "./host-plugin.js" */
/** @import {Rule} from "./stored-rules.js" */

class HostRules {
  /** The rules that may be on the host. @type {Rule[]} */
  #known = [];

  get isEmpty() {
    return this.#known.length === 0;
  }

  /**
   * Writes only the rules that miss a port, since a rule is absent for a moment while it is written.
   * @param {Pick<HostPlugin, "add" | "delete" | "read">} host
   * @param {Rule[]} rules The highest priority first, which is the order of writing.
   */
  async follow(host, rules) {
    const { ports, flows } = await host.read();
    /** @type {string[]} */
    const refusals = [];
    const note = (/** @type {Rule} */ rule, /** @type {unknown} */ error) =>
      refusals.push(`"${describe(rule)}": ${textOf(error)}`);

    // sdn-controller deletes a rule on the hosts first, and from the list later. In between, this may bring it back.
    const deleted = this.#known.filter((it) => !rules.some((rule) => identityOf(rule) === identityOf(it)));
    this.#known = [...rules];
    for (const rule of deleted.filter((it) => flows.some((flow) => flow.cookie === cookieOf(it)))) {
      await host.delete(rule).catch((error) => {
        this.#known.push(rule);
        note(rule, error);
      });
    }

    for (const [index, rule] of rules.entries()) {
      const needed = flowsPerPort(rule, rules.slice(index + 1));
      if (ports.every((port) => countFlows(flows, rule, port) >= needed)) continue;
      await host.add(rule).catch((error) => note(rule, error));
    }
    if (refusals.length > 0) throw new Error(refusals.join("; "));
  }
}

/** A rule keeps its cookie when only `allow` changes. @param {Rule} rule */
function identityOf(rule) {
  return rule.cookie ?? JSON.stringify(rule);
}

/** One for each direction, unless a later rule replaces that flow. @param {Rule} rule @param {Rule[]} later */
function flowsPerPort(rule, later) {
  const replaced = later.filter((it) => matchOf(it) === matchOf(rule)).flatMap(directionsOf);
  return directionsOf(rule).filter((it) => !replaced.includes(it)).length;
}

/** @param {Rule} rule */
function matchOf(rule) {
  return [priorityOf(rule), rule.protocol, rule.port, rule.ipRange].join().toLowerCase().replace(/\/32$/, "");
}

/** @param {Rule} rule */
function directionsOf({ direction }) {
  return [...new Set(direction.toLowerCase().split("/"))];
}

/**
 * No flow is known to belong to a rule without a cookie. Such a rule is written each time, which leaves no gap.
 * @param {Flow[]} flows
 * @param {Rule} rule
 * @param {string} port
 */
function countFlows(flows, rule, port) {
  if (rule.cookie === undefined) return 0;
  return flows.filter((it) => it.cookie === cookieOf(rule) && it.port === port && it.allow === rule.allow).length;
}

module.exports = { HostRules };
