// Leads from an empty cluster to a network with VMs.

import { changeButton } from "./changes/dialog.js";
import { h } from "./dom.js";
import { href } from "./route.js";
import { card, prose } from "./widgets.js";

/** @typedef {{ name: string, xapi?: object }} Pool */

/** @param {Pool} pool */
export const addHostButton = ({ name, xapi }) =>
  !xapi && changeButton(`Add host to ${name}`, "add-host", { target: name });

/** @param {{ pools: Pool[], hosts: object[], networks: object[] }} status */
export function nextStep({ pools, hosts, networks }) {
  /** @type {(text: string, buttons: unknown) => unknown} */
  const step = (text, buttons) => card("Next step", h("p", text), h("div.actions", buttons));
  if (pools.length === 0) {
    return step("Add a pool: an XCP-ng pool, or a group of plain hosts.", changeButton("Add pool", "add-pool", {}));
  }
  if (hosts.length === 0) return step("Add hosts. An XCP-ng pool reports its own.", pools.map(addHostButton));
  if (networks.length > 0) return null;
  return step("Connect the hosts with a network.", changeButton("Create network", "create", {}));
}

/**
 * @param {{
 *   name: string, mtu: number, gateway?: object, subnet?: { prefix: string },
 *   pools: Record<string, { bridge?: string }>
 * }} network
 * @param {Pool[]} pools
 */
export function attachCard({ name, mtu, gateway, subnet, pools: attachments }, pools) {
  const members = pools.filter((it) => Object.hasOwn(attachments, it.name));
  const plain = members.find((it) => !it.xapi);
  const bridge = plain && attachments[plain.name].bridge;
  return card(
    "Attach a VM",
    members.some((it) => it.xapi) && h("p", `XCP-ng: in Xen Orchestra, give the VM an interface on network ${name}.`),
    bridge && [
      h("p", prose("Plain hosts: this attaches the device `PORT` of a VM with the address `MAC` on `HOST`.")),
      h("pre", `asterctl network show ${name} -o ovs-vsctl | ssh HOST PORT=tap0 VM=web MAC=52:54:00:00:00:01 sh`),
      h("p", prose(`For libvirt or Proxmox VE, run \`asterctl network show ${name} -o libvirt\` or \`-o proxmox\`.`)),
    ],
    gateway
      ? h("p", `The VMs need addresses of the gateway's VLAN, by its DHCP server or by hand, and an MTU of ${mtu}.`)
      : subnet
        ? h("p", `The VMs get an address in ${subnet.prefix} and the MTU ${mtu} by DHCP.`)
        : h("p", `Give the VMs addresses and an MTU of ${mtu}, or edit the network and add a subnet for DHCP.`),
    h("a", { href: href("trace") }, "Trace two VMs"),
  );
}
