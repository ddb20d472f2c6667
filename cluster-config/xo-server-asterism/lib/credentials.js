// The certificate directory. It is read for each request, so a renewal needs no reload.
"use strict";

const { X509Certificate } = require("node:crypto");
const { readFile, readdir } = require("node:fs/promises");
const { join } = require("node:path");
const { createSecureContext } = require("node:tls");
const { Failure, textOf } = require("./failure.js");

const DAY_MS = 86_400_000;

/** @typedef {{name: string, starts: number, ends: number}} Lifetime */

/** @param {string} directory */
async function readCredentials(directory) {
  try {
    const name = holderOf(await readdir(directory));
    const files = ["ca.pem", `${name}.pem`, `${name}.key`];
    const [ca, cert, key] = await Promise.all(files.map((file) => readFile(join(directory, file), "utf8")));
    parse("ca.pem", "a certificate", () => new X509Certificate(ca));
    const { validFrom, validTo } = parse(`${name}.pem`, "a certificate", () => new X509Certificate(cert));
    const secureContext = parse(`${name}.key`, `the key of ${name}.pem`, () => createSecureContext({ ca, cert, key }));
    const lifetime = { name, starts: Date.parse(validFrom), ends: Date.parse(validTo) };
    if (lifetime.ends <= Date.now()) throw new Error(expiryWarning(lifetime, Date.now()));
    return { secureContext, lifetime };
  } catch (error) {
    throw new Failure(503, `certDir: ${directory}: ${textOf(error)}`);
  }
}

/** @template T @param {string} file @param {string} expected @param {() => T} parser */
function parse(file, expected, parser) {
  try {
    return parser();
  } catch {
    throw new Error(`${file} is not valid; expected ${expected} in PEM format`);
  }
}

/** The NAME of the only NAME.key. @param {string[]} files */
function holderOf(files) {
  const keys = files.filter((file) => file.endsWith(".key"));
  if (keys.length === 1 && keys[0] !== "ca.key") return keys[0].slice(0, -".key".length);
  throw new Error(
    `it has ${keys.join(", ") || "no key"}; ` +
      "expected only ca.pem, and the NAME.pem and NAME.key of `asterctl pki issue --role operator --name NAME`",
  );
}

/** Warns once `asterctl pki renew` would select the certificate. @param {Lifetime} lifetime @param {number} now */
function expiryWarning({ name, starts, ends }, now) {
  if (ends - now > Math.min((ends - starts) / 3, 30 * DAY_MS)) return undefined;
  const when = `${ends <= now ? "expired" : "expires"} on ${new Date(ends).toISOString().slice(0, 10)}`;
  return `${name}.pem ${when}; run \`asterctl pki renew ${name}\`, and copy both new files to certDir`;
}

module.exports = { expiryWarning, readCredentials };
