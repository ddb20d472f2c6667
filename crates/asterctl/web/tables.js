// The state, searchable text and table of networks, hosts, pools and VMs.

import { h } from "./dom.js";
import { href } from "./route.js";
import { alarmsOf, harmOf, HARMS, harmsIn, readStatus, readVms, runningVms } from "./store.js";
import { compareNames, compareVms, counted, isMesh, matches, poolOf, term, vlanName, vmName } from "./text.js";
import {
  badge,
  harmedFirst,
  hostLink,
  listed,
  networkLink,
  poolLink,
  table,
  time,
  vmLink,
  vmLinks,
} from "./widgets.js";

const SEVERITIES = ["critical", "warning", "unknown", "note", "ok"];
const UNKNOWN = ["unknown", "unknown"];
const FEW_VMS = 3;
export const FIREWALL_STATES = {
  off: ["unknown", "off: all traffic passes"],
  audit: ["warning", "audit: all traffic passes"],
  enforce: ["ok", "enforce"],
};
const NONE = h("span.muted", "none");

// The leader's first attempt to connect has not ended yet.
const isUntried = ({ session, last_error }) => session === "connecting" && !last_error;

const worstOf = (items) => SEVERITIES.find((severity) => items.some((it) => it.severity === severity));

/** A check without a result is listed with the alarms, but is none. */
export const countAlarms = (alarms) => new Set(alarms.filter((it) => it.severity !== "unknown")).size;

/** Such as "1 VM cut off, 2 affected". VMs at risk are only counted while none suffers. Null without any harm. */
export function harmState(harms) {
  const vms = [...Map.groupBy(harms, ({ vm }) => `${vm.host} ${vm.name}`).values()];
  const byWord = Map.groupBy(vms, (ofVm) => HARMS.find((word) => ofVm.some((it) => it.word === word)));
  const words = HARMS.filter((word) => byWord.has(word) && (word !== "at risk" || byWord.size === 1));
  const count = (word, index) => (index > 0 ? byWord.get(word).length : counted(byWord.get(word).length, "VM"));
  return words.length > 0 ? [worstOf(harms), words.map((word, i) => `${count(word, i)} ${word}`).join(", ")] : null;
}

const suffered = (harms) => harms.filter((it) => it.word !== "at risk");

/** Only alarms decide how bad a state is. `remark` says what is unusual, if anything. */
function stateOf(alarms, remark, usual = "up") {
  const [worst, count] = [worstOf(alarms), countAlarms(alarms)];
  if (worst) return [worst, remark || (count > 0 ? counted(count, "alarm") : "unknown")];
  return remark ? ["note", remark] : ["ok", usual];
}

/** Adds what the VMs of a host or pool suffer to a remark. */
const withHarm = (remark, type, name) =>
  [remark, harmState(suffered(harmsIn(type, name)))?.[1]].filter(Boolean).join(", ");

export function networkState(network) {
  if (!network.status || network.status.hosts_untried > 0) return UNKNOWN;
  const [alarms, harms] = [alarmsOf("network", network.name), harmsIn("network", network.name)];
  // A risk must not stand for a critical alarm that names no VM.
  const harm = harmState(worstOf(alarms) === "critical" ? suffered(harms) : harms);
  return harm ? [worstOf(alarms) ?? harm[0], harm[1]] : stateOf(alarms, networkRemark(network, alarms));
}

/** Whether a host of the network has failed or is in maintenance, and the alarms name all VMs that this harms. */
function hasKnownOutage({ pools }) {
  const isAway = ({ name, standing, status }) =>
    alarmsOf("host", name).length + alarmsOf("pool", poolOf(name)).length > 0 ||
    (standing !== "enabled" && status?.session !== "connected");
  const { hosts, isHarmKnown } = readStatus().data;
  return isHarmKnown && hosts.some((host) => Object.hasOwn(pools, poolOf(host.name)) && isAway(host));
}

/** For a network of which no alarm names a VM. */
function networkRemark(network, alarms) {
  const { status, root, conversion } = network;
  if (status.hosts === 0) return "no hosts";
  if (!root && !isMesh(network)) return "no root";
  if (status.pairs_disconnected > 0 || status.links_up < status.links) {
    if (alarms.length > 0) return null;
    if (hasKnownOutage(network)) return "no VM affected";
    if (status.pairs_disconnected > 0) return `${counted(status.pairs_disconnected, "pair")} disconnected`;
    return `${counted(status.links - status.links_up, "link")} not up`;
  }
  if (conversion) return "converting";
  return status.hosts_programmed < status.hosts && "hosts pending";
}

export function hostState(host) {
  if (!host.status || isUntried(host.status)) return UNKNOWN;
  return stateOf(alarmsOf("host", host.name), withHarm(hostRemark(host), "host", host.name));
}

function hostRemark({ status, standing, offices }) {
  if (status.session !== "connected") return "not answering";
  if (standing === "disabled" && offices.length > 0) return "draining";
  if (standing !== "enabled") return term(standing);
  return status.target !== "reached" && "changes pending";
}

export function poolState(pool, hosts) {
  if (pool.xapi?.status && isUntried(pool.xapi.status)) return UNKNOWN;
  const members = hosts.filter((host) => host.name.startsWith(`${pool.name}/`));
  const alarms = [...alarmsOf("pool", pool.name), ...members.flatMap((host) => alarmsOf("host", host.name))];
  const state = (remark) => stateOf(alarms, withHarm(remark, "pool", pool.name));
  if (pool.xapi?.status && pool.xapi.status.session !== "connected") return state("XAPI not answering");
  if (members.length === 0) return state("no hosts");
  if (members.some((host) => !host.status || isUntried(host.status))) return UNKNOWN;
  const silent = members.filter((host) => host.status.session !== "connected").length;
  return state(silent > 0 && `${counted(silent, "host")} not answering`);
}

export function replicaState({ node, status, refused, hung_disk, is_drained }) {
  const alarms = alarmsOf("controller", node);
  if (!status) return stateOf(alarms, "not answering");
  if (refused) return stateOf(alarms, "refused");
  if (hung_disk) return stateOf(alarms, "disk hangs");
  if (is_drained) return stateOf(alarms, "drained");
  return stateOf(alarms, status.leader === null && status.role, status.role);
}

/** Among equal states, the item with the larger `harm` is first. */
function problemsFirst(items, state, harm = () => 0) {
  const ranked = items.map((item) => ({ item, rank: SEVERITIES.indexOf(state(item)[0]), harm: harm(item) }));
  ranked.sort((a, b) => a.rank - b.rank || b.harm - a.harm || compareNames(a.item.name, b.item.name));
  return ranked.map(({ item }) => item);
}

/** The interfaces of VMs, by the name of their network, host or pool. @param {(vm: object) => string} owner */
const vmsBy = (owner) => Map.groupBy(runningVms().toSorted(compareVms), owner);

/** @param {object[] | undefined} interfaces @param {boolean} isKnown whether no interface means no VM */
function vmCell(interfaces, isKnown = true) {
  if (interfaces) return h("div.wrapped", vmLinks(interfaces, FEW_VMS));
  return isKnown && readVms().data ? NONE : h("span.muted", "unknown");
}

export function networkTable(networks, query, limit = Infinity) {
  const vms = vmsBy((vm) => vm.network);
  const words = ({ name, description, vni, pools, gateway, firewall, subnet, interfaces = {} }) => [
    [subnet?.prefix, subnet?.domain, Object.keys(interfaces)],
    [name, description, vni, gateway && vlanName(gateway), firewall?.mode, vms.get(name)?.map(vmName)],
    Object.entries(pools).map(([pool, it]) => [pool, it.bridge]),
  ];
  const harmedVms = ({ name }) => suffered(harmsIn("network", name)).length;
  const found = networks.filter((it) => matches(query, words(it)));
  return table("networks", problemsFirst(found, networkState, harmedVms).slice(0, limit), {
    Network: (it) => [
      networkLink(it.name),
      it.is_encrypted && [" ", badge(["note", "encrypted"])],
      it.description && h("div.wrapped.muted", h("bdi", it.description)),
    ],
    State: (it) => badge(networkState(it)),
    VMs: (it) => vmCell(vms.get(it.name)),
    Gateway: gatewayCell,
    Firewall: firewallCell,
    Pools: (it) => listed(Object.keys(it.pools), poolLink, 3),
  });
}

/** A removed gateway counts until its host has closed it. */
function gatewayCell({ gateway, still_open }) {
  if (still_open) return badge(["critical", "still open"]);
  return gateway ? `${vlanName(gateway)} in ${gateway.pool}` : NONE;
}

/** @param {{ name: string, firewall?: { mode: keyof FIREWALL_STATES } }} network */
function firewallCell({ name, firewall }) {
  if (!firewall) return NONE;
  const [severity, title] = FIREWALL_STATES[firewall.mode];
  return h("a", { href: href("firewall", name), title }, badge([severity, firewall.mode]));
}

export function hostTable(hosts, query) {
  const addresses = (host) => Object.values(host.transports).map((it) => it.address);
  const found = hosts.filter((it) => matches(query, [it.name, it.ovsdb, addresses(it), it.xapi?.uuid]));
  const vms = vmsBy((vm) => vm.host);
  return table("hosts", problemsFirst(found, hostState), {
    Host: (it) => hostLink(it.name),
    State: (it) => badge(hostState(it)),
    VMs: (it) => vmCell(vms.get(it.name), it.status?.session === "connected"),
    Roles: (it) => h("div.wrapped", roles(it.offices, 1)),
    "Tunnels up": ({ status }) => status?.session === "connected" && `${status.tunnels_up} of ${status.tunnels}`,
    Addresses: (it) => listed(addresses(it), String, 3),
    "Open vSwitch": (it) => it.status?.ovs_version,
  });
}

/**
 * A line for each role of a host, with its first networks.
 * @param {{ rank: string, network: string, is_coming: boolean }[]} offices @param {number} limit
 */
export function roles(offices, limit) {
  const byRole = Map.groupBy(offices, (it) => `${it.is_coming ? "next " : ""}${term(it.rank)}`);
  return [...byRole].map(([role, all]) => h("div", `${role} in `, listed(all, (it) => networkLink(it.network), limit)));
}

export function poolTable({ pools, hosts }, query) {
  const state = (pool) => poolState(pool, hosts);
  const found = pools.filter((it) => matches(query, [it.name, it.xapi?.addresses, it.xapi?.uuid]));
  const vms = vmsBy((vm) => poolOf(vm.host));
  return table("pools", problemsFirst(found, state), {
    Pool: (it) => poolLink(it.name),
    State: (it) => badge(state(it)),
    Type: (it) => (it.xapi ? it.xapi.status?.version || "XAPI" : "static"),
    Hosts: (it) => it.hosts.length,
    VMs: (it) => vmCell(vms.get(it.name)),
    Networks: (it) => listed(it.networks, networkLink),
  });
}

function harmBadge(vm) {
  const harm = harmOf(vm);
  return harm && [" ", badge([harm.severity, harm.word])];
}

/**
 * The address in the subnet, and then the others that the guest tools report.
 * @param {{ address_in_use?: string, assigned_address?: string, addresses: string[] }} vm
 */
function addressesOf({ address_in_use: inUse, assigned_address: assigned, addresses }) {
  const own = inUse ?? assigned;
  const remark = inUse ? assigned && assigned !== inUse && ` (assigned: ${assigned})` : " (not seen)";
  return [own ? own + (remark || "") : [], addresses.filter((it) => it !== own)].flat();
}

export function vmTable(vms, query) {
  const found = vms.filter((it) =>
    matches(query, [it.name, it.vm, it.mac, addressesOf(it), it.network, it.host, it.port]),
  );
  const columns = {
    VM: (it) => [vmLink(it), harmBadge(it)],
    Network: (it) => (it.deleted_network ? `${it.deleted_network} (deleted)` : networkLink(it.network)),
    Host: (it) => [hostLink(it.host), it.last_seen && [" ", badge(["warning", ["last seen ", time(it.last_seen)]])]],
    MAC: (it) => it.mac,
    Addresses: (it) => listed(addressesOf(it), String, 3),
    Port: (it) => (it.is_waiting ? `${it.port} (waiting)` : it.port),
  };
  return table("VMs", harmedFirst(found.sort(compareVms)), columns, (it) => `${it.host} ${it.port}`);
}
