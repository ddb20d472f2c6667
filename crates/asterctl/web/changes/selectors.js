// The selectors by which a firewall can name the VMs of its network.

import { readFirewall, readStatus, runningVms } from "../store.js";
import { compareNames, repeated, vmName } from "../text.js";

/**
 * @typedef {{ vm: string, mac: string, tags: string[], is_router?: boolean }} Member
 * @typedef {Member & { selector: string, label: string }} Selectable
 */

/** `vm:` takes no name with these characters, and never matches a name that looks like a UUID. */
const UNFIT_NAME = /^\s|\s$|\p{Cc}|^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/iu;

/** Until a firewall has recorded its VMs, the running ones. @param {string} network @returns {Member[]} */
function readMembers(network) {
  /** @type {{ name: string, firewall?: object }[]} */
  const networks = readStatus().data?.networks ?? [];
  const recorded = networks.some((it) => it.name === network && it.firewall) && readFirewall(network).data?.members;
  if (recorded?.length > 0) return recorded;
  /** @type {{ network: string, mac: string }[]} */
  const running = runningVms();
  return running.filter((it) => it.network === network && it.mac).map((it) => ({ ...it, vm: vmName(it), tags: [] }));
}

/** Each interface with a selector that matches no other. @param {string} network @returns {Selectable[]} */
export function selectableVms(network) {
  const members = [...readMembers(network)].sort((a, b) => compareNames(a.vm, b.vm));
  const ambiguous = repeated(members.map((it) => it.vm));
  return members.map((it) =>
    ambiguous.has(it.vm) || UNFIT_NAME.test(it.vm)
      ? { ...it, selector: `mac:${it.mac}`, label: `${it.vm} (${it.mac})` }
      : { ...it, selector: `vm:${it.vm}`, label: it.vm },
  );
}

/** @param {string} network @returns {import("./pickers.js").Offers} */
export function selectorOffers(network) {
  const vms = selectableVms(network);
  const tags = [...new Set(vms.flatMap((it) => it.tags))].sort(compareNames);
  return [
    ["VMs", vms.map((it) => [it.selector, it.label])],
    ["Tags", tags.map((tag) => [`tag:${tag}`, tag])],
  ];
}
