// The view SQL: statements on a database, and map/reduce queries over keys.
import { ApiError, hasOnlyGrants, request } from "./api.js";
import { h, input, options, patch, select } from "./dom.js";
import { counted, latency, size } from "./format.js";
import { model } from "./model.js";
import { errorAt, parseExactly, resultCard } from "./sql_result.js";
import { card, empty, errorNote, errorText, field, linkTo } from "./widgets.js";

/**
 * @typedef {import("./dom.js").Child} Child
 * @typedef {(url: string, body: object) => Promise<any>} Post
 */

const TABLES = "SELECT name, type FROM sqlite_schema WHERE type IN ('table', 'view') " +
  "AND name NOT GLOB 'sqlite_*' ORDER BY 1 LIMIT 500";
const COLUMNS = "SELECT group_concat(trim(name || ' ' || type), ', ') FROM pragma_table_info(?)";
// The members of POST /query, with their labels and examples.
const PARTS = [
  ["prefix", "Key prefix", "order/"],
  ["where", "Where", "value->>'total' > 100"],
  ["select", "Select", "key, value"],
  ["group_by", "Group by", "value->>'country'"],
  ["sum", "Sum", "value->>'total'"],
  ["avg", "Average", ""],
  ["min", "Minimum", ""],
  ["max", "Maximum", ""],
  ["count_distinct", "Count distinct", ""],
  ["having", "Having", "count > 1"],
  ["order_by", "Order by", "count DESC"],
];
const KV_COLUMNS = "key TEXT, value TEXT, size INTEGER, ttl INTEGER";

/** @param {string} name */
const editor = (name, rows = 3, placeholder = "") => /** @type {HTMLTextAreaElement} */ (
  h("textarea.code", { name, rows, placeholder, spellcheck: "false", autocapitalize: "off" }));

// The controls outlive the view, so that what was typed is still there after a look at another one.
const statement = editor("sql", 7, "SELECT * FROM notes LIMIT 100");
const count = input({ name: "count", type: "checkbox" });
const transactional = input({ name: "transactional", type: "checkbox" });
const limit = input({ name: "limit", type: "number", min: 0, value: 100 });
const map = editor("map", 3, "SELECT count(*) AS n FROM kv");
const reduce = editor("reduce", 3, "SELECT sum(n) FROM mapped");
const parts = PARTS.map(([name, , placeholder]) => input({ name, placeholder, class: "code" }));

/** @param {Post} post @param {URLSearchParams} place @returns {Promise<Child>} */
async function runStatement(post, place) {
  const text = statement.value;
  if (!text.trim()) return errorNote("Type a statement first.");
  const response = await post(`db/request?blob_array&timings&${place}`, [text]);
  if (response.error) return errorNote(response.error);
  const failure = response.results.find((/** @type {any} */ one) => one.error);
  if (failure) {
    const { offset } = failure.error_v2;
    return offset === undefined
      ? errorNote(failure.error) : errorAt(failure.error, statement, text, offset);
  }
  const [{ columns = [], values = [], rows_affected: changed = 0 }] = response.results;
  const time = latency(1000 * response.time);
  const summary = columns.length ? time : `Done in ${time}: ${counted(changed, "row")} changed.`;
  return resultCard({ columns, rows: values, summary });
}

/** @param {Post} post @param {{mode: string, keyspace: string}} link @returns {Promise<Child>} */
async function runQuery(post, { mode, keyspace }) {
  const isByHand = mode === "map";
  const controls = isByHand ? [parts[0], map, reduce] : parts;
  const texts = Object.fromEntries(
    controls.filter(({ value }) => value).map(({ name, value }) => [name, value]));
  if (isByHand && !map.value.trim()) return errorNote("Type a map statement first.");
  const most = isByHand || !limit.value ? undefined : Number(limit.value);
  const body = {
    ...texts, transactional: transactional.checked, count: count.checked && !isByHand, limit: most,
  };
  try {
    const response = await post(`query?${new URLSearchParams(keyspace ? { keyspace } : {})}`, body);
    const { columns, rows, keys, bytes, not_json: other } = response;
    const leftOut = other &&
      `Left out because they are not JSON: ${counted(other.count, "value")}, ` +
      `such as that of the key ${other.key === undefined ? `x'${other.key_hex}'` : other.key}`;
    const cut = rows.length === most ? "The limit was reached. " : "";
    return resultCard({
      columns,
      rows,
      summary: `${cut}Read ${counted(keys, "key")}, ${size(bytes)}.`,
      warning: leftOut,
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const { message, details } = error;
    const control = controls.find(({ name }) => name === details.member);
    if (!control) throw error;
    return errorAt(message, control, texts[control.name] || "", Number(details.offset || 0));
  }
}

/** @param {URLSearchParams} place */
async function loadSchema(place) {
  const ask = async (/** @type {unknown[]} */ statements) => {
    const { error, results } = await request("POST", `db/query?${place}`, statements);
    if (error) throw new Error(error);
    return results;
  };
  /** @type {{values?: string[][], error?: string}[]} */
  const [{ values: tables = [], error }] = await ask([TABLES]);
  if (error) throw new Error(error);
  if (!tables.length) return empty("There are no tables yet.");
  // One statement for each, because a view whose table is gone has an error instead of columns.
  const columns = await ask(tables.map(([name]) => [COLUMNS, name]));
  return h("ul.schema", {}, tables.map(([name, type], i) => {
    const onclick = () => addStatement(`SELECT * FROM "${name.replace(/"/g, '""')}" LIMIT 100`);
    return h("li", { key: name },
      h("button.compact", { type: "button", title: "Write a SELECT for it", onclick }, name),
      type === "view" && h("span.muted.small", {}, " view"),
      h("p.small.muted", {}, columns[i].error || columns[i].values[0][0]));
  }));
}

/** @param {string} mode @returns {Child[]} */
function controlsOf(mode) {
  const check = (/** @type {HTMLElement} */ box, /** @type {string} */ label) =>
    h("label.check", {}, box, label);
  const fields = parts.map((part, i) => field(PARTS[i][1], part));
  const kind = check(transactional, "Transactional keys");
  if (mode === "database") return [field("Statements", statement)];
  if (mode === "map") {
    return [h("div.parts", {}, fields[0], kind), field("Map", map), field("Reduce", reduce)];
  }
  return [h("div.parts", {}, fields, field("Limit", limit), check(count, "Count"), kind)];
}

/** The choice of the kind, the keyspace and the database, which the link holds. */
function chooser() {
  const link = { mode: "database", keyspace: "", db: "" };
  const mode = select({ name: "mode" },
    [["database", "SQL on a database"], ["keys", "Query over keys"], ["map", "Map and reduce"]]);
  const [keyspace, database] = [select({ name: "keyspace" }), select({ name: "db" })];
  const [keyspaceField, databaseField] = [field("Keyspace", keyspace), field("Database", database)];
  const go = (/** @type {object} */ to) => (location.hash = linkTo("sql", { ...link, ...to }));
  mode.onchange = () => go({ mode: mode.value });
  keyspace.onchange = () => go({ keyspace: keyspace.value, db: "" });
  database.onchange = () => go({ db: database.value });
  /** @param {HTMLSelectElement} control @param {string} chosen @param {string[]} names */
  const offer = (control, chosen, names) => {
    const all = [...new Set(["", chosen, ...names])];
    patch(control, options(all.map((name) => [name, name || "(default)"])));
    if (document.activeElement !== control) control.value = chosen;
  };
  return {
    link,
    root: h("div.row.fields", {}, field("Kind", mode), keyspaceField, databaseField),
    place: () => new URLSearchParams(
      Object.entries(link).filter(([name, value]) => name !== "mode" && value)),
    /** @param {URLSearchParams} query */
    read(query) {
      // A select drops a value that it does not have.
      mode.value = query.get("mode") || "";
      link.mode = mode.value = mode.value || "database";
      link.keyspace = query.get("keyspace") || "";
      link.db = query.get("db") || "";
    },
    /** @param {string[]} databases */
    update(databases) {
      offer(keyspace, link.keyspace, model.spaces.map((space) => space.keyspace));
      offer(database, link.db, databases);
      keyspaceField.hidden = model.spaces.length > 0 && keyspace.length === 1;
      databaseField.hidden = link.mode !== "database";
    },
  };
}

/**
 * A user of single databases may not list them, and an attempt would be in the audit log.
 * @param {URLSearchParams} place
 * @returns {Promise<string[]>}
 */
async function listDatabases(place) {
  if (hasOnlyGrants()) {
    /** @type {import("./users.js").Users} */
    const { holders } = await request("GET", "api/users");
    const grants = holders.flatMap((holder) => holder.grants).filter((grant) =>
      !grant.prefix_hex && (!place.has("keyspace") || grant.keyspace === place.get("keyspace")));
    if (grants.every((grant) => grant.database)) return grants.map((grant) => grant.database);
  }
  return (await request("GET", `api/databases?${place}`)).databases;
}

/** @param {string} text */
function addStatement(text) {
  statement.value += (statement.value.trim() ? ";\n" : "") + text;
  statement.focus();
}

/** @returns {import("./widgets.js").View} */
export function sqlView() {
  const choice = chooser();
  const { link, place } = choice;
  const [controls, schema, outcome] = [h("div.stack"), h("div"), h("div")];
  /** @type {AbortController | null} */
  let running = null;
  /** @type {string[]} */
  let databases = [];
  let loads = 0;
  const cancel = () => running && (running.abort(), (running = null));
  const stop = h("button", { type: "button", onclick: cancel }, "Stop");
  const update = () => {
    choice.update(databases);
    stop.hidden = !running;
  };

  async function showSchema() {
    const own = ++loads;
    const [names, content] = link.mode !== "database"
      ? [[], [h("strong", {}, "kv"), h("p.small.muted", {}, KV_COLUMNS)]]
      : await Promise.all([
        listDatabases(place()).catch(() => []),
        loadSchema(place()).catch((error) => errorNote(errorText(error)))]);
    if (own !== loads) return;
    databases = names;
    patch(schema, content);
    update();
  }

  /** @param {Event} event */
  async function run(event) {
    event.preventDefault();
    if (running) return;
    const abort = (running = new AbortController());
    /** @type {Post} */
    const post = (url, body) => request("POST", url, body, {}, { abort, parse: parseExactly });
    const isSql = link.mode === "database";
    const stopped = `Stopped.${isSql ? " A statement that writes may still take effect." : ""}`;
    update();
    patch(outcome, h("p.muted", { role: "status" }, "Running…"));
    const result = isSql ? runStatement(post, place()) : runQuery(post, link);
    const shown = await result.catch((error) => errorNote(running ? errorText(error) : stopped));
    running = null;
    patch(outcome, shown);
    update();
    showSchema();
  }

  /** @param {import("./widgets.js").Link} wanted */
  function navigate({ query }) {
    cancel();
    choice.read(query);
    // patch() would give the old controls the attributes of the new ones.
    controls.replaceChildren();
    patch(controls, ...controlsOf(link.mode));
    patch(outcome);
    showSchema();
  }

  const onkeydown = (/** @type {KeyboardEvent} */ event) =>
    (event.key === "Enter" && (event.ctrlKey || event.metaKey) ? run(event) : null);
  const form = h("form.card.stack", { onsubmit: run, onkeydown }, choice.root, controls,
    h("div.row", {}, h("button.primary", { title: "Ctrl+Enter" }, "Run"), stop));
  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "SQL"),
    h("div.split", {}, form, card("Schema", null, schema)), outcome);
  return { root, update, navigate, leave: cancel };
}
