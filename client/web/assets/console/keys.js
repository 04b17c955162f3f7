// The view Keys: looks up a key, and lists the keys that begin with it.
import { request } from "./api.js";
import { h, input, options, patch, select } from "./dom.js";
import { bytesToNodes, counted, fromHex, toBytes, toHex } from "./format.js";
import { keyDetail } from "./key_detail.js";
import { dataUrl } from "./key_editor.js";
import { model } from "./model.js";
import { card, empty, errorNote, errorText, errorWithRetry, field, linkTo } from "./widgets.js";

/** @typedef {import("./key_editor.js").Key} Key */

const PAGE_KEYS = 100;

/**
 * The keys with a prefix, a page at a time.
 * @param {() => void} update
 */
function keyList(update) {
  /** @type {Key | null} */
  let prefix = null;
  /** Of the pages up to the one that is shown. */
  let cursors = [""];
  /** @type {{keys?: string[], next?: string, error?: string}} */
  let page = {};
  let latest = 0;

  async function load() {
    if (!prefix) return;
    const serial = ++latest;
    const cursor = cursors[cursors.length - 1];
    const range = prefix.hex && { prefix: prefix.hex };
    const scan = { ...range, limit: String(PAGE_KEYS), keys_only: "true" };
    const url = dataUrl({ ...prefix, hex: "" }, cursor ? { ...scan, cursor } : scan);
    const loaded = await request("GET", url).then(({ items, cursor: next }) =>
      ({ keys: items.map((/** @type {{key_hex: string}} */ item) => item.key_hex), next }),
    (error) => ({ error: errorText(error) }));
    if (serial === latest) page = loaded;
    update();
  }

  /** @param {Key | null} wanted Null: none. */
  function show(wanted, error = "") {
    [prefix, cursors, page] = [wanted, [""], { error }];
    latest += 1;
    load();
  }

  /** @param {string} selected @param {(hex: string) => string} hrefOf */
  function render(selected, hrefOf) {
    const { keys, next, error } = page;
    const turn = (/** @type {string} */ label, /** @type {string[] | false} */ to) => {
      const onclick = () => to && [(cursors = to), (page.next = ""), load()];
      return h("button.compact", { type: "button", "aria-disabled": String(!to), onclick }, label);
    };
    const pager = (next || cursors.length > 1) && [
      turn("Previous", cursors.length > 1 && cursors.slice(0, -1)),
      turn("Next", !!next && [...cursors, next])];
    const items = (keys || []).map((hex) => h("li", { key: hex },
      h("a.mono", { href: hrefOf(hex), "aria-current": hex === selected && "true" },
        bytesToNodes(fromHex(hex), 200))));
    return card("Keys with this prefix", pager || (keys && counted(keys.length, "key")),
      // Without a prefix, the input was invalid.
      error ? (prefix ? errorWithRetry(error, load) : errorNote(error))
        : items.length ? h("ul.keys", { key: cursors.length }, items)
          : empty(keys ? "No key has this prefix." : "Loading."));
  }

  return { show, load, render };
}

function searchForm() {
  const keyspace = select({ name: "keyspace" });
  const kind = select({ name: "kind" }, [["", "Raw"], ["txn", "Transactional"]]);
  const text = input({ name: "key", class: "mono", placeholder: "empty: all keys" });
  const isHex = input({ type: "checkbox", name: "hex" });
  const keyspaceField = field("Keyspace", keyspace);
  const root = h("form.card.row.fields", { role: "search" }, keyspaceField, field("Kind", kind),
    h("label.field.grow", {}, h("span", {}, "Key or prefix"), text),
    h("label.check", {}, isHex, "Hex"), h("button.primary", {}, "Look up"));
  let linked = "";
  function update() {
    const names = new Set(["", linked, ...model.spaces.map((space) => space.keyspace)]);
    patch(keyspace, options([...names].map((name) => [name, name || "(default)"])));
    keyspaceField.hidden = model.spaces.length > 0 && names.size === 1;
  }
  return {
    root,
    update,
    values: () =>
      ({ keyspace: keyspace.value, kind: kind.value, q: text.value, hex: isHex.checked && "1" }),
    /** @param {URLSearchParams} query */
    fill(query) {
      linked = query.get("keyspace") || "";
      update();
      keyspace.value = linked;
      kind.value = query.get("kind") === "txn" ? "txn" : "";
      text.value = query.get("q") || "";
      isHex.checked = query.has("hex");
    },
  };
}

/** @returns {import("./widgets.js").View} */
export function keysView() {
  const form = searchForm();
  const list = keyList(update);
  const detail = keyDetail(update, list.load);
  const left = h("div.stack");
  const right = h("div.stack");
  /** @type {URLSearchParams | null} The link without the selected key. */
  let search = null;
  let selected = "";

  /** @param {URLSearchParams} query */
  function navigate(query, always = false) {
    const chosen = query.get("key");
    query.delete("key");
    const isNew = always || !search || String(search) !== String(query);
    search = query;
    if (isNew) form.fill(query);
    const transactional = query.get("kind") === "txn";
    const space = { keyspace: query.get("keyspace") || "", transactional };
    try {
      const hex = toHex(toBytes(query.get("q") || "", query.has("hex")));
      selected = chosen ? toHex(fromHex(chosen)) : hex;
      if (isNew) list.show({ ...space, hex });
    } catch (error) {
      selected = "";
      list.show(null, errorText(error));
    }
    detail.show(selected ? { ...space, hex: selected } : null);
    if (chosen && !isNew) right.scrollIntoView({ block: "nearest" });
  }

  function update() {
    form.update();
    const values = Object.fromEntries(search || []);
    patch(left, list.render(selected, (key) => linkTo("keys", { ...values, key })));
    patch(right, detail.render());
  }

  form.root.onsubmit = (event) => {
    event.preventDefault();
    const link = linkTo("keys", form.values());
    if (link !== location.hash) history.pushState(null, "", link);
    navigate(new URLSearchParams(link.split("?")[1]), true);
    update();
  };
  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Keys"), form.root,
    h("div.split.keys-split", {}, left, right));
  return { root, update, navigate: ({ query }) => navigate(query), leave: () => detail.show(null) };
}
