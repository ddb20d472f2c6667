// What the test button checks.
"use strict";

const { titleOf } = require("./alarms.js");
const { Client } = require("./client.js");
const { FORM_METHOD } = require("./creation-hook.js");
const { expiryWarning, readCredentials } = require("./credentials.js");
const { textOf } = require("./failure.js");
const { PRIVATE_KEY, labelOf, poolOf } = require("./objects.js");
const { possibleCopies } = require("./stored-rules.js");

/** @import {Context, Status} from "./types.js" */
/** @typedef {{problem?: string, note?: string}} Finding */

/** @param {Context} context @param {string[]} ownProblems Those of the hooks and the traffic rules. */
async function check(context, ownProblems) {
  const checks = [orchestra, certificate, replicas, role, health, pools, islands, copies].map((it) => it(context));
  const findings = await gather(checks);
  return {
    problems: [...new Set([...ownProblems, ...findings.flatMap((it) => it.problem ?? [])])],
    notes: findings.flatMap((it) => it.note ?? []),
  };
}

/** @param {Promise<Finding[]>[]} checks @returns {Promise<Finding[]>} */
async function gather(checks) {
  return (await Promise.all(checks.map((it) => it.catch((error) => [{ problem: textOf(error) }])))).flat();
}

/** @param {Context} context */
async function orchestra({ xo, settings, refusedRoutes = [] }) {
  const findings = [];
  if (settings.hookCreation && !xo.apiMethods?.[FORM_METHOD]) {
    findings.push({ problem: "hookCreation: the forms need the plugin sdn-controller; load it" });
  }
  if (!settings.hookCreation) findings.push({ note: "hookCreation is off: the forms reach sdn-controller" });
  if (!xo.registerRestRoutes) findings.push({ note: "this version of XO has no REST routes for plugins" });
  for (const route of refusedRoutes) findings.push({ note: `this version of XO refuses the REST route ${route}` });
  return findings;
}

/** @param {Context} context */
async function certificate({ settings }) {
  return [{ problem: expiryWarning((await readCredentials(settings.certDir)).lifetime, Date.now()) }];
}

/** @param {Context} context */
async function replicas({ client, settings: { endpoints, certDir } }) {
  const cluster = await client.get("/cluster");
  const findings = await gather(
    endpoints.map(async (endpoint) => {
      const own = await new Client({ endpoints: [endpoint], certDir }).get("/cluster").catch(textOf);
      if (typeof own === "string") return [{ problem: own.replace("no controller is available", "endpoints") }];
      return own.cluster_id === cluster.cluster_id ? [] : [{ problem: `endpoints: ${endpoint} is in another cluster` }];
    }),
  );
  return [...findings, { note: `endpoints names ${endpoints.length} of ${cluster.replicas.length} controllers` }];
}

/** @param {Context} context */
async function role({ client }) {
  const { name, role, expires } = await client.get("/whoami");
  if (role === "viewer") return [{ problem: `certDir: ${name} has the role viewer; expected operator` }];
  return [{ note: `the plugin acts as ${name} with the role ${role} until ${expires}` }];
}

/** @param {Context} context */
async function health({ client }) {
  /** @type {Status} */
  const { stale, alarms } = await client.get("/status");
  return stale ? [{ problem: `the cluster has no leader: ${stale}` }] : alarms.map((it) => ({ note: titleOf(it) }));
}

/** @param {Context} context */
async function pools({ xo, client }) {
  const known = await client.pools();
  const all = Object.values(xo.getObjects()).filter((it) => it.type === "pool");
  if (!all.some(({ id }) => poolOf(known, id))) {
    return [{ problem: "Asterism knows none of XO's pools; add them with `asterctl pool add`" }];
  }
  return gather(all.map((it) => pool(client, `pool ${labelOf(it)}`, poolOf(known, it.id)?.name)));
}

/** @param {Client} client @param {string} about @param {string | undefined} name */
async function pool(client, about, name) {
  if (name === undefined) return [{ note: `${about} is left to the plugin sdn-controller` }];
  /** @type {{items: {severity: string, text: string, remedy: string}[]}} */
  const { items } = await client.get(`/pools/${name}/check`).catch((error) => {
    throw new Error(`${about}: ${textOf(error)}`);
  });
  const findings = items.map(({ severity, text, remedy }) => {
    const line = `${about}: ${text}${remedy && ` (${remedy})`}`;
    return { blocking: { problem: line }, warning: { note: line } }[severity] ?? {};
  });
  return [{ note: `${about} is Asterism's pool ${name}` }, ...findings];
}

/** @param {Context} context */
async function islands({ xo, client }) {
  const known = await client.pools();
  const networks = Object.values(xo.getObjects()).filter((it) => it.type === "network" && it.other_config[PRIVATE_KEY]);
  return networks.flatMap((it) => {
    const pool = poolOf(known, it.$pool)?.name;
    const note = `network ${labelOf(it)} in pool ${pool} is sdn-controller's. If it connects no hosts, create it anew`;
    return pool ? { note } : [];
  });
}

/** The certain ones are among the plugin's own problems. @param {Context} context */
async function copies({ xo }) {
  return possibleCopies(xo.getObjects()).flatMap((it) => (it.isCertain ? [] : { note: it.text }));
}

module.exports = { check };
