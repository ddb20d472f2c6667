// Declares, changes and removes an interface of a network. dialog.js describes the parts of a change.

import { networkPath, request } from "../api.js";
import { h } from "../dom.js";
import { note } from "../widgets.js";
import { field, input } from "./form.js";
import { NAME } from "./network-form.js";
import { readList } from "./subnet.js";

/** @typedef {{ mac?: string, address?: string, tags?: string[] }} Interface */

/** @param {Record<string, string>} params `entry` names the interface, unless it is new */
export async function setInterface({ network = "", entry = "" }) {
  const { interfaces, patch } = await declared(network);
  const before = Object.hasOwn(interfaces, entry) ? interfaces[entry] : {};
  const form = { name: entry, mac: before.mac, address: before.address, tags: before.tags?.join(", ") };
  const after = () => ({ mac: form.mac?.trim(), address: form.address?.trim(), tags: readList(form.tags ?? "") });
  return {
    title: entry ? `Edit interface ${entry}` : "Declare an interface",
    verb: "Apply",
    form: () => [
      h(
        "div.fields",
        !entry && field("Name", input(form, "name", NAME)),
        field("MAC address", input(form, "mac", { placeholder: "automatic" })),
        field("IP address", input(form, "address", { placeholder: "automatic" })),
        field("Tags", input(form, "tags", { placeholder: "none" })),
      ),
      note("The VM that runs with this MAC address gets the name, the tags and the IP address."),
    ],
    request: () => patch(form.name, { ...after(), address: after().address || null }),
    command: () => ["interface", "set", network, form.name, ...flags(before, after())],
    effect: "No VM is affected.",
  };
}

/** @param {Record<string, string>} params */
export async function removeInterface({ network = "", entry = "" }) {
  const { patch } = await declared(network);
  return {
    title: `Remove interface ${entry}`,
    verb: "Remove",
    request: () => patch(entry, null),
    command: () => ["interface", "remove", network, entry],
    effect: "No VM is affected.",
  };
}

/** The interfaces of a network, and a request that changes one unless the network has changed. */
async function declared(/** @type {string} */ network) {
  const path = networkPath(network);
  const { data, etag } = await request({ path: `${path}/config`, body: undefined });
  const [headers, query] = [{ "if-match": etag }, { wait: "verified" }];
  return {
    interfaces: /** @type {Record<string, Interface>} */ (data.interfaces ?? {}),
    patch: (/** @type {string} */ name, /** @type {object | null} */ change) => {
      return { method: "PATCH", path, query, headers, body: { interfaces: { [name]: change } } };
    },
  };
}

/** @param {Interface} before @param {Interface} after */
function flags(before, { mac, address, tags = [] }) {
  const tagFlags = tags.length > 0 ? tags.flatMap((tag) => ["--tag", tag]) : ["--no-tags"];
  return [
    ...(mac && mac !== before.mac ? ["--mac", mac] : []),
    ...((address || undefined) === before.address ? [] : address ? ["--address", address] : ["--no-address"]),
    ...(String(tags) === String(before.tags ?? []) ? [] : tagFlags),
  ];
}
