// The stand-in answers as xo-server 5.207.2 did in support/recorded.jsonl, with a prototype of the plugin.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { readFileSync } = require("node:fs");
const { CREATE, STOCK, installed, loaded } = require("./support/fixture.js");

const RECORDED = readFileSync(`${__dirname}/support/recorded.jsonl`, "utf8").trim().split("\n");

/** @param {string} note */
const recorded = (note) => RECORDED.map((line) => JSON.parse(line)).find((it) => it.note === note);

/** @param {import("./support/xo.js").Xo} xo @param {string} note @param {object} [ids] Those of this laboratory. */
async function replay(xo, note, ids, isAdmin = true) {
  const { request, response } = recorded(note);
  const answer = await xo
    .call(request.method, { ...request.params, ...ids }, isAdmin)
    .catch(({ code = -32000, message }) => [code, message]);
  assert.deepEqual(answer, response.result ?? [response.error.code, response.error.message], note);
}

test("plugins, methods and permissions", async (t) => {
  const { xo, configure } = await installed(t);
  await xo.call("plugin.load", STOCK);
  await replay(xo, "load before configuration");
  await configure();
  for (const note of ["test before load", "load", "test", "unknown parameter"]) await replay(xo, note);
  await replay(xo, "a user who is no admin", {}, false);
  await replay(xo, "unload the stock plugin");
  await replay(xo, "create without the stock plugin");
  const remove = xo.addApiMethod(CREATE, () => {});
  await replay(xo, "the stock plugin loads after another has taken its method");
  remove();
  await replay(xo, "load it again");
});

test("creation, objects and deletion", async (t) => {
  const { xo, find, form } = await loaded(t);
  const { name, poolIds, pifIds } = form("recorded", ["p1", "p2"]);
  const ids = { name, poolIds, pifIds, preferredCenterId: find("p2", "host").id };
  // The answer was `true` before XO 6.11.
  const { params } = recorded("two pools, preferred center in the second, as the form of XO 5 sends it").request;
  await xo.call(CREATE, { ...params, ...ids });
  const network = find("p1", "network", name);
  for (const [ours, real] of [
    [network, recorded("a network by REST").response.body],
    [find("p1", "PIF"), Object.values(recorded("its PIFs").response.result)[0]],
  ]) {
    assert.equal(ours.type, real.type);
    for (const field in ours) assert.equal(ours[field].constructor, real[field]?.constructor, field);
  }
  await replay(xo, "one of two pools, as XO 5 deletes", { network: find("p2", "network", name).id });

  const refused = recorded("a network with a VM, as XO 6 deletes").response;
  t.mock.method(xo.connections.p1, "deleteNetwork", () => Promise.reject(new Error(refused.body.error)), { times: 1 });
  for (const response of [refused, recorded("the last pool, as XO 6 deletes").response]) {
    assert.deepEqual(await xo.rest("DELETE", `/networks/${network.id}`), response);
  }
});

test("a failed task", async (t) => {
  const { xo } = await installed(t);
  const [{ properties, status, result }] = recorded("tasks of the network").response.body;
  await assert.rejects(xo.tasks.create(properties).run(() => Promise.reject(result)));
  assert.deepEqual(xo.taskLog, [{ properties, status, result }]);
});
