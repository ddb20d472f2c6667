// Changes a network's firewall. dialog.js describes the parts of a change.

import { networkPath, request } from "../api.js";
import { h } from "../dom.js";
import { note } from "../widgets.js";
import { choice, field, input } from "./form.js";
import { NAME } from "./network-form.js";
import { lines, pickMany, pickOne } from "./pickers.js";
import { selectorOffers } from "./selectors.js";

/**
 * @typedef {{ name: string, action: string, from: string, to: string, ports: string[] }} Rule
 * @typedef {Record<"groups" | "addresses", Record<string, string[]>>} Lists
 * @typedef {{ mode: string, default: string, fail: string, assigned_addresses?: boolean }} Settings
 * @typedef {Lists & Settings & { routers: string[], rules: Rule[] }} Policy
 * @typedef {{ title: string, verb?: string, form?: () => unknown, isFilledIn?: boolean }} Dialog
 * @typedef {Dialog & { patch: () => unknown, words: () => string[] }} Edit
 * @typedef {(policy: Policy, params: Record<string, string>) => Edit} Editor
 * @typedef {(form: { name: string, text: string }, network: string, isNew: boolean) => unknown} ListFields
 */

const NEW = { mode: "audit", default: "deny", fail: "closed", routers: [], groups: {}, addresses: {}, rules: [] };
const SELECTORS = "vm:NAME, tag:TAG, mac:ADDRESS";
const REQUIRED = { required: true };
/** Leaves room for a number in a name of 63 characters. */
const MAX_STEM = 58;

/** The changes by their names in the URL. Its `entry` names a rule, a group or a selector. */
export const firewallChanges = () =>
  Object.entries({
    firewall: change(settings),
    "firewall-delete": change(() => removal("the firewall with all its rules", null, ["delete"])),
    rule: change(rule),
    allow: change(allow),
    "rule-remove": change(({ rules }, { entry: name }) =>
      removal(`rule ${name}`, { rules: rules.filter((it) => it.name !== name) }, ["remove", name]),
    ),
    group: change(list("groups", "group", groupFields)),
    "group-remove": change((_, { entry: name }) =>
      removal(`group ${name}`, { groups: { [name]: null } }, ["group", name, "--remove"]),
    ),
    addresses: change(list("addresses", "addresses", addressFields)),
    "addresses-remove": change((_, { entry: vm }) =>
      removal(`the addresses of ${vm}`, { addresses: { [vm]: null } }, ["addresses", vm, "--remove"]),
    ),
  });

/** Sends an edit as a merge patch, on the condition that the network is unchanged. @param {Editor} editor */
function change(editor) {
  return async ({ network = "", entry = "", ...params }) => {
    const path = networkPath(network);
    const { data, etag } = await request({ path: `${path}/config`, body: undefined });
    const { patch, words, ...parts } = editor({ ...NEW, ...data.firewall }, { network, entry, ...params });
    const query = { wait: "verified" };
    return {
      verb: "Apply",
      ...parts,
      request: () => ({ method: "PATCH", path, query, headers: { "if-match": etag }, body: { firewall: patch() } }),
      command: () => ["firewall", words()[0], network, ...words().slice(1), "--wait", "verified"],
      effect: "No recorded connection is lost.",
    };
  };
}

/** @param {string} what @param {unknown} patch @param {string[]} words */
const removal = (what, patch, words) => ({
  title: `Remove ${what}`,
  verb: "Remove",
  patch: () => patch,
  words: () => words,
});

/** @param {string[]} values */
const options = (...values) => values.map((value) => [value, value]);

/** @type {Editor} */
function settings(policy, { network }) {
  const assigned = policy.assigned_addresses ? "on" : "off";
  const form = { ...policy, assigned, text: policy.routers.join("\n") };
  const routers = () => (form.text.trim() ? lines(form.text).flatMap((it) => ["--router", it]) : ["--no-routers"]);
  return {
    title: "Firewall settings",
    form: () => [
      h(
        "div.fields",
        field("Mode", choice(form, "mode", options("off", "audit", "enforce"), {})),
        field("Default", choice(form, "default", options("deny", "allow"), {})),
        field("Fail", choice(form, "fail", options("closed", "open"), {})),
        field("Hold VMs to their addresses in the subnet", choice(form, "assigned", options("off", "on"), {})),
      ),
      note("Until a restarted switch has its rules, “open” lets traffic pass, and “closed” cuts its VMs off."),
      h(
        "details",
        { open: policy.routers.length > 0 },
        h("summary", "Routers"),
        h(
          "div.stack",
          note("Routers may use any address, serve DHCP and advertise routes."),
          pickMany(`Selectors (${SELECTORS})`, form, selectorOffers(network), false),
        ),
      ),
    ],
    patch: () => ({
      mode: form.mode,
      default: form.default,
      fail: form.fail,
      routers: lines(form.text),
      ...(form.assigned !== assigned && { assigned_addresses: form.assigned === "on" }),
    }),
    words: () => [
      ...["set", "--mode", form.mode, "--default", form.default, "--fail", form.fail, ...routers()],
      ...(form.assigned === assigned ? [] : ["--assigned-addresses", form.assigned]),
    ],
  };
}

/** Adds a rule before `entry`, the one that refuses the connection. @type {Editor} */
function allow(policy, { network, entry, source = "", target = "", ports = "" }) {
  const name = ruleName([source, target, ports], policy.rules);
  const before = policy.rules.some((it) => it.name === entry) ? entry : "";
  const edit = rule(policy, { network }, { name, from: source, to: target, ports, before });
  return { ...edit, title: "Allow a connection", isFilledIn: Boolean(source && target && ports) };
}

/** A free name such as `web-db-tcp-22`. @param {string[]} parts @param {{ name: string }[]} rules */
function ruleName(parts, rules) {
  const words = parts.flatMap((part) => part.replace(/^(vm|mac|ip):/, "").match(/[A-Za-z0-9]+/g) ?? []);
  const stem = words.join("-").slice(0, MAX_STEM);
  let name = stem;
  for (let number = 2; rules.some((it) => it.name === name); number++) name = `${stem}-${number}`;
  return name;
}

/** @param {Policy} policy @param {Record<string, string>} params @param {object} [proposal] @returns {Edit} */
function rule({ rules, groups }, { network, entry }, proposal) {
  const old = rules.find((it) => it.name === entry);
  const empty = { name: "", action: "allow", from: "", to: "", before: "" };
  const form = { ...empty, ...old, ports: old?.ports.join(" ") ?? "", ...proposal };
  const others = rules.filter((it) => it !== old);
  const places = [["", old ? "unchanged" : "last"], ...others.map(({ name }) => [name, `before ${name}`])];
  const ports = () => form.ports.split(/[\s,]+/).filter(Boolean);
  const patch = () => {
    const { name, action, from, to, before } = form;
    const unmoved = old ? rules.indexOf(old) : rules.length;
    const at = before ? others.findIndex((it) => it.name === before) : unmoved;
    return { rules: [...others.slice(0, at), { name, action, from, to, ports: ports() }, ...others.slice(at)] };
  };
  const place = () => (form.before ? ["--before", form.before] : []);
  /** @param {string} label @param {string} name */
  const end = (label, name) => {
    const names = options(...new Set(["any", "outside", ...Object.keys(groups)]));
    return pickOne(label, form, name, [["Groups", names], ...selectorOffers(network)], "IP prefix or selector");
  };
  return {
    title: old ? `Edit rule ${entry}` : "Add a rule",
    form: () => [
      h(
        "div.fields",
        end("From", "from"),
        end("To", "to"),
        field("Ports", input(form, "ports", REQUIRED)),
        field("Action", choice(form, "action", options("allow", "deny"), {})),
        !old && field("Name", input(form, "name", NAME)),
        field("Position", choice(form, "before", places, {})),
      ),
      note(`Ports: any, icmp, tcp/22, udp/8000-8099. Selectors: ${SELECTORS}, ip:PREFIX, outside.`),
    ],
    patch,
    words: () => [form.action, form.name, "--from", form.from, "--to", form.to, ...ports(), ...place()],
  };
}

/** A MAC address has several spellings. @param {string} name */
const storedName = (name) => (name.startsWith("mac:") ? name.toLowerCase().replaceAll("-", ":") : name);

/** @type {ListFields} */
function groupFields(form, network, isNew) {
  return [
    isNew && field("Name", input(form, "name", NAME)),
    pickMany(`Selectors (${SELECTORS} or IP prefix)`, form, selectorOffers(network)),
  ];
}

/** @type {ListFields} */
function addressFields(form, network, isNew) {
  return [
    isNew && pickOne("VM", form, "name", selectorOffers(network), SELECTORS),
    pickMany("IP addresses or prefixes", form, []),
  ];
}

/** @param {keyof Lists} section @param {string} verb @param {ListFields} fields @returns {Editor} */
function list(section, verb, fields) {
  return (policy, { network, entry }) => {
    const form = { name: entry, text: policy[section][entry]?.join("\n") ?? "" };
    const patch = () => {
      if (!entry && Object.hasOwn(policy[section], storedName(form.name))) {
        throw new Error(`${form.name} is already among the ${section}. To change it, use its button Edit.`);
      }
      return { [section]: { [form.name]: lines(form.text) } };
    };
    return {
      title: entry ? `Edit ${verb}: ${entry}` : `Add ${verb}`,
      form: () => fields(form, network, !entry),
      patch,
      words: () => [verb, form.name, ...lines(form.text)],
    };
  };
}
