// Describes elements as values, and updates the document in place, so that focus, selection and scroll
// positions survive each refresh. Strings always become text nodes: nothing is parsed as HTML.

const SVG = "http://www.w3.org/2000/svg";
/** Set as properties, since their attributes hold only the initial state. */
const PROPERTIES = /^(on|value$|checked$)/;
const descriptions = new WeakMap();

/**
 * Describes an element: `h("a.button", { href }, "Edit")`. Attributes are optional, and `key` identifies an
 * element among its siblings. Children may be nested arrays; null and false are left out.
 */
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split(".");
  const { key, ...attributes } = rest[0]?.constructor === Object ? rest.shift() : {};
  attributes.class = [classes, attributes.class].flat().filter(Boolean).join(" ") || null;
  return new Description(tag, key, attributes, rest);
}

class Description {
  constructor(tag, key, attributes, children) {
    Object.assign(this, { tag, key, attributes, children });
  }
}

/** Makes the children of `parent` match these descriptions. */
export function render(parent, children) {
  const wanted = new Map();
  collect(children, "", wanted);
  const existing = new Map();
  for (const node of [...parent.childNodes]) {
    const id = descriptions.get(node)?.id;
    if (wanted.has(id)) existing.set(id, node);
    else node.remove();
  }
  let next = parent.firstChild;
  for (const [id, child] of wanted) {
    const node = existing.get(id) ?? create(parent, child);
    update(node, child);
    descriptions.set(node, { id, attributes: child.attributes });
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/** Identifies each child by key or position. Omitted children keep their position. */
function collect(children, prefix, wanted) {
  children.forEach((child, index) => {
    if (Array.isArray(child)) collect(child, `${prefix}${index}.`, wanted);
    else if (!isOmitted(child)) wanted.set(`${prefix}${child.key ?? index} ${child.tag}`, child);
  });
}

const isOmitted = (value) => value === null || value === undefined || value === false;

function create(parent, child) {
  if (!(child instanceof Description)) return document.createTextNode("");
  return document.createElementNS(child.tag === "svg" ? SVG : parent.namespaceURI, child.tag);
}

function update(node, child) {
  if (!(child instanceof Description)) {
    if (node.data !== String(child)) node.data = child;
    return;
  }
  // A select needs its options before its value.
  render(node, child.children);
  const before = descriptions.get(node)?.attributes ?? {};
  for (const name of Object.keys({ ...before, ...child.attributes })) {
    const value = child.attributes[name];
    if (value === before[name]) continue;
    if (PROPERTIES.test(name)) node[name] = value;
    else if (isOmitted(value)) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? "" : value);
  }
}
