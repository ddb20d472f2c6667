"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { OURS, loaded } = require("./support/fixture.js");
const { ctl, lab, until } = require("./support/lab.js");

const WAIT = "--wait verified --wait-unreachable --wait-timeout 2m";
const ONE_POOL = "--pool p1:xenbr0 --wait programmed";
const ALLOW = { allow: true, protocol: "ICMP", ipRange: "192.168.9.1", direction: "from/to", priority: 32758 };
const DROP = { allow: false, protocol: "IP", ipRange: "192.168.9.0/24", direction: "from/to", priority: 32748 };
const SSH = { allow: true, protocol: "TCP", port: 22, ipRange: "192.168.9.0/24", direction: "to" };

/**
 * @param {import("./support/fixture.js").TestContext} t
 * @param {string} name
 * @param {string} options For `network create`.
 * @param {number} alarmSeconds
 */
async function withNetwork(t, name, options, alarmSeconds) {
  const fixture = await loaded(t, { alarmSeconds });
  await ctl(`network create ${name} ${options}`);
  const { id, bridge } = await until(() => fixture.find("p1", "network", name));
  /** @param {string} command */
  const onHost = (command) => lab("exec p1/h1 -- sh -ec", command.replaceAll("BRIDGE", bridge));
  /** The ports of p1/h1 by OpenFlow number, which is what rules match. */
  const ports = async () => [...((await onHost("ovs-ofctl show BRIDGE")).match(/(?<=^ )\d+(?=\()/gm) ?? [])];
  const flows = async () => (await onHost("ovs-ofctl --no-names dump-flows BRIDGE")).split("\n");
  /** Whether each port has the flows of each rule, with its priority. @param {(typeof DROP)[]} rules */
  const isCovered = async (...rules) => {
    const [lines, numbers] = [await flows(), await ports()];
    const patterns = rules.flatMap(({ allow, priority }) =>
      numbers.map((port) => RegExp(`priority=${priority},.*in_port=${port},.*=${allow ? "NORMAL" : "drop"}`)),
    );
    return patterns.every((pattern) => lines.filter((line) => pattern.test(line)).length === 2);
  };
  /** @param {object} rule */
  const add = (rule) => fixture.xo.call("sdnController.addNetworkRule", { networkId: id, ...rule });
  /** Waits until a change has made a new port, and the rules cover it. @param {() => Promise<unknown>} change */
  const holdAfter = async (change) => {
    const [before, stored] = [await ports(), fixture.stock.rules(id)];
    await change();
    await until(async () => (await ports()).some((port) => !before.includes(port)));
    await until(() => isCovered(ALLOW, DROP));
    assert.deepEqual(fixture.stock.rules(id), stored);
  };
  return { ...fixture, id, onHost, isCovered, add, holdAfter };
}

test("ordered rules hold after a move of the center and a conversion, and their list stays", async (t) => {
  const options = "--pool p1:xenbr0 --pool p2:xenbr0 --prefer-pool p2 --tunnels own --resilience single --mtu 1400";
  const { add, holdAfter } = await withNetwork(t, "ruled", `${options} --wait programmed`, 3600);
  await lab("vm add guarded --host p1/h1 --network ruled --address 192.168.9.1/24");
  await lab("vm add open --host p1/h1 --network ruled --address 192.168.9.2/24");
  await lab("vm add far --host p2/h1 --network ruled --address 192.168.9.3/24");
  const reaches = (/** @type {number} */ vm) => lab(`exec far -- ping -c 1 -W 0.3 192.168.9.${vm}`).catch(() => false);
  for (const rule of [DROP, ALLOW]) await add(rule);

  const { centers } = await ctl("status");
  await holdAfter(() => ctl(`network move-center ruled --to ${centers.ruled.p1 === "p1/h1" ? "p1/h2" : "p1/h1"}`));
  await holdAfter(() => ctl(`network update ruled --tunnels shared ${WAIT}`));
  await until(() => reaches(1));
  assert.equal(await reaches(2), false);
});

test("rules hold after a repair, and a host's refusal or the direct channel fails the test button", async (t) => {
  const { xo, stock, id, onHost, isCovered, holdAfter } = await withNetwork(t, "mended", ONE_POOL, 1);
  const rules = [{ ...SSH, ipRange: "" }, ALLOW, DROP];
  await stock.store(id, rules.map((rule, index) => ({ ...rule, cookie: `0x${index + 1}` })));
  await until(() => isCovered(ALLOW, DROP));
  await holdAfter(() => onHost("ovs-vsctl del-port $(ovs-vsctl list-ports BRIDGE | grep ^a)"));

  const refusal = /rules of network mended may miss ports on host h1: "allow TCP 22 to": '' is not a valid IP range/;
  await assert.rejects(xo.call("plugin.test", OURS), refusal);
  xo.useDirectChannel = true;
  await assert.rejects(xo.call("plugin.test", OURS), /rules of network mended have no effect; set `useDirectChannel/);
});

test("copies of rules are named, each with a command that deletes it", async (t) => {
  const { xo, stock, id, add } = await withNetwork(t, "copied", ONE_POOL, 3600);
  for (const rule of [{ ...SSH, priority: 32758 }, DROP, SSH, { ...SSH, port: 23 }]) await add(rule);
  const { problems, notes } = await xo.call("asterism.check");
  assert.match(problems.join(), /network copied: the traffic rule "allow TCP 22 .*" has no priority, and is a copy/);
  assert.match(notes.join(), /"allow TCP 23 to .*" has no priority, and may be a copy/);
  const lines = [...problems, ...notes].filter((line) => line.startsWith("network copied: "));
  for (const [, method, words] of lines.join().matchAll(/`xo-cli (\S+) (.*?)`/g)) {
    const pairs = words.split(" ").map((/** @type {string} */ word) => word.split("="));
    const valueOf = (/** @type {string} */ text) => (text.startsWith("json:") ? JSON.parse(text.slice(5)) : text);
    await xo.call(method, Object.fromEntries(pairs.map((/** @type {string[]} */ it) => [it[0], valueOf(it[1])])));
  }
  assert.deepEqual(stock.rules(id).map((rule) => rule.priority), [32758, 32748]);
});
