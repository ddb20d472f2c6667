// Stands in for the xo-server of XO 6.12. recordings.test.js compares it with the real one.
"use strict";

const { EventEmitter } = require("node:events");
const { Connection } = require("./connection.js");

/** @param {number} code @param {string} message */
const refusal = (code, message) => Object.assign(new Error(message), { code });
/** The status of a REST answer for each of XO's error codes. @type {Record<number, number>} */
const STATUSES = { 1: 404, 2: 403, 5: 403, 10: 422, 16: 409, 25: 409, 28: 503 };

class Xo extends EventEmitter {
  /** The setting of sdn-controller that the manual asks for. */
  useDirectChannel = false;
  config = {
    getOptional: (/** @type {string} */ path) =>
      path === "plugins.sdn-controller.useDirectChannel" ? this.useDirectChannel : undefined,
  };
  /** @type {Record<string, any>} */
  apiMethods = {};
  /** @type {Record<string, Connection>} */
  connections = {};
  /** @type {Record<string, {instance: any, schema?: any, isConfigured?: boolean, loaded?: boolean}>} */
  plugins = {};
  /** @type {any[]} */
  routes = [];
  /** @type {{properties: any, status: string, result: any}[]} */
  taskLog = [];
  tasks = {
    create: (/** @type {object} */ properties) => ({
      id: String(this.taskLog.length),
      run: async (/** @type {() => unknown} */ work) => {
        try {
          const result = await work();
          this.taskLog.push({ properties, status: "success", result });
          return result;
        } catch (error) {
          this.taskLog.push({ properties, status: "failure", result: error });
          throw error;
        }
      },
    }),
  };

  constructor() {
    super();
    /** @type {Record<string, (params: any) => unknown>} */
    const methods = {
      "network.delete": ({ network }) => this.#deleteNetwork(network),
      "plugin.configure": async ({ id, configuration }) => {
        const { instance, schema, loaded } = this.plugins[id];
        const defaults = Object.entries(schema.properties).map(([name, field]) => [name, field.default]);
        await instance.configure({ ...Object.fromEntries(defaults), ...configuration }, { loaded });
        this.plugins[id].isConfigured = true;
      },
      "plugin.load": async ({ id }) => {
        if (!this.plugins[id].isConfigured) throw refusal(10, "plugin not configured");
        await this.plugins[id].instance.load();
        this.plugins[id].loaded = true;
      },
      "plugin.unload": async ({ id }) => {
        await this.plugins[id].instance.unload();
        this.plugins[id].loaded = false;
      },
      "plugin.test": async ({ id }) => {
        if (!this.plugins[id].loaded) throw refusal(10, "plugin not loaded");
        await this.plugins[id].instance.test();
      },
    };
    Object.assign(this.apiMethods, methods);
  }

  /** @param {string} name @param {Function} method */
  addApiMethod(name, method) {
    if (this.apiMethods[name]) throw new Error(`API method ${name} already exists`);
    this.apiMethods[name] = method;
    return () => delete this.apiMethods[name];
  }

  /** @param {any[]} routes @param {string} base */
  registerRestRoutes(routes, base) {
    const patternOf = (/** @type {string} */ path) => RegExp(`^${base}${path.replace(/{(\w+)}/, "(?<$1>[^/]+)")}$`);
    const added = routes.map((route) => ({ ...route, pattern: patternOf(route.endpoint) }));
    this.routes.push(...added);
    return () => (this.routes = this.routes.filter((route) => !added.includes(route)));
  }

  /** @returns {Record<string, any>} */
  getObjects() {
    const all = Object.values(this.connections).flatMap((connection) => connection.objects());
    return Object.fromEntries(all.map((object) => [object.id, object]));
  }

  getAllXapis() {
    return this.connections;
  }

  /** @param {{$pool: string}} object */
  getXapi({ $pool }) {
    return Object.values(this.connections).filter((connection) => connection.getObject($pool))[0];
  }

  /** Connects to a pool, or connects anew. @param {string} pool */
  async connect(pool) {
    const xapi = new Connection(pool);
    await xapi.open();
    this.connections[pool]?.close();
    this.connections[pool] = xapi;
    this.emit("server:connected", { xapi });
  }

  /** A call through JSON-RPC. @param {string} name @param {Record<string, unknown>} params */
  async call(name, params = {}, isAdmin = true) {
    const method = this.apiMethods[name];
    if (!method) throw refusal(-32601, `method not found: ${name}`);
    try {
      if (method.permission === "admin" && !isAdmin) throw refusal(2, "not enough permissions");
      const fields = method.params;
      const fits = (/** @type {string} */ key) => key in fields && (key in params || fields[key].optional);
      if (fields && !Object.keys({ ...fields, ...params }).every(fits)) throw refusal(10, "invalid parameters");
      return (await method.call(this, params)) ?? true;
    } finally {
      this.emit("xo:postCall", { method: name });
    }
  }

  /** A request below /rest/v0. @param {string} method @param {string} target @param {object} [body] */
  async rest(method, target, body) {
    const [path, search] = target.split("?");
    try {
      if (method === "DELETE" && path.startsWith("/networks/")) {
        await this.#deleteNetwork(path.split("/")[2]);
        return { status: 204, body: "" };
      }
      const [, plugin, action] = /^\/plugins\/([\w-]+)\/actions\/(load|unload)$/.exec(path) ?? [];
      if (plugin) {
        await this.apiMethods[`plugin.${action}`]({ id: plugin });
        return { status: 204, body: "" };
      }
      const route = this.routes.find((it) => it.method === method.toLowerCase() && it.pattern.test(path));
      const query = Object.fromEntries(new URLSearchParams(search));
      return await this.#callRoute(route, { params: route.pattern.exec(path).groups, query, body });
    } catch (error) {
      const { code, message } = /** @type {Error & {code: number}} */ (error);
      return { status: STATUSES[code] ?? 500, body: { error: message } };
    }
  }

  /** @param {any} route @param {object} req @returns {Promise<{status: number, body: any}>} */
  async #callRoute(route, req) {
    let status = 200;
    /** @param {() => unknown} work @param {any} options */
    const createAction = async (work, { sync, statusCode, taskProperties }) => {
      const task = this.tasks.create({ ...taskProperties, name: `REST API: ${taskProperties.name}` });
      const result = task.run(work);
      status = sync ? statusCode : 202;
      if (sync) return result;
      result.catch(() => "the task has the error");
      return { taskId: task.id };
    };
    const res = { status: (/** @type {number} */ code) => (status = code) };
    const body = await route.callback({ req, res, createAction });
    return { status, body };
  }

  /** @param {string} id */
  #deleteNetwork(id) {
    return this.getXapi(this.getObjects()[id]).deleteNetwork(id);
  }
}

module.exports = { Xo };
