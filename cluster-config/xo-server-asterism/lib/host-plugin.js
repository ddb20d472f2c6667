// Calls XCP-ng's sdncontroller.py, which writes a rule as one flow for each port that a bridge has at that time.
"use strict";

/** @import {Rule} from "./stored-rules.js" */
/** @import {Connection} from "./types.js" */
/** @typedef {{cookie: bigint, port: string, allow: boolean}} Flow */

/** It matches only what nobody sends: the discard service at an address that is reserved for documentation. */
const PROBE = {
  allow: false,
  protocol: "udp",
  port: 9,
  direction: "to",
  ipRange: "192.0.2.255/32",
  priority: 1,
  cookie: "0x617374657269736d",
};

class HostPlugin {
  #connection;
  #host;
  #bridge;

  /** @param {Connection} connection @param {string} host Its reference in XAPI. @param {string} bridge */
  constructor(connection, host, bridge) {
    this.#connection = connection;
    this.#host = host;
    this.#bridge = bridge;
  }

  /** The host first deletes the flows with the rule's cookie. @param {Rule} rule */
  add(rule) {
    return this.#call("add-rule", argumentsOf(rule));
  }

  /** Without a cookie, this also deletes narrower rules that have none. @param {Rule} rule */
  delete(rule) {
    return this.#call("del-rule", argumentsOf(rule));
  }

  /** The ports that a rule would cover now, and the flows for single ports. No call lists ports, but a probe does. */
  async read() {
    await this.add(PROBE);
    const dump = await this.#call("dump-flows", {}).finally(() => this.delete(PROBE));
    const flows = String(JSON.parse(dump).stdout).split("\n").flatMap(parseFlow);
    const ports = flows.filter((flow) => flow.cookie === cookieOf(PROBE)).map((flow) => flow.port);
    return { ports, flows };
  }

  /** @param {string} name @param {Record<string, string>} fields */
  #call(name, fields) {
    const request = { ...fields, bridge: this.#bridge };
    return this.#connection.call("host.call_plugin", this.#host, "sdncontroller.py", name, request);
  }
}

/** @param {Rule} rule */
function cookieOf({ cookie }) {
  return BigInt(cookie ?? 0);
}

/** XAPI takes only texts. @param {Rule} rule */
function argumentsOf({ allow, protocol, port, direction, ipRange, priority, cookie }) {
  const fields = Object.entries({ allow, protocol, port: port || undefined, direction, ipRange, priority, cookie });
  return Object.fromEntries(fields.flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
}

/** @param {string} line Of `ovs-ofctl dump-flows`. @returns {Flow[]} */
function parseFlow(line) {
  const [, cookie, port, actions] = /cookie=(0x[\da-f]+),.*\bin_port=([^, ]+).* actions=(\S+)/.exec(line) ?? [];
  return cookie ? [{ cookie: BigInt(cookie), port, allow: actions !== "drop" }] : [];
}

module.exports = { HostPlugin, cookieOf };
