"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { CREATE, OURS, STOCK, loaded } = require("./support/fixture.js");
const { ctl, lab, until } = require("./support/lab.js");

const WAIT = "--wait verified --wait-unreachable --wait-timeout 2m";

test("an alarm becomes a failed task on the object that causes it", async (t) => {
  const { xo, form, tasks } = await loaded(t, { alarmSeconds: 1 });
  await xo.call("asterism.createNetwork", form("sick", ["p1", "p2"]));
  // With a cut transport, the alarm is about the host or about the network, depending on the host's role.
  await lab("cut p1/h2 --link management");
  t.after(() => lab("restore p1/h2"));
  const task = await until(() => tasks(/host p1\/h2: /)[0]);
  assert.deepEqual([task.status, task.properties.type], ["failure", "asterism:alarm"]);
  const object = xo.connections.p1.objects().find((it) => it.id === task.properties.objectId);
  assert.deepEqual([object?.type, object?.name_label], ["host", "h2"]);
});

test("an unreachable cluster and a lost hook are one alarm each", async (t) => {
  const { xo, links, tasks } = await loaded(t, { alarmSeconds: 1 });
  for (const link of links) link.state = "down";
  await until(() => tasks(/can't reach the cluster/).length);
  delete xo.apiMethods[CREATE];
  await until(() => tasks(/hookCreation: this version of XO/).length);
  assert.equal(tasks(/can't reach the cluster/).length, 1);
});

/** The tunnels in p1 by OpenFlow number, which is what rules match. A move can change only that number. */
async function ports() {
  const query = "ovs-vsctl --format=csv --no-headings --columns=name,ofport find interface bfd:enable=true ofport>0";
  const lists = await Promise.all(["h1", "h2"].map((host) => lab(`exec p1/${host} -- ${query}`)));
  return lists.flatMap((list, host) => list.trim().split("\n").map((port) => `${host},${port}`));
}

/** Moves the center of p2 to its other host. */
async function moveCenter() {
  const { centers } = await ctl("status");
  await ctl(`network move-center ruled --to ${centers.ruled.p2 === "p2/h1" ? "p2/h2" : "p2/h1"} ${WAIT}`);
}

test("network rules are added again once a new tunnel exists", async (t) => {
  const { xo, stock, find, tasks } = await loaded(t, { alarmSeconds: 1 });
  await ctl(`network create ruled --pool p1:xenbr0 --pool p2:xenbr0 --prefer-pool p2 ${WAIT}`);
  const network = await until(() => find("p1", "network", "ruled"));
  // As on XCP-ng, a rule covers the ports that exist when it is added.
  /** @type {{rule: object, ports: string[]}[]} */
  const added = [];
  stock.onNetworkRule = async (rule) => void added.push({ rule, ports: await ports() });
  const isCovered = async () => (await ports()).every((port) => added.at(-1)?.ports.includes(port));
  const rule = { allow: false, protocol: "TCP", port: 22, ipRange: "192.168.7.0/24", direction: "to" };
  const stored = JSON.stringify([JSON.stringify({ ...rule, cookie: "0x1" })]);
  await xo.connections.p1.call("network.add_to_other_config", network._xapiRef, "xo:sdn-controller:of-rules", stored);
  const first = await until(() => added[0]);
  assert.deepEqual(first.rule, { ...rule, networkId: network.id });

  await moveCenter();
  await until(async () => (await ports()).some((port) => !first.ports.includes(port)));
  await until(isCovered);

  await xo.call("plugin.unload", STOCK);
  await moveCenter();
  const gap = /traffic rules of network ruled may miss tunnels: .*load the plugin sdn-controller/;
  await until(() => tasks(gap).length);
  await assert.rejects(xo.call("plugin.test", OURS), gap);
  added.length = 0;
  await xo.call("plugin.load", STOCK);
  await until(isCovered);
});
