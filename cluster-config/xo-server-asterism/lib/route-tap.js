// Stands between XO and the REST routes of sdn-controller. XO can't list or replace a route, and the first of two
// equal ones wins, so the tap must see them being registered. It is never removed, and by itself changes nothing.
"use strict";

const { EventEmitter } = require("node:events");
const { join } = require("node:path/posix");

/** @import {RestCall, Route, Xo} from "./types.js" */

const BASE = "/plugins/sdn-controller/";
/** sdn-controller adds this method anew whenever it is loaded. */
const SIGN_OF_LOADING = "sdnController.addRule";

/** Emits `registered` when sdn-controller has added routes. */
class RouteTap extends EventEmitter {
  /** By `METHOD PATH`. @type {Map<string, Route>} */
  routes = new Map();
  /** By `METHOD PATH`: each changes the calls of its route. @type {Map<string, (call: RestCall) => RestCall>} */
  filters = new Map();
  #xo;
  #earlierLoad;
  #isRefused = false;

  /** @param {Xo} xo */
  constructor(xo) {
    super();
    this.#xo = xo;
    const register = xo.registerRestRoutes?.bind(xo);
    if (!register) return;
    this.#earlierLoad = xo.apiMethods?.[SIGN_OF_LOADING];
    this.#isRefused = !Reflect.set(xo, "registerRestRoutes", this.#register.bind(this, register));
  }

  /** Why routes may be missing. */
  get gap() {
    if (this.#isRefused) return "this version of XO lets no plugin change registerRestRoutes";
    const isLate = this.#earlierLoad && this.#earlierLoad === this.#xo.apiMethods[SIGN_OF_LOADING];
    return isLate ? "sdn-controller was loaded before XO found this plugin; turn it off and on" : undefined;
  }

  /** @param {NonNullable<Xo["registerRestRoutes"]>} register @param {Route[]} routes @param {string} [base] */
  #register(register, routes, base) {
    /** @type {Map<string, Route>} */
    const added = new Map();
    const tapped = routes.map((route) => {
      const path = join(base ?? "/", route.endpoint);
      if (!path.startsWith(BASE)) return route;
      const name = `${route.method.toUpperCase()} ${path}`;
      added.set(name, route);
      return { ...route, callback: (/** @type {RestCall} */ it) => route.callback(this.filters.get(name)?.(it) ?? it) };
    });
    const remove = register(tapped, base);
    if (added.size === 0) return remove;
    for (const [name, route] of added) this.routes.set(name, route);
    this.emit("registered");
    return () => {
      for (const name of added.keys()) this.routes.delete(name);
      remove();
    };
  }
}

module.exports = { RouteTap, SIGN_OF_LOADING };
