// The form that edits a network's configuration.

import { h } from "../dom.js";
import { poolOf } from "../text.js";
import { facts, note, select } from "../widgets.js";
import { choice, editing, field, input } from "./form.js";
import { subnetFields } from "./subnet.js";

export const NAME = {
  required: true,
  pattern: "[A-Za-z0-9][A-Za-z0-9._\\-]*",
  title: "Letters, digits, dots, underscores and hyphens, starting with a letter or digit",
};
const ENCAPSULATIONS = [
  ["vxlan", "VXLAN (recommended)"],
  ["gre", "GRE"],
  ["geneve", "Geneve"],
];
const SHAPES = [
  ["stars", "Stars: through centers"],
  ["mesh", "Mesh: direct tunnels"],
];
const TUNNELS = [
  ["shared", "Shared (recommended)"],
  ["own", "Own"],
];
const RESILIENCES = [
  ["dual", "Dual: center and standby"],
  ["single", "Single: center only"],
];
const ENCRYPTIONS = [
  ["", "None"],
  ["keys", "IPsec with keys"],
  ["certificates", "IPsec with certificates"],
];

const HELP = {
  Encapsulation: "The tunnel protocol. Firewalls between the hosts must let it pass.",
  VNI: "The number that identifies this network in tunnels. A fixed one needs own tunnels.",
  MTU: "The largest IP packet of a VM. With the tunnel's headers, it must fit the transport.",
  Tunnels:
    "Networks with equal pools and settings share tunnels, and fail over like one. " +
    "Own tunnels have 4 more bytes of MTU.",
  Shape: "Stars need few tunnels. A mesh has the shortest paths, and a tunnel for each pair of hosts.",
  Resilience: "With a standby, switches fail over by themselves. Without one, they wait for an election.",
  Encryption: "IPsec between the hosts. Hosts that can't encrypt are left out.",
  "Preferred pool-center": "The pool that carries the traffic between pools while it is available.",
  "Preferred star-center": "The host that carries the traffic of its pool while it is available.",
};

/** The settings of the pools that the operator has unticked, in case they are ticked again. */
const unticked = new WeakMap();

/** Name, encapsulation and VNI can be chosen only for a new network. */
export function networkForm(config, status, isNew) {
  const description = field("Description", input(config, "description", { maxlength: 255 }));
  return [
    isNew ? field("Name", input(config, "name", NAME)) : description,
    h(
      "fieldset",
      h("legend", "Pools"),
      status.pools.length === 0 && note("Add a pool first, on the page Pools."),
      status.pools.map(({ name }) => poolRow(config, name, hostsOf(status, name))),
    ),
    subnetFields(config),
    gatewayFields(config),
    config.gateway && note("The network joins this VLAN, and is then no longer isolated."),
    h(
      "details",
      h("summary", "More options"),
      h(
        "div.stack",
        isNew && description,
        rareFields(config, status, isNew),
        config.shape === "mesh" && note("A mesh does not use resilience and preferred centers."),
        h("details", h("summary", "What do the options mean?"), facts(HELP)),
      ),
    ),
  ];
}

/** @param {{ hosts: { name: string }[] }} status @param {string} pool */
const hostsOf = ({ hosts }, pool) => hosts.filter((it) => poolOf(it.name) === pool);

/** @param {object} config @param {object} status @param {boolean} isNew */
function rareFields(config, status, isNew) {
  const number = (name, max) =>
    input(config, name, { type: "number", min: 1, max, placeholder: "automatic", required: !isNew });
  const preference = (object, name, values) =>
    choice(object, name, [["", "No preference"], ...values.map((it) => [it, it])]);
  const starCenter = ([pool, attachment]) => {
    const names = hostsOf(status, pool).map((host) => host.name.split("/")[1]);
    const control = preference(attachment, "preferred_host", names);
    return h("div", { key: pool }, field(`Preferred star-center of ${pool}`, control));
  };
  // The configuration of an existing network may omit `own`.
  const tunnels = isNew
    ? choice(config, "tunnels", [["", "The cluster's default"], ...TUNNELS])
    : choice(config, "tunnels", TUNNELS, { value: config.tunnels ?? "own" });
  return h(
    "div.fields",
    field("Encryption", encryption(config)),
    field("MTU", number("mtu", 2 ** 16 - 1)),
    isNew && field("Encapsulation", choice(config, "encapsulation", ENCAPSULATIONS)),
    isNew && field("VNI", number("requested_vni", 2 ** 24 - 1)),
    field("Tunnels", tunnels),
    field("Shape", choice(config, "shape", SHAPES)),
    field("Resilience", choice(config, "resilience", RESILIENCES)),
    field("Preferred pool-center", preference(config, "preferred_pool", Object.keys(config.pools))),
    Object.entries(config.pools).map(starCenter),
  );
}

function gatewayFields(config) {
  const { gateway, pools } = config;
  const onchange = editing(({ value }) => (config.gateway = value ? { ...gateway, pool: value } : undefined));
  const allow = editing(({ checked }) => (gateway.allow_unencrypted = checked || undefined));
  const options = [["", "None: isolated"], ...Object.keys(pools).map((pool) => [pool, `To a VLAN of ${pool}`])];
  return h(
    "div.fields",
    field("Way out (gateway)", select({ name: "gateway", value: gateway?.pool ?? "", onchange }, options)),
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
  const onchange = editing(({ checked }) => {
    if (checked) config.pools[pool] = unticked.get(config)?.[pool] ?? { transport: options[0][0] };
    else {
      unticked.set(config, { ...unticked.get(config), [pool]: attachment });
      delete config.pools[pool];
    }
    if (!checked && config.preferred_pool === pool) delete config.preferred_pool;
    if (!checked && config.gateway?.pool === pool) delete config.gateway;
  });
  const checkbox = h("input", { type: "checkbox", checked: !!attachment, disabled: options.length === 0, onchange });
  return h(
    "div.attachment",
    { key: pool },
    h("label", checkbox, " ", pool),
    options.length === 0 && note("has no transport"),
    attachment && options.length > 1 && field(`Transport in ${pool}`, choice(attachment, "transport", options)),
  );
}
