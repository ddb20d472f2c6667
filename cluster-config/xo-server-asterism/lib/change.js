// Makes a change once, and waits for its effect.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { Failure, textOf } = require("./failure.js");

/** @import {Request} from "./exchange.js" */
/** @import {Context} from "./types.js" */

/** Short waits reveal a replica that hangs. */
const STEP_MS = 10_000;
/** A wait ends early if it is hopeless, but also if its replica stops. */
const EARLY_ENDS = 2;
const POLL_MS = 500;
const OUTCOME_UNKNOWN = [410, 503];
const SLOWDOWN = /^this change slows the failover /;

class Change {
  #client;
  #request;
  #deadline;
  #stepMs;
  #id = "";
  #isCommitted = false;
  /** Only the first answer has this warning. @type {string | undefined} */
  slowdown;

  /** @param {Context} context @param {Request} request */
  constructor({ client, settings }, request) {
    this.#client = client;
    this.#request = request;
    this.#deadline = performance.now() + settings.waitSeconds * 1000;
    this.#stepMs = Math.min(STEP_MS, settings.waitSeconds * 1000);
  }

  /**
   * Fails only if the change is not known to be committed. Can be repeated.
   * @param {"programmed" | "verified"} stage
   * @returns {Promise<{isReached: boolean, warnings: string[]}>}
   */
  async reach(stage) {
    this.#id ||= (await this.#client.send({ method: "POST", path: "/sessions" })).body.request_id;
    try {
      const answer = await this.#repeat(stage);
      return { isReached: answer.stage === stage, warnings: answer.warnings.map(withoutTime) };
    } catch (error) {
      if (this.#isCommitted) return { isReached: false, warnings: [textOf(error)] };
      if (!(error instanceof Failure && OUTCOME_UNKNOWN.includes(error.status))) throw error;
      throw new Failure(504, `the change may have been made; see \`asterctl network list\`: ${error.detail}`);
    }
  }

  /** Whether a condition comes true in the remaining time. @param {() => boolean | Promise<boolean>} condition */
  async until(condition) {
    while (!(await condition())) {
      if (performance.now() >= this.#deadline) return false;
      await sleep(POLL_MS);
    }
    return true;
  }

  /** @param {string} stage */
  async #repeat(stage) {
    const headers = { ...this.#request.headers, "Request-Id": this.#id };
    const path = `${this.#request.path}?wait=${stage}&wait_timeout=${this.#stepMs}ms`;
    for (let earlyEnds = 0; ; ) {
      const start = performance.now();
      const { status, body } = await this.#client.send({ ...this.#request, headers, path });
      this.#isCommitted = true;
      this.slowdown ??= body.warnings.find((/** @type {string} */ text) => SLOWDOWN.test(text));
      earlyEnds = performance.now() - start < this.#stepMs * 0.9 ? earlyEnds + 1 : 0;
      if (status !== 202 || earlyEnds === EARLY_ENDS || performance.now() >= this.#deadline) return body;
    }
  }
}

/** The time in a warning is only that of the last step. @param {string} warning */
function withoutTime(warning) {
  return warning.replace(/^not (programmed|verified)( within \S+)?: /, "");
}

module.exports = { Change };
