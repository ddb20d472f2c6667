// The fields of a network's subnet, and the flags that make the same change.

import { h } from "../dom.js";
import { note } from "../widgets.js";
import { editing, field, input } from "./form.js";

/**
 * @typedef {{ prefix: string, range?: string, router?: string, dns?: string[], pins?: Record<string, string> }} Subnet
 * @typedef {{ subnet?: Subnet, gateway?: object }} Config
 */

/** What the operator has typed into the lists. Their values would lose separators at the end. */
const typed = new WeakMap();

/** @param {Config} config */
export function subnetFields(config) {
  const { subnet } = config;
  // A gateway excludes a subnet. One that is set must stay visible, so that it can be removed.
  if (config.gateway && !subnet) return null;
  const oninput = editing((/** @type {HTMLInputElement} */ { value }) => {
    config.subnet = value ? Object.assign(config.subnet ?? {}, { prefix: value }) : undefined;
  });
  const prefix = { name: "subnet", value: subnet?.prefix ?? "", placeholder: "none, or 192.168.7.0/24", oninput };
  return [
    h(
      "div.fields",
      field("Subnet (DHCP)", h("input", { ...prefix, autocomplete: "off" })),
      subnet && [
        field("Range", input(subnet, "range", { placeholder: "all, or FIRST-LAST" })),
        field("Router", input(subnet, "router", { placeholder: "none" })),
        field("DNS servers", list(subnet, "dns", (subnet.dns ?? []).join(", "), "none", (items) => items)),
        field("Pins", list(subnet, "pins", pins(subnet).join(", "), "vm:NAME=ADDRESS, ...", readPins)),
      ],
    ),
    subnet && note("Each VM gets an address and the MTU by DHCP. VMs that start need a leading controller for that."),
  ];
}

/** The flags that turn one subnet, or none, into another. @param {Subnet} [before] @param {Subnet} [after] */
export function subnetFlags(before, after) {
  if (!after) return before ? ["--no-subnet"] : [];
  const setting = (/** @type {"range" | "router" | "dns"} */ name) => {
    const [old, now] = [before, after].map((it) => [it?.[name] ?? []].flat());
    if (String(old) === String(now)) return [];
    return now.length > 0 ? now.flatMap((value) => [`--${name}`, value]) : [`--no-${name}`];
  };
  const removed = Object.keys(before?.pins ?? {}).filter((vm) => !Object.hasOwn(after.pins ?? {}, vm));
  return [
    ...(before?.prefix === after.prefix ? [] : ["--subnet", after.prefix]),
    ...setting("range"),
    ...setting("router"),
    ...setting("dns"),
    ...pins(after).flatMap((pin) => (pins(before).includes(pin) ? [] : ["--pin", pin])),
    ...removed.flatMap((vm) => ["--no-pin", vm]),
  ];
}

/** @param {Subnet} [subnet] */
const pins = (subnet) => Object.entries(subnet?.pins ?? {}).map(([vm, address]) => `${vm}=${address}`);

/** A name may contain `=`, and an address can't. @param {string[]} items */
const readPins = (items) =>
  Object.fromEntries(items.map((it) => it.match(/^(.*?)\s*=\s*([^=]*)$/)?.slice(1) ?? [it, ""]));

/**
 * A control for values with commas between them.
 * @param {Subnet} subnet @param {"dns" | "pins"} name @param {string} text @param {string} placeholder
 * @param {(items: string[]) => unknown} read
 */
function list(subnet, name, text, placeholder, read) {
  const oninput = editing((/** @type {HTMLInputElement} */ { value }) => {
    typed.set(subnet, { ...typed.get(subnet), [name]: value });
    const items = value.split(",").map((it) => it.trim());
    Object.assign(subnet, { [name]: read(items.filter(Boolean)) });
  });
  return h("input", { name, value: typed.get(subnet)?.[name] ?? text, placeholder, autocomplete: "off", oninput });
}
