// The plugin's life cycle.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { alarmWatcher } = require("./alarms.js");
const { methodOf, operationsOf, routeOf } = require("./api.js");
const { check } = require("./check.js");
const { Client } = require("./client.js");
const { creationGuards } = require("./creation-guard.js");
const { creationHooks } = require("./creation-hook.js");
const { readCredentials } = require("./credentials.js");
const { deletionHook } = require("./deletion-hook.js");
const { Failure, textOf } = require("./failure.js");
const { RouteTap } = require("./route-tap.js");
const { RuleKeeper } = require("./rules.js");
const { checkSettings } = require("./settings.js");
const { possibleCopies } = require("./stored-rules.js");
const { raise } = require("./tasks.js");

/** @import {Context, Xo} from "./types.js" */

/** After these, XO may have a new connection, or may have loaded sdn-controller, for which it has no event. */
const HOOK_EVENTS = ["plugins:registered", "server:connected", "xo:postCall"];
const RULES_MS = 2_000;

class Plugin {
  #xo;
  #tap;
  /** @type {Context | undefined} */
  #configured;
  /** @type {(() => void)[]} */
  #undo = [];
  /** @type {() => string[]} */
  #problems = () => [];

  /** @param {Xo} xo */
  constructor(xo) {
    this.#xo = xo;
    // XO makes each plugin's instance at its start, and loads sdn-controller only after it has read its settings.
    this.#tap = new RouteTap(xo);
  }

  get #context() {
    if (!this.#configured) throw new Failure(500, "the plugin is not configured");
    return this.#configured;
  }

  /** @param {Context["settings"]} settings @param {{loaded?: boolean}} [state] */
  async configure(settings, { loaded } = {}) {
    checkSettings(settings);
    const context = { xo: this.#xo, client: new Client(settings), settings };
    // When XO starts, bad files must not keep the plugin from loading: the form would fall back to sdn-controller.
    if (loaded) {
      await readCredentials(settings.certDir);
      try {
        this.#restart(context);
      } catch (error) {
        this.#restart(this.#context);
        throw error;
      }
    }
    this.#configured = context;
  }

  async load() {
    try {
      this.#restart(this.#context);
    } catch (error) {
      this.unload();
      // When XO starts, it only logs the error.
      await raise(this.#xo, { title: `critical: the plugin is not loaded: ${textOf(error)}` });
      throw error;
    }
  }

  unload() {
    for (const undo of this.#undo.splice(0).reverse()) undo();
  }

  async test() {
    const { problems, notes } = await check(this.#context, this.#problems());
    if (problems.length > 0) throw new Failure(500, problems.join("\n"));
    // XO discards the result of a test.
    await this.#xo.tasks.create({ name: "Asterism: the test passed", type: "asterism:test" }).run(() => notes);
  }

  /** Synchronous, so that no call finds XO without the hooks. @param {Context} context */
  #restart(context) {
    this.unload();
    this.#watch(context, this.#hook(context));
    const operations = operationsOf(context, this.#problems);
    for (const operation of operations) this.#undo.push(this.#xo.addApiMethod(operation.name, methodOf(operation)));
    context.refusedRoutes = [];
    for (const route of operations.map(routeOf)) {
      try {
        const remove = this.#xo.registerRestRoutes?.([route], "/plugins/asterism");
        if (remove) this.#undo.push(remove);
      } catch (error) {
        // XO 6.5 and 6.6 know no arrays in routes. The hooks and methods work without them.
        context.refusedRoutes.push(`${route.method.toUpperCase()} ${route.endpoint}: ${textOf(error)}`);
      }
    }
  }

  /**
   * Returns a function that installs the hooks again, and lists their problems. These don't keep the plugin from
   * loading: nothing would then refuse the requests that a hook misses.
   * @param {Context} context
   */
  #hook(context) {
    const { hookCreation, hookDeletion } = context.settings;
    const hooks = [
      ...(hookCreation ? [...creationHooks(context, this.#tap), ...creationGuards(context)] : []),
      ...(hookDeletion ? [deletionHook(context)] : []),
    ];
    this.#undo.push(...hooks.map((hook) => hook.remove));
    const install = () => hooks.flatMap((hook) => hook.install());
    install();
    // Loading sdn-controller through REST causes none of XO's events.
    this.#tap.on("registered", install);
    this.#undo.push(() => this.#tap.off("registered", install));
    for (const event of HOOK_EVENTS) {
      this.#xo.on(event, install);
      this.#undo.push(() => this.#xo.off(event, install));
    }
    return install;
  }

  /** @param {Context} context @param {() => string[]} installHooks */
  #watch({ xo, settings }, installHooks) {
    const stop = new AbortController();
    this.#undo.push(() => stop.abort());
    // Unloading ends the requests of this client, but not those of users.
    const context = { xo, settings, client: new Client(settings, stop.signal) };
    const rules = new RuleKeeper(context, stop.signal);
    const copies = () => possibleCopies(xo.getObjects()).flatMap((it) => (it.isCertain ? it.text : []));
    this.#problems = () => (stop.signal.aborted ? [] : [...installHooks(), ...rules.problems(), ...copies()]);
    repeat(() => rules.round(), RULES_MS, stop.signal);
    repeat(alarmWatcher(context, this.#problems, stop.signal), settings.alarmSeconds * 1000, stop.signal);
  }
}

/** @param {() => Promise<void>} round @param {number} pauseMs @param {AbortSignal} signal */
async function repeat(round, pauseMs, signal) {
  while (!signal.aborted) {
    try {
      await sleep(pauseMs, undefined, { signal, ref: false });
      await round();
    } catch (error) {
      if (!signal.aborted) console.warn("Asterism:", error);
    }
  }
}

module.exports = { Plugin };
