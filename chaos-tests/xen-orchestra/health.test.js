"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { CREATE, loaded } = require("./support/fixture.js");
const { lab, until } = require("./support/lab.js");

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
