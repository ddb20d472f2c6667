// Stands in for XO's connection to a pool: it follows a simulated XAPI, and keeps XO's objects up to date.
"use strict";

const { once } = require("node:events");
const https = require("node:https");
const { json } = require("node:stream/consumers");
const { callHostPlugin } = require("./host-plugin.js");
const { socketOf } = require("./lab.js");

const PASSWORD = "laboratory";
const TYPES = ["pool", "host", "network", "PIF", "VIF", "VM"];

class Connection {
  readOnly = false;
  /** The networks that XO's own code was asked to delete. @type {string[]} */
  deleted = [];
  /** By reference. @type {Map<string, any>} */
  #records = new Map();
  #session = "";
  #token = "";
  #isOpen = true;
  #agent = new https.Agent({ keepAlive: true, rejectUnauthorized: false });

  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  async open() {
    this.#session = await this.#send("session.login_with_password", ["root", PASSWORD]);
    await this.#update();
    this.#follow();
  }

  close() {
    this.#isOpen = false;
    this.#agent.destroy();
  }

  get pool() {
    return [...this.#records.values()].find((record) => record.type === "pool");
  }

  /** @param {string} method @param {any[]} params */
  call(method, ...params) {
    if (method !== "host.call_plugin") return this.#send(method, [this.#session, ...params]);
    // Simulated hosts have no plugins.
    const [host, plugin, name, fields] = params;
    if (plugin !== "sdncontroller.py") throw new Error("XENAPI_MISSING_PLUGIN");
    return callHostPlugin(`${this.name}/${this.#records.get(host).name_label}`, name, fields);
  }

  /** @param {string} method @param {unknown[]} params */
  callAsync(method, ...params) {
    return this.#send(method, [this.#session, ...params]);
  }

  /** @param {string} uuid */
  getObject(uuid) {
    return [...this.#records.values()].find((record) => record.uuid === uuid);
  }

  /** @param {string} uuid */
  async deleteNetwork(uuid) {
    this.deleted.push(uuid);
  }

  /** @returns {any[]} */
  objects() {
    const $pool = this.pool.uuid;
    const idOf = (/** @type {string} */ reference) => this.#records.get(reference)?.uuid;
    return [...this.#records].map(([_xapiRef, record]) => {
      const { type, uuid: id, name_label, name_description, other_config, bridge, device } = record;
      const object = { type, id, $pool, _xapiRef };
      const [$network, $host, $VM] = [record.network, record.host, record.VM].map(idOf);
      if (type === "PIF") return { ...object, device, attached: record.currently_attached, $network, $host };
      if (type === "VIF") return { ...object, $network, $VM };
      if (type === "host") return { ...object, name_label, power_state: "Running" };
      if (type !== "network") return { ...object, name_label };
      const [PIFs, VIFs] = [record.PIFs.map(idOf), record.VIFs.map(idOf)];
      return { ...object, name_label, name_description, other_config, bridge, PIFs, VIFs };
    });
  }

  async #follow() {
    try {
      while (this.#isOpen) await this.#update();
    } catch (error) {
      if (this.#isOpen) throw error;
    }
  }

  async #update() {
    const { events, token } = await this.call("event.from", TYPES, this.#token, 5.5);
    this.#token = token;
    for (const event of events) {
      const type = TYPES.find((it) => it.toLowerCase() === event.class);
      if (event.operation === "del") this.#records.delete(event.ref);
      else this.#records.set(event.ref, { ...event.snapshot, type });
    }
  }

  /** @param {string} method @param {unknown[]} params */
  async #send(method, params) {
    const options = { socketPath: socketOf(this.name), agent: this.#agent, method: "POST", path: "/jsonrpc" };
    const request = https.request(options).end(JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }));
    const { result, error } = /** @type {any} */ (await json((await once(request, "response"))[0]));
    if (error) throw new Error(`${method}: ${JSON.stringify(error)}`);
    return result;
  }
}

module.exports = { Connection, PASSWORD };
