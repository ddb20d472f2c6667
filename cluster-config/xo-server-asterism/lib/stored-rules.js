// Reads the traffic rules that sdn-controller stores on a network. Only that plugin writes them.
"use strict";

const { NETWORK_KEY, labelOf } = require("./objects.js");

/** @import {XoObject} from "./types.js" */

/**
 * @typedef {object} Rule
 * @property {boolean} allow
 * @property {string} direction
 * @property {string} ipRange
 * @property {string} protocol
 * @property {number} [port]
 * @property {number} [priority] Since XO 6.10.
 * @property {string} [cookie] Marks the rule's flows. Rules from early versions have none.
 */

const RULES_KEY = "xo:sdn-controller:of-rules";
/** What a switch gives to a flow without a priority. */
const DEFAULT_PRIORITY = 32768;

/** Whether this is one of Asterism's networks, and has rules. @param {XoObject} object */
function hasRules({ type, other_config: config }) {
  return type === "network" && NETWORK_KEY in config && (config[RULES_KEY] || "[]") !== "[]";
}

/** The highest priority comes first. @param {XoObject | undefined} network @returns {Rule[]} */
function rulesOf(network) {
  const texts = JSON.parse(network?.other_config[RULES_KEY] || "[]");
  if (!Array.isArray(texts) || !texts.every((text) => typeof text === "string")) {
    throw new Error(`${RULES_KEY} has an unknown format; expected a list of JSON texts`);
  }
  return texts.map((text) => JSON.parse(text)).sort((one, other) => priorityOf(other) - priorityOf(one));
}

/** @param {Rule} rule */
function priorityOf(rule) {
  return rule.priority ?? DEFAULT_PRIORITY;
}

/**
 * Before 0.5.0, this plugin stored a copy of each rule, without its priority. A copy is certain only beside its
 * original; without one, it looks like any rule that was made without a priority.
 * @param {Record<string, XoObject>} objects
 */
function possibleCopies(objects) {
  const networks = Object.values(objects).filter(hasRules);
  return networks.flatMap((network) => {
    try {
      return copiesAmong(rulesOf(network), network);
    } catch {
      // The check of the hosts reports an unknown format.
      return [];
    }
  });
}

/** @param {Rule[]} rules @param {XoObject} network */
function copiesAmong(rules, network) {
  const originals = rules.filter((rule) => rule.priority !== undefined).map(selectorOf);
  const unordered = rules.filter((rule) => rule.priority === undefined);
  return unordered.map((rule) => {
    const isCertain = originals.includes(selectorOf(rule));
    const what = `network ${labelOf(network)}: the traffic rule "${describe(rule)}" has no priority`;
    const why = isCertain ? "and is a copy of one that has. Delete it" : "and may be a copy. If it is, delete it";
    const command = `xo-cli sdnController.deleteNetworkRule networkId=${network.id} ${selectorOf(rule)}`;
    return { isCertain, text: `${what}, ${why}: \`${command}\`` };
  });
}

/** @param {Rule} rule */
function describe({ allow, protocol, port, direction, ipRange }) {
  return [allow ? "allow" : "drop", protocol, port, direction, ipRange].filter(Boolean).join(" ");
}

/** As arguments of xo-cli. With the priority, these fields identify a rule. @param {Rule} rule */
function selectorOf({ protocol, port, direction, ipRange }) {
  const fields = Object.entries({ protocol, port: port === undefined ? port : `json:${port}`, direction, ipRange });
  return fields.flatMap(([name, value]) => (value === undefined ? [] : `${name}=${quoted(String(value))}`)).join(" ");
}

/** Users who are no admins can write a rule's fields, and an admin pastes them into a shell. @param {string} text */
function quoted(text) {
  return /^[\w./:]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

module.exports = { RULES_KEY, describe, hasRules, possibleCopies, priorityOf, rulesOf };
