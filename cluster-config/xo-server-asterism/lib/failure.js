"use strict";

/** XO's routes choose their status by its own error codes. It answers 422 where Asterism answers 400. */
const CODES = new Map([[400, 10], [403, 5], [404, 1], [409, 25], [503, 28]]);

/** An error for XO's users. XO shows and logs all properties of an error, so this one has no cause. */
class Failure extends Error {
  /**
   * @param {number} status For HTTP.
   * @param {string} detail
   * @param {string} [reason] Asterism's name for the problem.
   */
  constructor(status, detail, reason) {
    super(`Asterism: ${detail}`);
    this.status = status;
    this.code = CODES.get(status);
    this.detail = detail;
    this.reason = reason;
  }

  /** Without this method, XO shows the message only to admins. */
  toJsonRpcError() {
    return { code: -32000, message: this.message };
  }
}

/** @param {string} field @param {string} problem */
function invalid(field, problem) {
  return new Failure(400, `${field}: ${problem}`);
}

/** @param {unknown} error */
function textOf(error) {
  if (error instanceof Failure) return error.detail;
  return error instanceof Error ? error.message.trim() : String(error);
}

module.exports = { Failure, invalid, textOf };
