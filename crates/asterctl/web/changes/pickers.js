// Form fields that offer the known values, and still take any other as text.

import { h } from "../dom.js";
import { select } from "../widgets.js";
import { editing, field, input } from "./form.js";

/** @typedef {[heading: string, options: string[][]][]} Offers Each option is a value and its label. */

/** No offered value has a space at its start. */
const OTHER = " other";

/**
 * Picks one value. `form.typed` remembers the fields with a text, which must stay open whatever is typed.
 * @param {string} label @param {Record<string, any>} form @param {string} name @param {Offers} offers
 * @param {string} hint what else may be typed
 */
export function pickOne(label, form, name, offers, hint) {
  const value = form[name] ?? "";
  const isOffered = offers.some(([, options]) => options.some(([it]) => it === value));
  const isTyped = form.typed?.[name] || (value !== "" && !isOffered);
  /** @param {string} text @param {boolean} typed */
  const set = (text, typed) => Object.assign(form, { [name]: text, typed: { ...form.typed, [name]: typed } });
  const onchange = editing((/** @type {HTMLSelectElement} */ it) =>
    it.value === OTHER ? set("", true) : set(it.value, false),
  );
  const oninput = editing((/** @type {HTMLInputElement} */ it) => set(it.value, true));
  const options = [["", "Choose…"], ...offers, [OTHER, "Other…"]];
  const text = { required: true, placeholder: hint, "aria-label": `${label}: ${hint}`, oninput };
  return h(
    "div.field",
    field(label, select({ name, value: isTyped ? OTHER : value, required: true, onchange }, options)),
    isTyped && input(form, name, text),
  );
}

/** @param {string} text */
export const lines = (text) => text.split("\n").map((line) => line.trim()).filter(Boolean);

/**
 * Picks the lines of `form.text`. Names and tags may contain spaces and commas.
 * @param {string} label @param {{ text: string }} form @param {Offers} offers
 */
export function pickMany(label, form, offers, required = true) {
  const picked = new Set(lines(form.text));
  const checkbox = (/** @type {string[]} */ [value, text]) => {
    const onchange = editing(() => {
      if (!picked.delete(value)) picked.add(value);
      form.text = [...picked].map((line) => `${line}\n`).join("");
    });
    const box = h("input", { type: "checkbox", value, checked: picked.has(value), onchange });
    return h("label", { key: value }, box, " ", h("bdi", text));
  };
  const oninput = editing((/** @type {HTMLTextAreaElement} */ { value }) => (form.text = value));
  return [
    offers.map(([title, it]) => it.length > 0 && h("fieldset", h("legend", title), h("div.picks", it.map(checkbox)))),
    field(`${label}, one on each line`, h("textarea", { rows: 4, value: form.text, oninput, required })),
  ];
}
