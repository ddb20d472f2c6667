"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { loaded } = require("./support/fixture.js");
const { ctl, lab, networkNames, until } = require("./support/lab.js");

test("a renamed network leaves its preferred pool, and goes with its last one", async (t) => {
  const { xo, find, form } = await loaded(t);
  const fields = form("green", ["p1", "p2"], { preferredCenterId: find("p2", "host").id });
  const { ids } = await xo.call("asterism.createNetwork", fields);
  await ctl("network rename green lime --wait committed");
  await xo.call("network.delete", { network: ids[1] });
  assert(!(ids[1] in xo.getObjects()));
  const { pools, preferred_pool } = await ctl("network show lime");
  assert.deepEqual([Object.keys(pools), preferred_pool], [["p1"], null]);

  await xo.connect("p1");
  assert.deepEqual(await xo.rest("DELETE", `/networks/${ids[0]}`), { status: 204, body: "" });
  assert(!(ids[0] in xo.getObjects()));
  assert.deepEqual([await networkNames(), xo.connections.p1.deleted, xo.connections.p2.deleted], [[], [], []]);
});

test("both pools can be deleted at the same time, but not through a read-only connection", async (t) => {
  const { xo, form } = await loaded(t);
  /** @type {{ids: string[]}} */
  const { ids } = await xo.call("asterism.createNetwork", form("both", ["p1", "p2"]));
  xo.connections.p1.readOnly = true;
  await assert.rejects(xo.call("network.delete", { network: ids[0] }), /read-only/);
  xo.connections.p1.readOnly = false;
  await Promise.all(ids.map((network) => xo.call("network.delete", { network })));
  assert.deepEqual(await networkNames(), []);
});

test("a running or halted VM keeps the network in its pool", async (t) => {
  const { xo, find, form } = await loaded(t);
  const { ids } = await xo.call("asterism.createNetwork", form("used", ["p1", "p2"]));
  const refusal = /network used is used by .*web.*; move or delete/;
  await lab("vm add web --host p1/h1 --network used --address 192.168.8.1/24");
  await until(() => find("p1", "network", "used").VIFs.length);
  await assert.rejects(xo.call("network.delete", { network: ids[0] }), refusal);
  await xo.connections.p1.call("VM.hard_shutdown", find("p1", "VM", "web")._xapiRef);
  assert.match((await xo.rest("DELETE", `/networks/${ids[0]}`)).body.error, refusal);
  await assert.rejects(xo.call("asterism.deleteNetwork", { name: "used" }), refusal);
  await xo.call("network.delete", { network: ids[1] });
  assert.deepEqual(Object.keys((await ctl("network show used")).pools), ["p1"]);

  // What is left of a deleted network is XO's.
  await ctl("network delete used --yes --wait committed");
  await xo.call("network.delete", { network: ids[0] });
  assert.deepEqual(xo.connections.p1.deleted, [ids[0]]);
});

test("XO deletes a foreign network itself, even without the cluster", async (t) => {
  const { xo, find, links } = await loaded(t);
  for (const link of links) link.state = "down";
  await xo.connections.p1.call("network.create", { name_label: "foreign", other_config: {} });
  const { id } = await until(() => find("p1", "network", "foreign"));
  await xo.call("network.delete", { network: id });
  assert.deepEqual(xo.connections.p1.deleted, [id]);
});
