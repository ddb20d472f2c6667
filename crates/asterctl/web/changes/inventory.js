// Adds a pool or a host. dialog.js describes the parts of a change.

import { hostPath } from "../api.js";
import { h } from "../dom.js";
import { href } from "../route.js";
import { commandLine, shellWord } from "../text.js";
import { note, prose } from "../widgets.js";
import { choice, field, input } from "./form.js";
import { NAME } from "./network-form.js";

const REQUIRED = { required: true };
const CREATE = { method: "PUT", headers: { "if-none-match": "*" } };
const KINDS = [
  ["plain", "Plain Open vSwitch hosts"],
  ["xapi", "XCP-ng or XenServer"],
];
const TRUSTS = [
  ["fingerprints", "Verify by fingerprint"],
  ["first_use", "Trust on first use, without verification"],
];
const DATAPATHS = [
  ["system", "Kernel"],
  ["netdev", "Userspace"],
];

export function addPool() {
  const pool = { name: "", kind: "plain", address: "", user: "root", password: "", trust: "fingerprints", pins: "" };
  const isXapi = () => pool.kind === "xapi";
  const isPinned = () => pool.trust === "fingerprints";
  const pins = () => pool.pins.trim().split(/[\s,]+/);
  const xapi = () => ({
    addresses: [pool.address],
    user: pool.user,
    password: pool.password,
    trust: isPinned() ? { fingerprints: pins() } : "first_use",
  });
  const trustFlags = () => (isPinned() ? pins().flatMap((it) => ["--fingerprint", it]) : ["--trust-on-first-use"]);
  const flags = () => (isXapi() ? ["--xapi", pool.address, "--user", pool.user, ...trustFlags()] : []);
  return {
    title: "Add a pool",
    verb: "Add",
    form: () => [
      field("Name", input(pool, "name", NAME)),
      field("Type", choice(pool, "kind", KINDS, {})),
      isXapi() && [
        field("Address of the master", input(pool, "address", { ...REQUIRED, placeholder: "https://10.30.0.1" })),
        field("User", input(pool, "user", REQUIRED)),
        field("Password", input(pool, "password", { ...REQUIRED, type: "password" })),
        field("Certificates of the hosts", choice(pool, "trust", TRUSTS, {})),
        isPinned() && field("SHA-256 fingerprints, separated by spaces", input(pool, "pins", REQUIRED)),
      ],
      note(isXapi() ? "The pool reports its own hosts." : "You add its hosts in the next step."),
    ],
    request: () => ({ ...CREATE, path: `pools/${pool.name}`, body: isXapi() ? { xapi: xapi() } : {} }),
    conflict: "A pool with this name exists already.",
    command: () => ["pool", "add", pool.name, ...flags()],
    plan: () => h("p", `Pool ${pool.name} is added.`),
    effect: "No VM is affected.",
    destination: () => href("pools", pool.name),
  };
}

/** @param {{ target?: string }} params */
export function addHost({ target: pool = "" }) {
  const host = { name: "", management: "", ovsdb: "", transport: "", address: "", mtu: 1500, datapath: "system" };
  const name = () => `${pool}/${host.name || "HOST"}`;
  const ip = () => host.management || "IP";
  const ovsdb = () => host.ovsdb || (ip().includes(":") ? `ssl:[${ip()}]` : `ssl:${ip()}`);
  const prepare = () => commandLine(["host", "prepare", name(), "--address", ip()]);
  const transports = () => ({ [host.transport]: { address: host.address, mtu: host.mtu } });
  return {
    title: `Add a host to pool ${pool}`,
    verb: "Add",
    form: () => [
      field("Name", input(host, "name", NAME)),
      field("Management IP address", input(host, "management", { required: !host.ovsdb })),
      note("Prepare the host first, so that it accepts the controllers over TLS:"),
      h("pre", `${prepare()} | ssh ${shellWord(`root@${ip()}`)} sh`),
      note(prose("A transport carries the tunnels. Use the same name, such as `storage`, on all hosts of the pool.")),
      h(
        "div.fields",
        field("Transport name", input(host, "transport", NAME)),
        field("Transport IP address", input(host, "address", REQUIRED)),
        field("Transport MTU", input(host, "mtu", { ...REQUIRED, type: "number", min: 1280, max: 65535 })),
        field("Datapath", choice(host, "datapath", DATAPATHS, {})),
        field("OVSDB (optional)", input(host, "ovsdb", { placeholder: ovsdb() })),
      ),
    ],
    request: () => ({
      ...CREATE,
      path: hostPath(name()),
      body: { ovsdb: ovsdb(), datapath: host.datapath, transports: transports() },
    }),
    conflict: "A host with this name exists already.",
    command: () => [
      ...["host", "add", name(), "--ovsdb", ovsdb(), "--datapath", host.datapath],
      ...["--transport", `${host.transport}=${host.address},mtu=${host.mtu}`],
    ],
    plan: () => h("p", `Host ${name()} is added, and joins the networks of its pool.`),
    effect: "No VM is affected.",
    destination: () => href("pools", pool),
  };
}
