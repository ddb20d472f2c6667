"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { CREATE, CREATE_ROUTE, OURS, STOCK, installed, loaded } = require("./support/fixture.js");
const { DIR } = require("./support/lab.js");

/** Only Asterism refuses the name `a b`. */
const BY_ASTERISM = /Asterism: name:/;
const BY_GUARD = /Asterism: the request went to sdn-controller, which can't connect Asterism's pool p1/;

test("both forms are served if sdn-controller loads later, and after each reload", async (t) => {
  const { xo, stock, configure, submit, post } = await installed(t);
  const assertServed = async () => {
    assert.match((await post("a b", ["p1"])).body.error, BY_ASTERISM);
    await assert.rejects(submit("a b", ["p1"]), BY_ASTERISM);
  };
  await configure();
  await xo.call("plugin.load", OURS);
  stock.load();
  await assertServed();
  for (const plugin of [STOCK, OURS]) {
    // Unlike a method, these routes cause no event.
    for (const action of ["unload", "load"]) await xo.rest("POST", `/plugins/${plugin.id}/actions/${action}`);
    await assertServed();
  }
});

test("a route from before the plugin is refused, until sdn-controller is reloaded", async (t) => {
  const { xo, configure, post } = await installed(t);
  await xo.call("plugin.load", STOCK);
  xo.plugins[OURS.id].instance = require(`${DIR}/package`).default({ xo });
  await configure();
  await xo.call("plugin.load", OURS);
  assert.match((await post("a b", ["p1"])).body.error, BY_GUARD);
  await assert.rejects(xo.call("plugin.test", OURS), /sdn-controller was loaded before .* turn it off and on/);
  for (const action of ["unload", "load"]) await xo.call(`plugin.${action}`, STOCK);
  assert.match((await post("a b", ["p1"])).body.error, BY_ASTERISM);
});

test("a new way to create a network is refused, and fails the test button", async (t) => {
  const { xo, stock, form } = await loaded(t);
  const create = (/** @type {any} */ fields) => stock.create(fields);
  const callback = (/** @type {any} */ { req }) => create(req.body);
  const route = { method: "post", endpoint: "/overlays", body: { pifIds: {} }, callback };
  xo.registerRestRoutes([route], "/plugins/sdn-controller");
  xo.addApiMethod("sdnController.createPrivateNetwork2", create);
  assert.match((await xo.rest("POST", "/plugins/sdn-controller/overlays", form("new", ["p1"]))).body.error, BY_GUARD);
  await assert.rejects(xo.call("sdnController.createPrivateNetwork2", form("new", ["p1"])), BY_GUARD);
  await assert.rejects(xo.call("plugin.test", OURS), /unknown method \S*Network2.*unknown route POST \S*overlays/s);
  assert.deepEqual(stock.created, []);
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
  await assert.rejects(xo.call("plugin.test", OURS), /hookCreation: the forms need the plugin sdn-controller/);
  await xo.call("plugin.unload", OURS);
  assert.equal(xo.apiMethods[CREATE], undefined);
});

/** @type {[string, (xo: any) => unknown][]} */
const OTHER_VERSIONS = [
  ["has no method", (xo) => delete xo.apiMethods[CREATE]],
  ["has no parameter", (xo) => (xo.apiMethods[CREATE].params = {})],
  ["lets no plugin change", (xo) => Object.defineProperty(xo.apiMethods, CREATE, { writable: false })],
  ["has no field", (xo) => xo.registerRestRoutes([{ method: "post", endpoint: CREATE_ROUTE }], "/")],
  ["has no deleteNetwork", (xo) => (xo.connections.p2.deleteNetwork = undefined)],
];
for (const [lack, alter] of OTHER_VERSIONS) {
  test(`in an XO that ${lack}, the test button fails and sdn-controller is kept out`, async (t) => {
    const { xo, stock, configure, form } = await installed(t);
    await configure();
    await xo.call("plugin.load", STOCK);
    alter(xo);
    await xo.call("plugin.load", OURS);
    await assert.rejects(xo.call("plugin.test", OURS), RegExp(`this version of XO ${lack}`));
    await assert.rejects(stock.create(form("missed", ["p1"])), BY_GUARD);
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
  assert.equal(xo.routes.length, 5);
  const { body } = await xo.rest("GET", "/plugins/asterism/check");
  assert.match(body.notes.join(), /refuses the REST route POST \/networks: Unsupported type: array/);
  for (const plugin of [STOCK, OURS]) await xo.call("plugin.unload", plugin);
  assert.deepEqual(xo.routes, []);
});

test("all methods are for admins only", async (t) => {
  const { xo } = await loaded(t);
  const names = Object.keys(xo.apiMethods).filter((name) => name.startsWith("asterism."));
  assert.equal(names.length, 5);
  for (const name of names) await assert.rejects(xo.call(name, {}, false), { code: 2 });
});
