// Stands in for XO's plugin sdn-controller. It only notes its calls.
"use strict";

const CREATE = "sdnController.createPrivateNetwork";
const PARAMS = Object.fromEntries([
  ...["poolIds", "pifIds", "name", "description", "encapsulation"].map((name) => [name, {}]),
  ...["encrypted", "mtu", "preferredCenterId"].map((name) => [name, { optional: true }]),
]);

class SdnController {
  /** @type {string[]} */
  created = [];
  /** @type {(rule: any) => Promise<void>} */
  onNetworkRule = async () => {};
  /** @type {(() => unknown)[]} */
  #removals = [];

  /** @param {import("./xo.js").Xo} xo */
  constructor(xo) {
    this.xo = xo;
  }

  load() {
    const create = (/** @type {{name: string}} */ { name }) => void this.created.push(name);
    this.#removals = [
      this.xo.addApiMethod(CREATE, Object.assign(create, { permission: "admin", params: PARAMS })),
      this.xo.addApiMethod("sdnController.addRule", () => {}),
      this.xo.addApiMethod("sdnController.addNetworkRule", (/** @type {object} */ rule) => this.onNetworkRule(rule)),
    ];
  }

  unload() {
    for (const remove of this.#removals) remove();
  }
}

module.exports = { CREATE, SdnController };
