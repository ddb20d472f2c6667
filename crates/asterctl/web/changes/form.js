// Form controls. Each one edits a property of an object; an empty control makes it undefined.

import { h } from "../dom.js";
import { redraw } from "../store.js";
import { select } from "../widgets.js";

export const field = (label, control) => h("label.field", h("span", label), control);

/** An event handler that passes on the control, and then draws again. */
export const editing =
  (edit) =>
  ({ target }) => {
    edit(target);
    redraw();
  };

export function input(object, name, attributes) {
  const parse = attributes.type === "number" ? Number : String;
  const oninput = editing(({ value }) => (object[name] = value ? parse(value) : undefined));
  return h("input", { name, value: object[name] ?? "", autocomplete: "off", oninput, oninvalid: unfold, ...attributes });
}

/** A browser can't report an invalid control that is folded away. @param {{ target: Element }} event */
const unfold = ({ target }) => target.closest("details")?.setAttribute("open", "");

export function choice(object, name, options, attributes) {
  const onchange = editing(({ value }) => (object[name] = value || undefined));
  return select({ name, value: object[name] ?? "", onchange, ...attributes }, options);
}
