// Overrides a method of each of XO's connections to pools.
"use strict";

/** @import {Connection, Hook, Xo} from "./types.js" */
/** @typedef {(...params: any[]) => Promise<any>} Call */

/**
 * @param {Xo} xo
 * @param {"call" | "callAsync" | "deleteNetwork"} name
 * @param {(connection: Connection, original: Call) => Call} override
 * @param {(lack: string) => string} unsupported Words the problem.
 * @returns {Hook}
 */
function connectionHook(xo, name, override, unsupported) {
  /** @type {WeakMap<Connection, () => void>} */
  const undo = new WeakMap();
  /** @param {Connection} connection */
  const installOn = (connection) => {
    if (undo.has(connection)) return [];
    /** @type {Call} */
    const original = connection[name];
    if (typeof original !== "function") return `has no ${name}`;
    const isInherited = !Object.hasOwn(connection, name);
    if (!Reflect.set(connection, name, override(connection, original.bind(connection)))) {
      return `lets no plugin change ${name}`;
    }
    undo.set(connection, () => {
      if (isInherited) Reflect.deleteProperty(connection, name);
      else connection[name] = original;
    });
    return [];
  };
  return {
    install() {
      if (typeof xo.getAllXapis !== "function") return [unsupported("has no getAllXapis")];
      return [...new Set(Object.values(xo.getAllXapis()).flatMap(installOn))].map(unsupported);
    },
    remove() {
      for (const connection of Object.values(xo.getAllXapis?.() ?? {})) undo.get(connection)?.();
    },
  };
}

module.exports = { connectionHook };
