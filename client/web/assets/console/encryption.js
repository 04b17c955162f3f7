// The view Encryption: the keys of each server, and the size of their files.
import { h, patch } from "./dom.js";
import { NONE, size } from "./format.js";
import {
  badge, card, command, empty, errorNote, noAnswerBadge, resource, table,
} from "./widgets.js";

/**
 * @typedef {{id: string, created_at_ms: number, bytes: number, is_current: boolean}} DataKey
 * @typedef {{name: string, address: string, error?: string, state?: string,
 *   master_key?: string | null, plain_bytes?: number | null, is_retiring?: boolean,
 *   data_keys?: DataKey[]}} Server
 * @typedef {[string, ...(string | HTMLElement)[]]} Row
 * @typedef {{servers: Server[], warnings: string[]}} Report
 */

const INTERVAL_MS = 2000;

/** @param {Server} server */
function stateOf({ error, state, is_retiring: isRetiring }) {
  if (error) return noAnswerBadge(error);
  const tone = state === "on" ? "ok" : state === "off" ? "" : "warn";
  return h("div.row", {}, badge(tone, state || ""), isRetiring && badge("info", "retiring"));
}

/**
 * @param {Server} server
 * @returns {Row}
 */
function serverRow(server) {
  const plain = server.plain_bytes;
  return [server.name, server.name, stateOf(server), server.master_key || NONE,
    typeof plain === "number" ? size(plain) : NONE];
}

/**
 * @param {Server} server
 * @returns {Row[]}
 */
function keyRows({ name, data_keys: keys }) {
  return [...keys || []].reverse().map((key) =>
    [`${name}/${key.id}`, name, h("div.row", {}, key.id, key.is_current && badge("ok", "current")),
      new Date(key.created_at_ms).toLocaleString(), size(key.bytes)]);
}

/** @param {Report} report */
function cardsOf({ servers, warnings }) {
  return [
    ...warnings.map((text) => h("p.note.warn", {}, text)),
    card("Servers", null,
      table(["Server", "State", "Master key", ">Not encrypted"], servers.map(serverRow))),
    card("Data keys", "sizes are up to a minute old", h("div.stack", {},
      table(["Server", "Data key", "Created", ">Size"], servers.flatMap(keyRows),
        "No server encrypts its disk. The option --encryption.key-file turns that on."),
      servers.some((server) => keyRows(server).length > 0) &&
        command("flotilla encryption retire"))),
  ];
}

/** @returns {import("./widgets.js").View} */
export function encryptionView() {
  const report = resource(update);
  const content = h("div.stack");
  const load = () => report.isLoading || document.hidden || report.load("api/encryption");
  const timer = setInterval(load, INTERVAL_MS);

  function update() {
    patch(content, report.value ? cardsOf(report.value)
      : card("Encryption", null, report.error ? errorNote(report.error) : empty("Loading.")));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Encryption"), content);
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
