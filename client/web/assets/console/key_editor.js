// The dialogs that write and delete a key. Both are conditional: they never overwrite a value that
// the page has not shown.
import { ApiError, request } from "./api.js";
import { h, input } from "./dom.js";
import { bytesToNodes, fromHex, toBytes, toHex, toText } from "./format.js";
import { field, openDialog, toast } from "./widgets.js";

/**
 * @typedef {{keyspace: string, transactional: boolean, hex: string}} Key
 * @typedef {{value: Uint8Array, etag: string, ttl?: number, loadedAt: number}} Entry
 */

/**
 * Of the data API.
 * @param {Key} key
 * @param {Record<string, string>} parameters
 */
export function dataUrl({ keyspace, transactional, hex }, parameters = {}) {
  const query = new URLSearchParams({ hex: "true", ...(keyspace && { keyspace }), ...parameters });
  return `${transactional ? "txn" : "raw"}${hex && "/"}${hex}?${query}`;
}

/**
 * Seconds; 0: it has no TTL, or has expired.
 * @param {Entry} entry
 */
export function ttlLeft({ ttl, loadedAt }) {
  return ttl ? Math.max(0, ttl - Math.floor((Date.now() - loadedAt) / 1000)) : 0;
}

/**
 * Null if a text field would change or hide a part of it: it turns \r\n into \n.
 * @param {Uint8Array} bytes
 */
function editableText(bytes) {
  const text = toText(bytes);
  return text === null || /[^\P{C}\n\t]/u.test(text) ? null : text;
}

/** @param {Key} key */
function keyLine({ keyspace, transactional, hex }) {
  return h("p", {}, `${transactional ? "Transactional" : "Raw"} key `,
    h("code", {}, bytesToNodes(fromHex(hex), 200)),
    ` in ${keyspace ? `the keyspace ${keyspace}` : "the default keyspace"}`);
}

/**
 * Empty: none. If-Match does not notice that a key was renewed with the same value.
 * @param {Key} key
 */
async function currentTtl(key) {
  try {
    return String((await request("GET", dataUrl(key, { format: "json" }))).ttl_seconds || "");
  } catch (error) {
    // The key is gone, and the conditional write reports that.
    if (error instanceof ApiError && error.details.key_hex) return "";
    throw error;
  }
}

/**
 * @param {string} method
 * @param {string} url
 * @param {Entry | null} entry What the key must hold.
 * @param {Uint8Array | undefined} value
 * @param {() => void} reload
 */
async function write(method, url, entry, value, reload) {
  try {
    await request(method, url, value,
      entry ? { "If-Match": `"${entry.etag}"` } : { "If-None-Match": "*" });
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 412) throw error;
    throw new Error("Another client has changed the key since it was loaded, so nothing was " +
      "written. Copy what you typed, and close this dialog to see the current value.");
  } finally {
    reload();
  }
}

/** @param {Key} key @param {Entry | null} entry Null: creates it. @param {() => void} reload */
export function openEditor(key, entry, reload) {
  const bytes = entry ? entry.value : new Uint8Array();
  const text = editableText(bytes);
  const value = /** @type {HTMLTextAreaElement} */ (
    h("textarea.mono", { name: "value", rows: 10, spellcheck: "false" }));
  value.value = text === null ? toHex(bytes) : text;
  const isHex = input({ type: "checkbox", name: "hex", checked: text === null });
  isHex.onchange = () => {
    try {
      const typed = toBytes(value.value, !isHex.checked);
      const converted = isHex.checked ? toHex(typed) : editableText(typed);
      if (converted === null) throw new Error("These bytes can be edited only as hex.");
      value.value = converted;
    } catch (error) {
      isHex.checked = !isHex.checked;
      isHex.setCustomValidity(/** @type {Error} */ (error).message);
      isHex.reportValidity();
      setTimeout(() => isHex.setCustomValidity(""), 2000);
    }
  };
  const ttl = input({ name: "ttl", placeholder: "none" });
  if (entry && entry.ttl) ttl.value = String(Math.max(1, ttlLeft(entry)));
  const shownTtl = ttl.value;
  openDialog(entry ? "Edit the value" : "Create the key", [
    keyLine(key),
    field("Value", value),
    h("div.row.fields", {}, !key.transactional && field("TTL: seconds, or such as 10m or 7d", ttl),
      h("label.check", {}, isHex, "Hex")),
  ], "Save", async () => {
    const keepsTtl = entry && !key.transactional && ttl.value === shownTtl;
    const wanted = keepsTtl ? await currentTtl(key) : ttl.value.trim();
    const url = dataUrl(key, wanted ? { ttl: wanted } : {});
    await write("PUT", url, entry, toBytes(value.value, isHex.checked), reload);
    toast("Saved.");
  });
}

/** @param {Key} key @param {Entry} entry @param {() => void} reload */
export function openDeletion(key, entry, reload) {
  openDialog("Delete the key", [keyLine(key), h("p", {}, "This cannot be undone.")], "Delete",
    async () => {
      await write("DELETE", dataUrl(key), entry, undefined, reload);
      toast("Deleted.");
    });
}
