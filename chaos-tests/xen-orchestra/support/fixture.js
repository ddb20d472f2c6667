// What each test starts with.
"use strict";

const { DIR, certDir, ctl, linkTo, networkNames } = require("./lab.js");
const { CREATE, CREATE_ROUTE, SdnController } = require("./sdn-controller.js");
const { Xo } = require("./xo.js");

/** @typedef {Pick<typeof import("node:test"), "after" | "mock">} TestContext */

const OURS = { id: "asterism" };
const STOCK = { id: "sdn-controller" };

/** An XO with three pools and both plugins, not yet loaded. All networks go with the test. @param {TestContext} t */
async function installed(t) {
  t.mock.method(console, "warn", () => {});
  const xo = new Xo();
  const stock = new SdnController(xo);
  const plugin = require(`${DIR}/package`);
  xo.plugins[STOCK.id] = { instance: stock, isConfigured: true };
  xo.plugins[OURS.id] = { instance: plugin.default({ xo }), schema: plugin.configurationSchema };
  const links = await Promise.all(["c1", "c2", "c3"].map(linkTo));
  t.after(async () => {
    await xo.plugins[OURS.id].instance.unload();
    for (const it of Object.values(xo.getObjects())) {
      if (it.type === "network" && stock.created.includes(it.name_label)) {
        await xo.getXapi(it).call("network.destroy", it._xapiRef);
      }
    }
    for (const it of [...links, ...Object.values(xo.connections)]) it.close();
    for (const name of await networkNames()) await ctl(`network delete ${name} --yes --wait committed`);
  });
  for (const pool of ["p1", "p2", "p3"]) await xo.connect(pool);
  const settings = { endpoints: links.map((link) => link.endpoint), certDir: certDir() };

  /** @param {string} pool @param {string} type @param {string} [name] A label or device. */
  const find = (pool, type, name) =>
    xo.connections[pool].objects().find((it) => it.type === type && (!name || (it.name_label ?? it.device) === name));
  /** What XO's forms send. @param {string} name @param {string[]} pools @param {object} [fields] */
  const form = (name, pools, fields) => ({
    poolIds: pools.map((pool) => find(pool, "pool").id),
    pifIds: pools.map((pool) => find(pool, "PIF", "eth0").id),
    name,
    description: "",
    encapsulation: "gre",
    encrypted: false,
    ...fields,
  });
  /** As XO 5 does. @param {Parameters<typeof form>} fields */
  const submit = (...fields) => xo.call(CREATE, form(...fields));
  /** As a client of the REST API does that waits. @param {Parameters<typeof form>} fields */
  const post = (...fields) => xo.rest("POST", `${CREATE_ROUTE}?sync=true`, form(...fields));
  /** @param {object} [changes] */
  const configure = (changes) => xo.call("plugin.configure", { ...OURS, configuration: { ...settings, ...changes } });
  /** @param {RegExp} name */
  const tasks = (name) => xo.taskLog.filter((task) => name.test(task.properties.name));
  return { xo, stock, links, settings, find, form, submit, post, configure, tasks };
}

/** The same with both plugins loaded. @param {TestContext} t @param {object} [settings] */
async function loaded(t, settings) {
  const fixture = await installed(t);
  await fixture.configure(settings);
  for (const plugin of [STOCK, OURS]) await fixture.xo.call("plugin.load", plugin);
  return fixture;
}

module.exports = { CREATE, CREATE_ROUTE, OURS, STOCK, installed, loaded };
