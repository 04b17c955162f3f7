// Builds and updates the DOM. Strings only ever become text nodes or attribute values, and
// characters that are invisible or reorder text are shown as escapes.

/** @typedef {Node | string | number | null | undefined | false} Leaf */
/** @typedef {Leaf | Leaf[] | (Leaf | Leaf[])[]} Child */
/** @typedef {Record<string, any>} Attributes */

const INVISIBLE = /([\p{Cc}\p{Cf}\p{Zl}\p{Zp}])/u;
const SVG_TAGS = new Set(["svg", "path", "line"]);
const HANDLERS = ["onclick", "onpointermove", "onpointerleave", "onkeydown", "onblur"];

/** @param {string} character */
function escapeOf(character) {
  const code = character.codePointAt(0) || 0;
  const named = "\n\r\t".indexOf(character);
  if (named >= 0) return "\\" + "nrt"[named];
  const hex = code.toString(16).padStart(2, "0");
  return code < 0x80 ? `\\x${hex}` : `\\u{${hex}}`;
}

/**
 * For attributes and canvases.
 * @param {string} text
 */
export function visible(text) {
  return text.split(INVISIBLE).map((part, i) => (i % 2 ? escapeOf(part) : part)).join("");
}

/**
 * @param {string} text
 * @param {string} kept Characters that stay as they are.
 * @returns {Node[]}
 */
export function textNodes(text, kept = "") {
  const nodes = [];
  let run = "";
  for (const [i, part] of text.split(INVISIBLE).entries()) {
    if (i % 2 === 0 || kept.includes(part)) {
      run += part;
    } else {
      nodes.push(new Text(run), h("span.escape", {}, escapeOf(part)));
      run = "";
    }
  }
  return [...nodes, new Text(run)];
}

/** @param {Child[]} children @returns {Node[]} */
function toNodes(children) {
  return children.flat(2).flatMap((child) => {
    if (child instanceof Node) return [child];
    return child || child === 0 ? textNodes(String(child)) : [];
  });
}

/**
 * An element such as h("a.chip", {href}, "text"). `key` identifies it for patch(), `style` is an
 * object, and attributes that are false or undefined are left out.
 * @param {string} selector
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = /** @type {HTMLElement} */ (SVG_TAGS.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag));
  if (classes.length) element.setAttribute("class", classes.join(" ").trim());
  for (const [name, value] of Object.entries(attributes)) {
    if (value === false || value === undefined) continue;
    if (name.startsWith("on")) Object.assign(element, { [name]: value });
    else if (name === "style") Object.assign(element.style, value);
    else if (name === "key") element.dataset.key = value;
    else if (name === "value") element.setAttribute(name, value);
    else element.setAttribute(name, value === true ? "" : visible(String(value)));
  }
  for (const node of toNodes(children)) element.append(node);
  return element;
}

/** @param {Attributes} attributes */
export function input(attributes) {
  const defaults = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  return /** @type {HTMLInputElement} */ (h("input", { ...defaults, ...attributes }));
}

/** @param {[string | number, string][]} choices Values and their labels. */
export function options(choices) {
  return choices.map(([value, label]) => h("option", { value, key: value }, label));
}

/** @param {Attributes} attributes @param {[string | number, string][]} choices */
export function select(attributes, choices = []) {
  return /** @type {HTMLSelectElement} */ (h("select", attributes, options(choices)));
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {Node} node */
function identityOf(node) {
  return node.nodeName + (node instanceof HTMLElement ? node.dataset.key || "" : "");
}

/** @param {HTMLElement} old @param {HTMLElement} wanted */
function patchElement(old, wanted) {
  for (const name of old.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (old.getAttribute(name) === value) continue;
    // The content security policy forbids the attribute, not the property.
    if (name === "style") old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  for (const name of HANDLERS) Reflect.set(old, name, Reflect.get(wanted, name));
  patch(old, [...wanted.childNodes]);
}

/**
 * Makes the children of `parent` look like `children`. Nodes are reused, by key or else in order,
 * so that focus, selections and scroll positions survive an update.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function patch(parent, ...children) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of [...parent.childNodes].reverse()) {
    const alike = unused.get(identityOf(node));
    if (alike) alike.push(node);
    else unused.set(identityOf(node), [node]);
  }
  const nodes = toNodes(children).map((wanted) => {
    const old = (unused.get(identityOf(wanted)) || []).pop();
    if (!old) return wanted;
    if (old instanceof Element) {
      patchElement(/** @type {HTMLElement} */ (old), /** @type {HTMLElement} */ (wanted));
    } else if (old.nodeValue !== wanted.nodeValue) {
      old.nodeValue = wanted.nodeValue;
    }
    return old;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  // Moving a node takes the focus from it, so the others are moved around the one that has it.
  /** @type {Node | null} */
  let next = null;
  for (const node of nodes.reverse()) {
    const isPlaced = node.parentNode === parent && node.nextSibling === next;
    if (!isPlaced && !node.contains(document.activeElement)) parent.insertBefore(node, next);
    next = node;
  }
}
