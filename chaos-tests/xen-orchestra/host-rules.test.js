// Races and old rules, which the laboratory does not produce on demand. These tests also run without it.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { cookieOf } = require("../../cluster-config/xo-server-asterism/lib/host-plugin.js");
const { HostRules } = require("../../cluster-config/xo-server-asterism/lib/host-rules.js");
const { RULES_KEY, possibleCopies, rulesOf } = require("../../cluster-config/xo-server-asterism/lib/stored-rules.js");

/** @import {Flow} from "../../cluster-config/xo-server-asterism/lib/host-plugin.js" */
/** @import {Rule} from "../../cluster-config/xo-server-asterism/lib/stored-rules.js" */

const OLD = { allow: false, protocol: "ARP", ipRange: "10.0.0.0/8", direction: "to" };
const ALLOW = { ...OLD, allow: true, protocol: "ICMP", priority: 40000, cookie: "0x0a" };
const DROP = { ...OLD, protocol: "IP", priority: 20, cookie: "0x0b" };

/** @param {Rule[]} rules */
function networkWith(rules) {
  const other_config = { "asterism-network": "", [RULES_KEY]: JSON.stringify(rules.map((it) => JSON.stringify(it))) };
  return { id: "n1", type: "network", $pool: "", other_config };
}

/** `follow` returns the calls that it has caused. */
function newHost() {
  const kept = new HostRules();
  /** @type {string[]} */
  const calls = [];
  const host = {
    ports: ["1"],
    flows: /** @type {Flow[]} */ ([]),
    read: async () => ({ ports: host.ports, flows: host.flows }),
    async add(/** @type {Rule} */ rule) {
      calls.push(`add ${rule.protocol}`);
      const others = host.flows.filter((flow) => !rule.cookie || flow.cookie !== cookieOf(rule));
      host.flows = [...others, ...host.ports.map((port) => ({ cookie: cookieOf(rule), port, allow: rule.allow }))];
    },
    async delete(/** @type {Rule} */ rule) {
      calls.push(`delete ${rule.protocol}`);
      host.flows = host.flows.filter((flow) => flow.cookie !== cookieOf(rule));
    },
    async follow(/** @type {Rule[]} */ ...rules) {
      calls.length = 0;
      await kept.follow(host, rulesOf(networkWith(rules)));
      return calls;
    },
  };
  return host;
}

test("rules are written by priority, and only if they miss a port or have no cookie", async () => {
  const host = newHost();
  for (const rule of [ALLOW, DROP]) await host.add(rule);
  assert.deepEqual(await host.follow(DROP, ALLOW), []);
  host.ports = ["2"];
  assert.deepEqual(await host.follow(DROP, OLD, ALLOW), ["add ICMP", "add ARP", "add IP"]);
  assert.deepEqual(await host.follow(DROP, OLD, ALLOW), ["add ARP"]);
  host.flows = [];
  assert.deepEqual(await host.follow(DROP, OLD, ALLOW), ["add ICMP", "add ARP", "add IP"]);
});

test("a rule needs a flow for each direction that no later rule replaces", async () => {
  const host = newHost();
  const [both, later] = [{ ...DROP, direction: "from/to" }, { ...DROP, protocol: "ip", cookie: "0x0c" }];
  assert.deepEqual(await host.follow(DROP, later), ["add ip"]);
  await host.add(DROP);
  assert.deepEqual(await host.follow(both, later), []);
  assert.deepEqual(await host.follow(both), ["delete ip", "add IP"]);
});

test("a rule that was changed or deleted while it was written does not stay", async () => {
  const host = newHost();
  await host.follow(ALLOW, DROP);
  assert.deepEqual(await host.follow({ ...ALLOW, allow: false }, DROP), ["add ICMP"]);
  assert.deepEqual(await host.follow(DROP, OLD, { ...OLD, protocol: "UDP" }), ["delete ICMP", "add ARP", "add UDP"]);
  assert.deepEqual(await host.follow(DROP, OLD), ["delete UDP", "add ARP"]);
  assert.deepEqual(await host.follow(), ["delete ARP", "delete IP"]);
});

test("a deletion that fails is repeated, and holds no other rule up", async (t) => {
  const host = newHost();
  await host.follow(ALLOW);
  t.mock.method(host, "delete", () => Promise.reject(new Error("busy")), { times: 1 });
  await assert.rejects(host.follow(DROP), /"allow ICMP to 10.0.0.0\/8": busy/);
  assert.deepEqual(await host.follow(DROP), ["delete ICMP"]);
});

test("a rule's fields are quoted in the command that deletes it", () => {
  const [{ text }] = possibleCopies({ n1: networkWith([{ ...OLD, direction: "to 'all'" }]) });
  assert(text.endsWith("networkId=n1 protocol=ARP direction='to '\\''all'\\''' ipRange=10.0.0.0/8`"), text);
});
