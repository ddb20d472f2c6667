// One HTTPS request to one replica.
"use strict";

const https = require("node:https");
const { json } = require("node:stream/consumers");
const { parseEndpoint } = require("./settings.js");

/** Every replica's certificate has this name, whatever its address. */
const SERVER_NAME = "controller.asterism";
const CONNECT_MS = 5_000;
/** Longer than a replica looks for a leader, and than one wait of a change. */
const ANSWER_MS = 25_000;

/**
 * @typedef {{method?: string, path: string, headers?: Record<string, string>, body?: object}} Request
 * @typedef {{status: number, etag?: string, body: any}} Response
 */

/**
 * @param {string} endpoint
 * @param {Request} request
 * @param {{secureContext: import("node:tls").SecureContext, signal?: AbortSignal}} options
 * @returns {Promise<Response>}
 */
function exchange(endpoint, { method, path, headers, body }, options) {
  return new Promise((resolve, reject) => {
    const request = https.request({
      ...parseEndpoint(endpoint),
      ...options,
      servername: SERVER_NAME,
      // Settings of XO's process must neither turn off the verification nor add a proxy.
      rejectUnauthorized: true,
      agent: new https.Agent(),
      method,
      path: `/v1${path}`,
      headers: { ...headers, ...(body && { "Content-Type": "application/json" }) },
    });
    /** @param {string} what @param {number} ms */
    const limit = (what, ms) => setTimeout(() => request.destroy(new Error(`no ${what} within ${ms / 1000} s`)), ms);
    const timers = [limit("connection", CONNECT_MS), limit("answer", ANSWER_MS)];
    request.on("socket", (socket) => socket.once("secureConnect", () => clearTimeout(timers[0])));
    request.on("close", () => timers.forEach(clearTimeout));
    request.on("error", (error) => reject(explained(error)));
    request.on("response", (response) => {
      const head = { status: Number(response.statusCode), etag: response.headers.etag };
      json(response).then((body) => resolve({ ...head, body }), reject);
    });
    request.end(body && JSON.stringify(body));
  });
}

/** @param {NodeJS.ErrnoException} error */
function explained(error) {
  const { code = "", message } = error;
  if (/_ALERT_/.test(code)) return new Error(`it refuses the certificate in certDir (${code})`);
  if (/CERT|SIGNATURE/.test(code)) return new Error(`ca.pem in certDir does not verify it: ${message}`);
  return new Error(message || code);
}

module.exports = { exchange };
