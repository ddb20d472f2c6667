// Translates the fields of XO's forms into the configuration of a network.
"use strict";

const { invalid } = require("./failure.js");
const { labelOf, objectOf, poolOf } = require("./objects.js");

/** @import {Fields, Pool, XoObject} from "./types.js" */

/**
 * @typedef {object} Form
 * @property {string} name
 * @property {string[]} poolIds
 * @property {string[]} pifIds
 * @property {string} [description]
 * @property {string} [encapsulation]
 * @property {boolean} [encrypted]
 * @property {number} [mtu]
 * @property {string} [preferredCenterId]
 * @property {string} [tunnels] XO's forms lack it, so the cluster's default applies there.
 */

/** @type {Fields} */
const FIELDS = {
  name: { type: "string" },
  poolIds: { type: "array", items: { type: "string" } },
  pifIds: { type: "array", items: { type: "string" } },
  description: { type: "string", minLength: 0, optional: true },
  encapsulation: { type: "string", optional: true },
  encrypted: { type: "boolean", optional: true },
  mtu: { type: "number", optional: true },
  preferredCenterId: { type: "string", optional: true },
  tunnels: { type: "string", optional: true },
};

/** @param {object} given @param {Fields} fields */
function checkFields(given, fields) {
  const unknown = Object.keys(given).find((field) => !Object.hasOwn(fields, field));
  if (unknown !== undefined) throw invalid(unknown, `unknown field; expected ${Object.keys(fields).join(", ")}`);
}

/** @param {string} name */
function checkName(name) {
  if (/^[A-Za-z\d][\w.-]{0,62}$/.test(name)) return;
  const words = name.normalize("NFKD").replace(/\p{M}/gu, "").match(/[A-Za-z\d][\w.-]*/g) ?? ["private"];
  throw invalid(
    "name",
    `\`${name}\` is not valid; expected 1 to 63 ASCII letters, digits, \`.\`, \`_\` and \`-\`, ` +
      `beginning with a letter or digit, such as \`${words.join("-").slice(0, 63)}\``,
  );
}

/**
 * The body for PUT. Asterism checks the values that are passed on as they are.
 * @param {Form} form
 * @param {Record<string, XoObject>} objects
 * @param {Pool[]} pools
 */
function configurationOf(form, objects, pools) {
  checkFields(form, FIELDS);
  checkName(form.name);
  const members = membersOf(form, objects, pools);
  const [centerPool, centerHost] = centerOf(form, members);
  const attachments = members.map(({ name, transport }) => [
    name,
    { transport, preferred_host: name === centerPool ? centerHost : undefined },
  ]);
  return {
    description: form.description || undefined,
    encapsulation: form.encapsulation,
    is_encrypted: form.encrypted,
    // In XO, 0 stands for the default. Asterism then leaves room for the tag of shared tunnels.
    mtu: form.mtu || undefined,
    pools: Object.fromEntries(attachments),
    preferred_pool: centerPool,
    tunnels: form.tunnels,
  };
}

/** @param {Form} form @param {Record<string, XoObject>} objects @param {Pool[]} pools */
function membersOf({ poolIds, pifIds }, objects, pools) {
  if (poolIds.length === 0) throw invalid("poolIds", "it is empty; expected the uuid of at least one pool");
  const repeated = poolIds.find((id, index) => poolIds.indexOf(id) !== index);
  if (repeated) throw invalid("poolIds", `it has \`${repeated}\` twice; expected each pool once`);
  const pifs = pifIds.map((id) => objectOf(objects, "pifIds", "PIF", id));
  const members = poolIds.map((id) => {
    const label = labelOf(objectOf(objects, "poolIds", "pool", id));
    const pool = poolOf(pools, id);
    if (!pool) {
      const known = pools.flatMap((it) => (it.xapi ? it.name : [])).join(", ") || "none";
      throw invalid("poolIds", `pool ${label} is not one of Asterism's (${known}); add it with \`asterctl pool add\``);
    }
    const own = pifs.filter((pif) => pif.$pool === id);
    if (own.length !== 1) throw invalid("pifIds", `it has ${own.length} PIFs of pool ${label}; expected one`);
    return { ...pool, transport: objectOf(objects, "pifIds", "network", own[0].$network).bridge };
  });
  const stray = pifs.find((pif) => !poolIds.includes(pif.$pool));
  if (stray) throw invalid("pifIds", `\`${stray.id}\` is in another pool; expected one PIF of each pool in poolIds`);
  return members;
}

/** The names of the preferred pool and host. @param {Form} form @param {Pool[]} pools */
function centerOf({ preferredCenterId: id }, pools) {
  if (id === undefined) return [];
  const host = pools.flatMap((pool) => pool.xapi?.hosts ?? []).find((it) => it.uuid === id);
  if (host) return host.name.split("/");
  const names = pools.map((pool) => pool.name).join(", ");
  throw invalid("preferredCenterId", `\`${id}\` is not in the network; expected the uuid of a host in ${names}`);
}

module.exports = { FIELDS, checkFields, checkName, configurationOf };
