// Changes a network's firewall. dialog.js describes the parts of a change.

import { networkPath, request } from "../api.js";
import { h } from "../dom.js";
import { note } from "../widgets.js";
import { choice, editing, field, input } from "./form.js";
import { NAME } from "./network-form.js";

/**
 * @typedef {{ name: string, action: string, from: string, to: string, ports: string[] }} Rule
 * @typedef {Record<"groups" | "addresses", Record<string, string[]>>} Lists
 * @typedef {Lists & { mode: string, default: string, fail: string, routers: string[], rules: Rule[] }} Policy
 * @typedef {{ title: string, verb?: string, form?: () => unknown, patch: () => unknown, words: () => string[] }} Edit
 * @typedef {(policy: Policy, entry: string) => Edit} Editor
 */

const NEW = { mode: "audit", default: "deny", fail: "open", routers: [], groups: {}, addresses: {}, rules: [] };
const SELECTORS = "vm:NAME, tag:TAG, mac:ADDRESS";
const REQUIRED = { required: true };

/** The changes by their names in the URL. Its `entry` names a rule, a group or a selector. */
export const firewallChanges = () =>
  Object.entries({
    firewall: change(settings),
    "firewall-delete": change(() => removal("the firewall with all its rules", null, ["delete"])),
    rule: change(rule),
    "rule-remove": change(({ rules }, name) =>
      removal(`rule ${name}`, { rules: rules.filter((it) => it.name !== name) }, ["remove", name]),
    ),
    group: change(list("groups", "group", "Name", `Selectors (${SELECTORS} or IP prefix)`)),
    "group-remove": change((_, name) =>
      removal(`group ${name}`, { groups: { [name]: null } }, ["group", name, "--remove"]),
    ),
    addresses: change(list("addresses", "addresses", `Selector (${SELECTORS})`, "IP addresses or prefixes")),
    "addresses-remove": change((_, vm) =>
      removal(`the addresses of ${vm}`, { addresses: { [vm]: null } }, ["addresses", vm, "--remove"]),
    ),
  });

/** Sends an edit as a merge patch, on the condition that the network is unchanged. @param {Editor} editor */
function change(editor) {
  return async ({ network = "", entry = "" }) => {
    const path = networkPath(network);
    const { data, etag } = await request({ path: `${path}/config`, body: undefined });
    const { patch, words, ...parts } = editor({ ...NEW, ...data.firewall }, entry);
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

/** @param {string} text */
const lines = (text) => text.split("\n").map((line) => line.trim()).filter(Boolean);

/** Names and tags may contain spaces and commas. @param {string} label @param {{ text: string }} form */
function linesField(label, form, required = true) {
  const oninput = editing((/** @type {HTMLTextAreaElement} */ { value }) => (form.text = value));
  return field(`${label}, one on each line`, h("textarea", { rows: 4, value: form.text, oninput, required }));
}

/** @type {Editor} */
function settings(policy) {
  const form = { ...policy, text: policy.routers.join("\n") };
  const routers = () => (form.text.trim() ? lines(form.text).flatMap((it) => ["--router", it]) : ["--no-routers"]);
  return {
    title: "Firewall settings",
    form: () => [
      h(
        "div.fields",
        field("Mode", choice(form, "mode", options("off", "audit", "enforce"), {})),
        field("Default", choice(form, "default", options("deny", "allow"), {})),
        field("Fail", choice(form, "fail", options("open", "closed"), {})),
      ),
      note("Until a restarted switch has its rules, “open” lets traffic pass, and “closed” cuts its VMs off."),
      linesField(`Routers (${SELECTORS})`, form, false),
      note("Routers may use any address, serve DHCP and advertise routes."),
    ],
    patch: () => ({ mode: form.mode, default: form.default, fail: form.fail, routers: lines(form.text) }),
    words: () => ["set", "--mode", form.mode, "--default", form.default, "--fail", form.fail, ...routers()],
  };
}

/** @type {Editor} */
function rule({ rules, groups }, entry) {
  const old = rules.find((it) => it.name === entry);
  const form = { name: "", action: "allow", from: "", to: "", ...old, ports: old?.ports.join(" ") ?? "", before: "" };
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
  return {
    title: old ? `Edit rule ${entry}` : "Add a rule",
    form: () => [
      h(
        "div.fields",
        !old && field("Name", input(form, "name", NAME)),
        field("Action", choice(form, "action", options("allow", "deny"), {})),
        field("Position", choice(form, "before", places, {})),
        field("From", input(form, "from", { ...REQUIRED, list: "ends" })),
        field("To", input(form, "to", { ...REQUIRED, list: "ends" })),
        field("Ports", input(form, "ports", REQUIRED)),
      ),
      h("datalist", { id: "ends" }, ["any", ...Object.keys(groups)].map((value) => h("option", { value }))),
      note(`From and To: any, a group, ${SELECTORS} or an IP prefix. Ports: any, icmp, tcp/22, udp/8000-8099.`),
    ],
    patch,
    words: () => [form.action, form.name, "--from", form.from, "--to", form.to, ...ports(), ...place()],
  };
}

/** A MAC address has several spellings. @param {string} name */
const storedName = (name) => (name.startsWith("mac:") ? name.toLowerCase().replaceAll("-", ":") : name);

/** @param {keyof Lists} section @param {string} verb @param {string} key @param {string} values @returns {Editor} */
function list(section, verb, key, values) {
  return (policy, entry) => {
    const form = { name: entry, text: policy[section][entry]?.join("\n") ?? "" };
    const patch = () => {
      if (!entry && Object.hasOwn(policy[section], storedName(form.name))) {
        throw new Error(`${form.name} is already among the ${section}. To change it, use its button Edit.`);
      }
      return { [section]: { [form.name]: lines(form.text) } };
    };
    return {
      title: entry ? `Edit ${verb}: ${entry}` : `Add ${verb}`,
      form: () => [!entry && field(key, input(form, "name", REQUIRED)), linesField(values, form)],
      patch,
      words: () => [verb, form.name, ...lines(form.text)],
    };
  };
}
