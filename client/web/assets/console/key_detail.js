// One key: its value, its TTL, and the replicas of its region.
import { ApiError, hasOnlyGrants, request } from "./api.js";
import { h } from "./dom.js";
import {
  NONE, bytesToNodes, duration, fromHex, hexDump, indentJson, size, toText, whole,
} from "./format.js";
import { dataUrl, openDeletion, openEditor, ttlLeft } from "./key_editor.js";
import { outageNote } from "./outage.js";
import { lagText, regionFollower, roleBadge } from "./region.js";
import {
  action, card, empty, errorText, errorWithRetry, facts, regionLink, storeChip, table,
} from "./widgets.js";

/** @typedef {import("./key_editor.js").Key} Key */
/** @typedef {import("./key_editor.js").Entry} Entry */

// More would make the page slow.
const MAX_SHOWN = 16384;
const MAX_EDITED = 1 << 20;
const RETRY_MS = 1000;

/**
 * Null: it does not exist.
 * @param {Key} key
 * @returns {Promise<Entry | null>}
 */
async function loadEntry(key) {
  try {
    const found = await request("GET", dataUrl(key, { format: "json" }));
    const value = fromHex(found.value_hex);
    return { value, etag: found.etag, ttl: found.ttl_seconds, loadedAt: Date.now() };
  } catch (error) {
    if (error instanceof ApiError && error.details.key_hex) return null;
    throw error;
  }
}

/** @param {Key} key @returns {Promise<number>} */
async function locate({ keyspace, transactional, hex }) {
  const query = new URLSearchParams(
    { key_hex: hex, transactional: String(transactional), ...(keyspace && { keyspace }) });
  return (await request("GET", `api/locate?${query}`)).region;
}

/**
 * The forms in which the value can be shown, the best first.
 * @param {Uint8Array} value
 */
function formsOf(value) {
  const text = toText(value);
  const json = text !== null && value.length <= MAX_EDITED ? indentJson(text) : null;
  const asText = (/** @type {Uint8Array} */ bytes) => bytesToNodes(bytes, MAX_SHOWN, "\n\t");
  /** @type {Map<string, Node[]>} */
  const forms = new Map();
  if (json && /^[[{]/.test(json)) forms.set("JSON", asText(new TextEncoder().encode(json)));
  const dump = [new Text(hexDump(value.subarray(0, MAX_SHOWN)))];
  if (text === null) forms.set("Hex", dump);
  return forms.set("Text", asText(value)).set("Hex", dump);
}

/** @param {Entry} entry */
function ttlText(entry) {
  if (!entry.ttl) return "none";
  return ttlLeft(entry) ? duration(1000 * ttlLeft(entry)) : "expired";
}

/** @param {ReturnType<typeof regionFollower>} follower */
function replicasCard({ id, detail }) {
  const rows = (detail ? detail.replicas : []).map((replica) => /** @type {[number, ...any[]]} */ ([
    replica.peer,
    storeChip(replica.store, replica.leader),
    roleBadge(replica),
    replica.raft ? whole(replica.raft.applied) : NONE,
    lagText(replica),
  ]));
  return card("Replicas", id > 0 && h("span", {}, "of region ", regionLink(id)),
    table(["Store", "Role", ">Applied index", ">Lag"], rows, "Waiting for the cluster."));
}

/** @param {Entry} entry @param {string} form @param {(form: string) => void} choose */
function valueTabs(entry, form, choose, forms = formsOf(entry.value)) {
  const shown = forms.has(form) ? form : [...forms.keys()][0];
  const tabs = ["Text", "JSON", "Hex"].map((name) => h("button.compact", {
    type: "button",
    disabled: !forms.has(name),
    "aria-pressed": String(name === shown),
    onclick: () => choose(name),
  }, name));
  const isCut = entry.value.length > MAX_SHOWN;
  return [
    h("div.row.tabs", {}, tabs, isCut && h("span.muted.small", {}, "Only the beginning is shown.")),
    h(`pre.value${shown === "Hex" ? ".dump" : ""}`, { tabindex: 0, "aria-label": "Value" },
      (forms.get(shown) || []).map((node) => node.cloneNode(true))),
  ];
}

/** @param {Key} key @param {Entry} entry @param {() => void} reload */
function entryActions(key, entry, reload) {
  const obstacle = entry.value.length > MAX_EDITED
    ? `The console edits values of up to ${size(MAX_EDITED)}.` : undefined;
  return [
    h("a", { href: dataUrl(key), download: "value" }, "Download"),
    h("button.compact", { type: "button", onclick: reload }, "Reload"),
    action("Edit…", "write", () => openEditor(key, entry, reload), { obstacle }),
    action("Delete…", "write", () => openDeletion(key, entry, reload)),
  ];
}

/** @param {() => void} update @param {() => void} onReload */
export function keyDetail(update, onReload) {
  /** @type {Key | null} */
  let key = null;
  /** @type {{entry?: Entry | null, forms?: Map<string, Node[]>, error?: string}} */
  let state = {};
  let form = "";
  let version = 0;
  let retry = 0;
  // A split or a merge may give the key to another region.
  const follower = regionFollower(() => {
    const now = follower.detail ? follower.detail.version || -1 : 0;
    if (key && version && now !== version) watchRegionOf(key);
    version = now;
    update();
  });

  /** @param {Key} wanted */
  async function watchRegionOf(wanted) {
    const id = await locate(wanted).catch(() => 0);
    if (wanted !== key) return;
    clearTimeout(retry);
    if (id) follower.watch(id);
    else retry = setTimeout(() => wanted === key && watchRegionOf(wanted), RETRY_MS);
  }

  /** @param {Key | null} wanted */
  async function show(wanted) {
    if (wanted !== key) {
      [key, state, version] = [wanted, {}, 0];
      follower.watch(0);
    }
    if (!wanted) return;
    if (!hasOnlyGrants()) watchRegionOf(wanted);
    const loaded = await loadEntry(wanted).then(
      (entry) => ({ entry, forms: entry ? formsOf(entry.value) : undefined }),
      (error) => ({ error: errorText(error) }));
    if (wanted === key) state = loaded;
    update();
  }

  function render() {
    const [shown, { entry, forms, error }] = [key, state];
    if (!shown) return card("Key", null, empty("Look up a key, or choose one from the list."));
    const reload = () => [show(key), onReload()];
    const choose = (/** @type {string} */ name) => [(form = name), update()];
    const name = h("p.key-name.mono", {}, bytesToNodes(fromHex(shown.hex), 4096));
    const create = action("Create…", "write", () => openEditor(shown, null, reload));
    return [outageNote(follower.id), entry
      ? card("Key", entryActions(shown, entry, reload), name, facts([
        ["Size", size(entry.value.length)],
        ["TTL", shown.transactional ? "none (transactional)" : ttlText(entry)],
        ["Region", follower.id ? regionLink(follower.id) : NONE],
      ]), valueTabs(entry, form, choose, forms))
      : card("Key", entry === null && create, name,
        error ? errorWithRetry(error, reload)
          : empty(entry === null ? "This key does not exist." : "Loading.")),
    !hasOnlyGrants() && replicasCard(follower)];
  }

  return { show, render };
}
