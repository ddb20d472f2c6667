// The fields of a network's subnet, and the flags that make the same change.

import { h } from "../dom.js";
import { note } from "../widgets.js";
import { editing, field } from "./form.js";

/**
 * @typedef {Partial<Record<"range" | "router" | "domain" | "boot_file" | "boot_server", string>>} Texts
 * @typedef {Partial<Record<"dns" | "unrouted" | "reserved", string[]>>} Lists
 * @typedef {Partial<Record<"pins" | "routes", Record<string, string>>>} Maps
 * @typedef {{ prefix: string } & Texts & Lists & Maps} Subnet
 * @typedef {{ subnet?: Subnet }} Config
 */

/** The label, the placeholder and the flag of each field. */
const TEXTS = /** @type {const} */ ({
  range: ["Range", "all, or FIRST-LAST", "range"],
  router: ["Router", "none", "router"],
  domain: ["Domain", "none", "domain"],
});
const LISTS = /** @type {const} */ ({
  dns: ["DNS servers", "none", "dns"],
  reserved: ["Reserved addresses", "none", "reserve"],
  unrouted: ["Without a default route", "vm:NAME, tag:TAG, ...", "unrouted"],
});
const MAPS = /** @type {const} */ ({
  routes: ["Routes", "PREFIX=ROUTER, ..."],
  pins: ["Pins", "vm:NAME=ADDRESS, ..."],
});

/** @type {<T extends object>(object: T) => [keyof T, T[keyof T]][]} */
const entries = (object) => /** @type {any} */ (Object.entries(object));

/** What the operator has typed into the fields. Their values would lose spaces and separators at the end. */
const typed = new WeakMap();
/** The subnet of a form whose prefix is empty for the moment. */
const setAside = new WeakMap();

/** @param {Config} config */
export function subnetFields(config) {
  const { subnet } = config;
  const oninput = editing((/** @type {HTMLInputElement} */ { value }) => {
    setAside.set(config, Object.assign(subnet ?? setAside.get(config) ?? {}, { prefix: value.trim() }));
    config.subnet = value.trim() ? setAside.get(config) : undefined;
  });
  const prefix = { name: "subnet", value: subnet?.prefix ?? "", placeholder: "none, or 192.168.7.0/24", oninput };
  return [
    h(
      "div.fields",
      field("Subnet (DHCP)", h("input", { ...prefix, autocomplete: "off" })),
      subnet && [
        entries(TEXTS).map(([name, it]) => control(subnet, name, it, subnet[name] ?? "", (it) => it || undefined)),
        entries(LISTS).map(([name, it]) => control(subnet, name, it, (subnet[name] ?? []).join(", "), readList)),
        entries(MAPS).map(([name, it]) => control(subnet, name, it, pairs(subnet[name]).join(", "), readMap)),
      ],
    ),
    subnet && note("Each VM gets an address and the MTU by DHCP. VMs that start need a leading controller for that."),
  ];
}

/** The flags that turn one subnet, or none, into another. @param {Subnet} [before] @param {Subnet} [after] */
export function subnetFlags(before, after) {
  if (!after) return before ? ["--no-subnet"] : [];
  /** @param {(subnet?: Subnet) => string[]} read @param {string} flag @param {string} removal */
  const setting = (read, flag, removal = `--no-${flag}`) => {
    if (String(read(before)) === String(read(after))) return [];
    return read(after).length > 0 ? read(after).flatMap((value) => [`--${flag}`, value]) : [removal];
  };
  const plain = entries({ ...TEXTS, ...LISTS });
  const removed = Object.keys(before?.pins ?? {}).filter((vm) => !Object.hasOwn(after.pins ?? {}, vm));
  return [
    ...(before?.prefix === after.prefix ? [] : ["--subnet", after.prefix]),
    ...plain.flatMap(([name, [, , flag]]) => setting((it) => [it?.[name] ?? []].flat(), flag)),
    ...setting((it) => pairs(it?.routes), "route", "--no-routes"),
    ...pairs(after.pins).flatMap((pin) => (pairs(before?.pins).includes(pin) ? [] : ["--pin", pin])),
    ...removed.flatMap((vm) => ["--no-pin", vm]),
  ];
}

/** @param {Record<string, string>} [map] */
export const pairs = (map) => Object.entries(map ?? {}).map(([key, address]) => `${key}=${address}`);

/** @param {string} text */
export const readList = (text) => text.split(",").flatMap((it) => it.trim() || []);

/** A name may contain spaces and `=`, and an address can't. So a space after an address separates, too. */
const readMap = (/** @type {string} */ text) =>
  Object.fromEntries(
    readList(text.replace(/(=\s*\d+(\.\d+){3})\s+(?=\S)/g, "$1,")).map(
      (it) => it.match(/^(.*?)\s*=\s*([^=]*)$/)?.slice(1) ?? [it, ""],
    ),
  );

/**
 * @param {Subnet} subnet @param {keyof Subnet} name @param {readonly string[]} words the label and the placeholder
 * @param {string} text @param {(text: string) => unknown} read
 */
function control(subnet, name, [label, placeholder], text, read) {
  const oninput = editing((/** @type {HTMLInputElement} */ { value }) => {
    typed.set(subnet, { ...typed.get(subnet), [name]: value });
    Object.assign(subnet, { [name]: read(value.trim()) });
  });
  const value = typed.get(subnet)?.[name] ?? text;
  return field(label, h("input", { name, value, placeholder, autocomplete: "off", oninput }));
}
