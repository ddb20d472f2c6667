// The laboratory that run.sh has started.
"use strict";

const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const { setTimeout: sleep } = require("node:timers/promises");
const run = require("node:util").promisify(require("node:child_process").execFile);

const { XO_TEST_DIR: DIR = "", XO_TEST_LAB: NAME = "", ASTERISM_BIN_DIR: BIN } = process.env;
if (!DIR) throw new Error("start these tests with chaos-tests/xen-orchestra/run.sh");
const PKI = `${DIR}/pki`;

/** @param {string} words Separated by spaces. @param {string[]} more */
async function lab(words, ...more) {
  return (await run(`${BIN}/asterism-lab`, ["--lab", NAME, ...words.split(" "), ...more])).stdout;
}

/** @param {string} words @param {string[]} more */
async function ctl(words, ...more) {
  return JSON.parse(await lab(`ctl -- ${words}`, ...more, "--timeout=60s", "--output=json"));
}

/** @returns {Promise<string[]>} */
async function networkNames() {
  return (await ctl("network list")).items.map((/** @type {any} */ network) => network.name);
}

/** @template T @param {() => T} condition @returns {Promise<NonNullable<Awaited<T>>>} */
async function until(condition) {
  for (const deadline = Date.now() + 120_000; Date.now() < deadline; await sleep(100)) {
    const result = await condition();
    if (result) return result;
  }
  throw new Error(`gave up waiting for ${condition}`);
}

/** A new directory for `certDir`. */
function certDir(name = "xo") {
  const directory = fs.mkdtempSync(`${DIR}/certificates-`);
  fs.copyFileSync(`${PKI}/laboratory.pem`, `${directory}/ca.pem`);
  for (const file of [`${name}.pem`, `${name}.key`]) fs.copyFileSync(`${PKI}/${file}`, `${directory}/${file}`);
  return directory;
}

/** @param {string} node */
function socketOf(node) {
  return `${DIR}/${node}.sock`;
}

/** @param {net.Socket} one @param {net.Socket} other */
function splice(one, other) {
  one.setNoDelay().on("error", () => other.destroy()).pipe(other);
  other.setNoDelay().on("error", () => one.destroy()).pipe(one);
}

/** A port on loopback that leads to a replica. @param {string} node */
async function linkTo(node) {
  /** @type {Set<net.Socket>} */
  const sockets = new Set();
  const server = net.createServer((socket) => {
    sockets.add(socket);
    if (link.state === "up") splice(socket, net.connect(socketOf(node)));
    else if (link.state === "down") socket.destroy();
    else socket.on("error", () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const link = {
    endpoint: `127.0.0.1:${/** @type {net.AddressInfo} */ (server.address()).port}`,
    state: /** @type {"up" | "down" | "silent"} */ ("up"),
    close() {
      server.close();
      for (const socket of sockets) socket.destroy(new Error("the test has ended"));
    },
  };
  return link;
}

module.exports = { DIR, PKI, certDir, ctl, lab, linkTo, networkNames, run, socketOf, splice, until };
