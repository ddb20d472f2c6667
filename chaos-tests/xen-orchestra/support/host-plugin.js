// Stands in for XCP-ng's sdncontroller.py, and writes real flows. It knows only rules for a whole network.
"use strict";

const { lab } = require("./lab.js");

/** Sets `ports` to the OpenFlow numbers on the bridge $0. A bond has none. */
const LIST_PORTS = `
  single=$(ovs-vsctl $(ovs-vsctl list-ports $0 | sed 's/.*/-- get port & interfaces/') -- init | sed /,/d | tr -d '[]')
  ports=$(ovs-vsctl $(for it in $single; do echo -- get interface $it ofport; done) -- init)`;
const OFCTL = "ovs-ofctl -O OpenFlow11";

/** @param {string} host As POOL/HOST. @param {string} name @param {Record<string, string>} fields */
async function callHostPlugin(host, name, fields) {
  if (Object.values(fields).some((it) => typeof it !== "string")) throw new Error("FIELD_TYPE_ERROR(args)");
  const run = (/** @type {string[]} */ ...steps) => lab(`exec ${host} -- sh -ec`, steps.join("\n"), fields.bridge);
  if (name === "dump-flows") return JSON.stringify({ returncode: 0, stdout: await run(`${OFCTL} dump-flows $0`) });

  const { cookie = "0", priority = "32768", allow } = fields;
  const matches = matchesOf(fields);
  const forEachFlow = (/** @type {(match: string) => string} */ command) =>
    `${LIST_PORTS}; for port in $ports; do ${matches.map((it) => `${OFCTL} ${command(it)};`).join(" ")} done`;
  const deleteByCookie = fields.cookie ? `${OFCTL} del-flows $0 cookie=${cookie}/-1` : "";
  const flow = `cookie=${cookie},priority=${priority},actions=${allow === "true" ? "normal" : "drop"}`;
  if (name === "del-rule") await run(deleteByCookie || forEachFlow((it) => `del-flows $0 cookie=0/-1,${it}`));
  else await run(deleteByCookie, forEachFlow((it) => `add-flow $0 ${it},${flow}`));
  return "true";
}

/** @param {Record<string, string>} fields */
function matchesOf({ protocol, direction, ipRange, port }) {
  if (!/^[\d./]+$/.test(ipRange)) throw new Error(`'${ipRange}' is not a valid IP range`);
  return direction.split("/").map((it) => {
    const end = it === "to" ? "dst" : "src";
    return `${protocol.toLowerCase()},in_port=$port,nw_${end}=${ipRange}${port ? `,tp_${end}=${port}` : ""}`;
  });
}

module.exports = { callHostPlugin };
