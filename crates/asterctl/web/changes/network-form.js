// The form that edits a network's configuration.

import { h } from "../dom.js";
import { poolOf } from "../text.js";
import { facts, note, select } from "../widgets.js";
import { choice, editing, field, input } from "./form.js";

export const NAME = {
  required: true,
  pattern: "[A-Za-z0-9][A-Za-z0-9._\\-]*",
  title: "Letters, digits, dots, underscores and hyphens, starting with a letter or digit",
};
const ENCAPSULATIONS = [
  ["vxlan", "VXLAN"],
  ["gre", "GRE"],
  ["geneve", "Geneve"],
];
const SHAPES = [
  ["stars", "Stars: through centers"],
  ["mesh", "Mesh: direct tunnels"],
];
const TUNNELS = [
  ["own", "Own"],
  ["shared", "Shared with equal networks"],
];
const RESILIENCES = [
  ["dual", "Dual: center and standby"],
  ["single", "Single: center only"],
];
const DETECTIONS = [
  ["normal", "Normal"],
  ["fast", "Fast"],
];
const ENCRYPTIONS = [
  ["", "None"],
  ["keys", "IPsec with keys"],
  ["certificates", "IPsec with certificates"],
];

const HELP = {
  Encapsulation: "The tunnel protocol. Firewalls between the hosts must let it pass.",
  VNI: "The number that identifies this network in tunnels.",
  MTU: "The largest IP packet of a VM. With the tunnel's headers, it must fit the transport.",
  Tunnels: "Networks with equal pools and settings can share tunnels, and fail over like one. It costs 4 bytes of MTU.",
  Shape: "Stars need few tunnels. A mesh has the shortest paths, and a tunnel for each pair of hosts.",
  Resilience: "With a standby, switches fail over by themselves. Without one, they wait for an election.",
  "Failure detection": "Fast detection sends more probes, and costs the hosts more CPU time.",
  Encryption: "IPsec between the hosts. Hosts that can't encrypt are left out.",
  Gateway: "Joins the network to a VLAN of one pool's hosts. The network is then no longer isolated.",
  "Preferred pool-center": "The pool that carries the traffic between pools while it is available.",
};

/** Name, encapsulation and VNI can be chosen only for a new network. */
export function networkForm(config, status, isNew) {
  const number = (name, max) =>
    input(config, name, { type: "number", min: 1, max, placeholder: "automatic", required: !isNew });
  const pools = Object.keys(config.pools).map((pool) => [pool, pool]);
  return [
    isNew && field("Name", input(config, "name", NAME)),
    h(
      "fieldset",
      h("legend", "Pools, with transport and preferred star-center"),
      status.pools.length === 0 && note("Add a pool first, on the page Pools."),
      status.pools.map(({ name }) =>
        poolRow(
          config,
          name,
          status.hosts.filter((it) => poolOf(it.name) === name),
        ),
      ),
    ),
    h("details", h("summary", "The defaults suit most networks. What do the options mean?"), facts(HELP)),
    h(
      "div.fields",
      isNew && field("Encapsulation", choice(config, "encapsulation", ENCAPSULATIONS)),
      isNew && field("VNI", number("requested_vni", 2 ** 24 - 1)),
      field("MTU", number("mtu", 2 ** 16 - 1)),
      field("Tunnels", tunnels(config, isNew)),
      field("Shape", choice(config, "shape", SHAPES)),
      field("Resilience", choice(config, "resilience", RESILIENCES)),
      field("Failure detection", choice(config, "detection", DETECTIONS)),
      field("Encryption", encryption(config)),
      field("Preferred pool-center", choice(config, "preferred_pool", [["", "No preference"], ...pools])),
    ),
    gatewayFields(config, pools),
    field("Description", input(config, "description", { maxlength: 255 })),
    config.shape === "mesh" && note("A mesh does not use resilience, detection and preferred centers."),
  ];
}

function gatewayFields(config, pools) {
  const { gateway } = config;
  const onchange = editing(({ value }) => (config.gateway = value ? { ...gateway, pool: value } : undefined));
  const allow = editing(({ checked }) => (gateway.allow_unencrypted = checked || undefined));
  const options = [["", "None: isolated"], ...pools.map(([pool]) => [pool, `To a VLAN of ${pool}`])];
  return h(
    "div.fields",
    field("Gateway", select({ name: "gateway", value: gateway?.pool ?? "", onchange }, options)),
    gateway && [
      field("Bridge or XCP-ng network", input(gateway, "bridge", { required: true })),
      field("VLAN tag", input(gateway, "vlan", { type: "number", min: 1, max: 4094, placeholder: "the bridge's own" })),
      config.is_encrypted &&
        h(
          "label",
          h("input", { type: "checkbox", checked: !!gateway.allow_unencrypted, onchange: allow }),
          " Allow frames in clear on the VLAN",
        ),
    ],
  );
}

/** The configuration of an existing network may omit `own`. */
function tunnels(config, isNew) {
  if (isNew) return choice(config, "tunnels", [["", "The cluster's default"], ...TUNNELS]);
  return choice(config, "tunnels", TUNNELS, { value: config.tunnels ?? "own" });
}

function encryption(config) {
  const onchange = editing(({ value }) =>
    Object.assign(config, { is_encrypted: !!value, authentication: value || "keys" }),
  );
  return select({ name: "encryption", value: config.is_encrypted ? config.authentication : "", onchange }, ENCRYPTIONS);
}

function poolRow(config, pool, hosts) {
  const attachment = Object.hasOwn(config.pools, pool) && config.pools[pool];
  const transports = new Map(attachment ? [[attachment.transport, attachment.transport]] : []);
  for (const [name, { label }] of hosts.flatMap((host) => Object.entries(host.transports))) {
    transports.set(name, label ? `${name}: ${label}` : name);
  }
  const options = [...transports].sort();
  const names = hosts.map((host) => host.name.split("/")[1]).map((name) => [name, name]);
  const onchange = editing(({ checked }) => {
    if (checked) config.pools[pool] = { transport: options[0][0] };
    else delete config.pools[pool];
    if (!checked && config.preferred_pool === pool) delete config.preferred_pool;
  });
  const checkbox = h("input", { type: "checkbox", checked: !!attachment, disabled: options.length === 0, onchange });
  return h(
    "div.attachment",
    { key: pool },
    h("label", checkbox, " ", pool),
    options.length === 0 && note("has no transport"),
    attachment && [
      choice(attachment, "transport", options, { "aria-label": `Transport in ${pool}` }),
      choice(attachment, "preferred_host", [["", "No preference"], ...names], {
        "aria-label": `Star-center of ${pool}`,
      }),
    ],
  );
}
