// The plugin's configuration. XO draws its form from the schema, checks the types and fills in the defaults.
"use strict";

const { isAbsolute } = require("node:path");
const { invalid } = require("./failure.js");

/**
 * @typedef {object} Settings
 * @property {string[]} endpoints
 * @property {string} certDir
 * @property {boolean} hookCreation
 * @property {boolean} hookDeletion
 * @property {number} waitSeconds
 * @property {number} alarmSeconds
 */

const SCHEMA = {
  type: "object",
  required: ["endpoints"],
  additionalProperties: false,
  properties: {
    endpoints: {
      description: "The addresses of all controllers, as HOST or HOST:PORT",
      type: "array",
      items: { type: "string" },
      minItems: 1,
    },
    certDir: {
      description: "A directory with ca.pem and the two files of `asterctl pki issue --role operator --name xo`",
      type: "string",
      default: "/etc/xo-server/asterism",
    },
    hookCreation: {
      description: "Create the private networks of the forms and of the REST API through Asterism",
      type: "boolean",
      default: true,
    },
    hookDeletion: {
      description: "Delete Asterism's networks through Asterism",
      type: "boolean",
      default: true,
    },
    waitSeconds: {
      description: "How long a creation or deletion waits for the hosts",
      type: "integer",
      minimum: 1,
      maximum: 3600,
      default: 120,
    },
    alarmSeconds: {
      description: "How often alarms are read, and networks' traffic rules are checked on the hosts",
      type: "integer",
      minimum: 1,
      maximum: 3600,
      default: 15,
    },
  },
};

/** @param {string} text */
function parseEndpoint(text) {
  const [, name, ipv6, port = "7400"] = /^(?:([\w.-]+)|\[([\da-f:.]+)\])(?::(\d+))?$/i.exec(text.trim()) ?? [];
  const host = name ?? ipv6;
  if (host === undefined || Number(port) < 1 || Number(port) > 65535) {
    throw invalid("endpoints", `\`${text}\` is not an address; expected HOST, HOST:PORT or [IPV6]:PORT`);
  }
  return { host, port: Number(port) };
}

/** Checks what the schema can't. @param {Settings} settings */
function checkSettings({ endpoints, certDir }) {
  endpoints.forEach(parseEndpoint);
  if (!isAbsolute(certDir)) throw invalid("certDir", "expected an absolute path, such as /etc/xo-server/asterism");
}

module.exports = { SCHEMA, checkSettings, parseEndpoint };
