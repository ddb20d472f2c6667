"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { CREATE, OURS, STOCK, installed, loaded } = require("./support/fixture.js");

/** Only Asterism refuses the name `a b`. */
const BY_ASTERISM = /Asterism: name:/;

test("the form is served if sdn-controller loads later, and after each reload", async (t) => {
  const { xo, stock, configure, submit } = await installed(t);
  await configure();
  await xo.call("plugin.load", OURS);
  stock.load();
  xo.emit("plugins:registered");
  await assert.rejects(submit("a b", ["p1"]), BY_ASTERISM);
  for (const plugin of [STOCK, OURS]) {
    await xo.call("plugin.unload", plugin);
    await xo.call("plugin.load", plugin);
    await assert.rejects(submit("a b", ["p1"]), BY_ASTERISM);
  }
});

test("unloading restores everything", async (t) => {
  const { xo, configure } = await installed(t);
  await configure();
  await xo.call("plugin.load", STOCK);
  const state = () => [{ ...xo.apiMethods }, [...xo.routes], xo.eventNames(), Object.keys(xo.connections.p1)];
  const before = state();
  await xo.call("plugin.load", OURS);
  await configure({ waitSeconds: 5 });
  await xo.call("plugin.unload", OURS);
  assert.deepEqual(state(), before);
});

test("without sdn-controller, the own methods work and the test names it", async (t) => {
  const { xo } = await loaded(t);
  await xo.call("plugin.unload", STOCK);
  assert.deepEqual(await xo.call("asterism.listNetworks"), []);
  await assert.rejects(xo.call("plugin.test", OURS), /hookCreation: the form needs the plugin sdn-controller/);
  await xo.call("plugin.unload", OURS);
  assert.equal(xo.apiMethods[CREATE], undefined);
});

/** @type {[string, string, (xo: any) => unknown][]} */
const OTHER_VERSIONS = [
  ["hookCreation", "has no method", (xo) => delete xo.apiMethods[CREATE]],
  ["hookCreation", "has no parameter", (xo) => (xo.apiMethods[CREATE].params = {})],
  ["hookCreation", "lets no plugin change", (xo) => Object.defineProperty(xo.apiMethods, CREATE, { writable: false })],
  ["hookDeletion", "has no deleteNetwork", (xo) => (xo.connections.p2.deleteNetwork = undefined)],
];
for (const [option, lack, alter] of OTHER_VERSIONS) {
  test(`loading needs ${option} off in an XO that ${lack}`, async (t) => {
    const { xo, configure, tasks } = await installed(t);
    const message = RegExp(`${option}: this version of XO ${lack}`);
    await configure();
    await xo.call("plugin.load", STOCK);
    alter(xo);
    const methods = { ...xo.apiMethods };
    await assert.rejects(xo.call("plugin.load", OURS), message);
    assert.equal(tasks(message).length, 1);
    assert.deepEqual(xo.apiMethods, methods);
    assert(!Object.hasOwn(xo.connections.p1, "deleteNetwork"));

    await configure({ [option]: false });
    await xo.call("plugin.load", OURS);
    await assert.rejects(configure(), message);
    assert.equal((await xo.call("asterism.status")).kind, "Status");
  });
}

test("XO 6.5 and 6.6 get everything but the route with arrays", async (t) => {
  const { xo, configure, submit } = await installed(t);
  const register = xo.registerRestRoutes.bind(xo);
  xo.registerRestRoutes = (routes, base) => {
    if (JSON.stringify(routes).includes('"type":"array"')) throw new Error("Unsupported type: array");
    return register(routes, base);
  };
  await configure();
  for (const plugin of [STOCK, OURS]) await xo.call("plugin.load", plugin);
  await assert.rejects(submit("a b", ["p1"]), BY_ASTERISM);
  assert.equal(xo.routes.length, 4);
  const { body } = await xo.rest("GET", "/plugins/asterism/check");
  assert.match(body.notes.join(), /refuses the REST route POST \/networks: Unsupported type: array/);
  await xo.call("plugin.unload", OURS);
  assert.deepEqual(xo.routes, []);
});

test("all methods are for admins only", async (t) => {
  const { xo } = await loaded(t);
  const names = Object.keys(xo.apiMethods).filter((name) => name.startsWith("asterism."));
  assert.equal(names.length, 5);
  for (const name of names) await assert.rejects(xo.call(name, {}, false), { code: 2 });
});
