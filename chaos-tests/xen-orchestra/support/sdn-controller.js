// Stands in for sdn-controller 1.7.1, the plugin of XO 6.12. Its private networks get no tunnels.
"use strict";

const { randomBytes, randomUUID } = require("node:crypto");
const { until } = require("./lab.js");

const CREATE = "sdnController.createPrivateNetwork";
const CREATE_ROUTE = "/plugins/sdn-controller/pools/actions/create_private_network";
const RULES_KEY = "xo:sdn-controller:of-rules";
const PARAMS = Object.fromEntries([
  ...["poolIds", "pifIds", "name", "description", "encapsulation"].map((name) => [name, {}]),
  ...["encrypted", "mtu", "preferredCenterId"].map((name) => [name, { optional: true }]),
]);
const IDENTITY = ["protocol", "port", "ipRange", "direction", "priority"];

/** @param {any} one @param {any} other */
const isSame = (one, other) => IDENTITY.every((field) => one[field] === other[field]);

class SdnController {
  /** The names of its private networks. @type {string[]} */
  created = [];
  /** @type {(() => unknown)[]} */
  #removals = [];

  /** @param {import("./xo.js").Xo} xo */
  constructor(xo) {
    this.xo = xo;
  }

  load() {
    const create = (/** @type {any} */ form) => this.create(form);
    const route = {
      method: "post",
      endpoint: "/pools/actions/create_private_network",
      body: PARAMS,
      callback: (/** @type {any} */ { req, createAction }) => {
        const taskProperties = { name: "create private network", objectId: req.body.poolIds[0] };
        const options = { sync: req.query.sync, statusCode: 201, taskProperties };
        return createAction(async () => ({ networkIds: await create(req.body) }), options);
      },
    };
    this.#removals = [
      this.xo.addApiMethod(CREATE, Object.assign(create, { permission: "admin", params: PARAMS })),
      this.xo.addApiMethod("sdnController.addRule", () => {}),
      this.xo.addApiMethod("sdnController.addNetworkRule", this.#addRule.bind(this)),
      this.xo.addApiMethod("sdnController.deleteNetworkRule", this.#deleteRule.bind(this)),
      this.xo.registerRestRoutes([route], "/plugins/sdn-controller"),
    ];
  }

  unload() {
    for (const remove of this.#removals) remove();
  }

  /** Where the method and the route end. @param {{name: string, poolIds: string[]}} form */
  async create({ name, poolIds }) {
    const record = { name_label: name, other_config: { "xo:sdn-controller:private-network-uuid": randomUUID() } };
    const ids = [];
    for (const $pool of poolIds) {
      const connection = this.xo.getXapi({ $pool });
      const reference = await connection.call("network.create", record);
      ids.push((await until(() => connection.objects().find((it) => it._xapiRef === reference))).id);
    }
    this.created.push(name);
    return ids;
  }

  /** @param {string} networkId @returns {any[]} */
  rules(networkId) {
    const texts = JSON.parse(this.xo.getObjects()[networkId].other_config[RULES_KEY] ?? "[]");
    return texts.map((/** @type {string} */ text) => JSON.parse(text));
  }

  /** Changes the list, but not the hosts. @param {string} networkId @param {object[]} rules */
  async store(networkId, rules) {
    const network = this.xo.getObjects()[networkId];
    const { [RULES_KEY]: before, ...config } = network.other_config;
    const list = rules.length > 0 ? JSON.stringify(rules.map((rule) => JSON.stringify(rule))) : undefined;
    if (list === before) return;
    await this.xo.getXapi(network).call("network.set_other_config", network._xapiRef, { ...config, [RULES_KEY]: list });
    await until(() => this.xo.getObjects()[networkId].other_config[RULES_KEY] === list);
  }

  /** @param {any} params */
  async #addRule({ networkId, ...fields }) {
    const rules = this.rules(networkId);
    if (fields.priority !== undefined && rules.some((it) => it.priority === fields.priority)) {
      throw Object.assign(new Error("object already exists"), { code: 16 });
    }
    const cookie = rules.find((it) => isSame(it, fields))?.cookie ?? `0x${randomBytes(8).toString("hex")}`;
    await this.#callHosts(networkId, "add-rule", { ...fields, cookie });
    await this.store(networkId, [...rules.filter((it) => !isSame(it, fields)), { ...fields, cookie }]);
  }

  /** @param {any} params */
  async #deleteRule({ networkId, ...fields }) {
    const rules = this.rules(networkId);
    const rule = rules.find((it) => isSame(it, fields));
    if (!rule) return;
    await this.#callHosts(networkId, "del-rule", rule);
    await this.store(networkId, rules.filter((it) => it !== rule));
  }

  /** @param {string} id @param {string} name @param {object} rule */
  async #callHosts(id, name, rule) {
    // The direct channel fails for such rules, which is only logged.
    if (this.xo.useDirectChannel) return;
    const objects = this.xo.getObjects();
    const { PIFs, bridge } = objects[id];
    const given = Object.entries({ ...rule, bridge }).filter(([, value]) => value !== undefined);
    const fields = Object.fromEntries(given.map(([field, value]) => [field, String(value)]));
    const call = (/** @type {any} */ host) =>
      this.xo.getXapi(host).call("host.call_plugin", host._xapiRef, "sdncontroller.py", name, fields);
    await Promise.all(PIFs.map((/** @type {string} */ pif) => call(objects[objects[pif].$host])));
  }
}

module.exports = { CREATE, CREATE_ROUTE, SdnController };
