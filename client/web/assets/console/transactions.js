// The view Transactions: the locks of a keyspace, the transactions that hold them, and garbage
// collection.
import { h, options, patch, select } from "./dom.js";
import { NONE, clock, counted, duration, sentence, whole } from "./format.js";
import { model } from "./model.js";
import {
  badge, card, empty, errorNote, facts, field, linkTo, resource, storeChip, table,
} from "./widgets.js";

/**
 * @typedef {{start_ts: string, age_ms: number, locks: number, primary: string,
 *   expires_in_ms?: number}} Transaction
 * @typedef {{key: string, start_ts: string, age_ms: number, kind: string, primary: string}} Lock
 * @typedef {{keyspace: string, now_ms: number, locks: Lock[], transactions: Transaction[],
 *   failures: {from: string, to: string, error: string}[], cut_at?: string}} Survey
 * @typedef {{ts: string, age_ms: number}} Point
 * @typedef {Point & {id: string, caller: string, ttl_seconds?: number}} Barrier
 * @typedef {{automatic: boolean, has_txn_data: boolean, retention_ms: number,
 *   lag_ms: number, txn_safe_point: Point | null, gc_safe_point: Point | null,
 *   collected_point: Point | null, barriers: Barrier[], barrier_count: number,
 *   unresolved: string[], unresolved_count: number, yields: boolean,
 *   notes: {text: string, needs_attention: boolean}[],
 *   collecting: {store: number, regions: number}[]}} Gc
 */

const MAX_ROWS = 100;
const GC_INTERVAL_MS = 2000;
// Most transactions hold their locks for milliseconds.
const LONG_MS = 10000;

const key = (/** @type {string} */ text) => h("code.clip", { title: text }, text);
const timestamp = (/** @type {string} */ text) => h("code.nowrap", {}, text);
const ago = (/** @type {number} */ ms) => (ms < 1000 ? `${ms} ms` : duration(ms));

/** @param {number} shown @param {number} all @param {string} which */
const cutText = (shown, all, which) => all > shown && `the ${which} ${shown} of ${whole(all)}`;

/** @param {Transaction} transaction */
function stateOf({ age_ms: age, expires_in_ms: left }) {
  return h("span.labels", {}, age >= LONG_MS && badge("warn", "long"),
    left === undefined ? "unknown: its primary lock was not found"
      : left < 0 ? badge("bad", `expired ${ago(-left)} ago`)
        : `running; expires in ${ago(left)} unless it is renewed`);
}

/** @param {Survey} survey */
function gapsOf({ failures, cut_at: cutAt }) {
  return [
    failures.length > 0 && h("div.note.bad.gaps", { key: "failures" },
      h("strong", {},
        `Locks may be missing: ${counted(failures.length, "region")} did not answer.`),
      h("ul.ranges", {}, failures.map(({ from, to, error }) => h("li", {},
        `From ${from ? `"${from}"` : "the start"} up to ${to ? `"${to}"` : "the end"}: `,
        error)))),
    cutAt !== undefined && h("p.note.warn.gaps", { key: "cut" },
      `The lists are cut: keys from "${cutAt}" on were not read. `,
      h("code", {}, "flotilla lock list"), " takes a range and a limit."),
  ];
}

/** @param {Survey} survey */
function lockCards(survey) {
  const { locks, transactions, failures } = survey;
  const none = failures.length || survey.cut_at !== undefined
    ? "None in the regions that were read." : "None.";
  const hasExpired = transactions.some((one) => (one.expires_in_ms || 0) < 0);
  return [
    ...gapsOf(survey),
    card("Transactions with locks",
      cutText(MAX_ROWS, transactions.length, "oldest") || "the oldest first",
      table(["Start timestamp", ">Age", ">Locks", "Primary key", "State"],
        transactions.slice(0, MAX_ROWS).map((one) => [one.start_ts, timestamp(one.start_ts),
          ago(one.age_ms), whole(one.locks), key(one.primary), stateOf(one)]), none),
      hasExpired && h("p.small.muted.remark", {}, "Readers and the stores roll expired ",
        "transactions back. To do it now, use ", h("code", {}, "flotilla lock resolve"), ".")),
    card("Locks", cutText(MAX_ROWS, locks.length, "first") || counted(locks.length, "lock"),
      table(["Key", "Kind", "Transaction", ">Age", "Primary key"],
        locks.slice(0, MAX_ROWS).map((lock, i) => [i, key(lock.key), lock.kind,
          timestamp(lock.start_ts), ago(lock.age_ms), key(lock.primary)]), none)),
  ];
}

/** @param {Gc} gc */
function modeOf(gc) {
  if (!gc.automatic) return badge("warn", "automatic GC is off");
  if (gc.yields) return badge("warn", "driven by an application");
  return gc.has_txn_data ? badge("ok", "automatic") : badge("", "idle: no transactional data");
}

/** @param {Gc} gc */
function gcCards(gc) {
  const point = (/** @type {Point | null} */ one) =>
    (one ? [`${ago(one.age_ms)} ago `, h("code.muted", {}, one.ts)] : NONE);
  return [
    card("Garbage collection", modeOf(gc), h("div.stack", {},
      facts([
        ["Retention", duration(gc.retention_ms)],
        ["Lag beyond it", duration(gc.lag_ms)],
        ["Transaction safe point", point(gc.txn_safe_point)],
        ["GC safe point", point(gc.gc_safe_point)],
        ["Collected by all stores", point(gc.collected_point)],
      ]),
      gc.notes.map((note) =>
        h(note.needs_attention ? "p.note.warn" : "p.note", {}, `${sentence(note.text)}.`)),
      // Every round does this. One that takes too long has a warning among the notes.
      gc.unresolved_count > 0 && h("div.note", {},
        "The stores are resolving old locks", gc.unresolved.length > 0 ? ", for example in:" : ".",
        h("ul.ranges", {}, gc.unresolved.map((text) => h("li", {}, sentence(text))))),
      gc.collecting.length > 0 && h("p.row.small", {}, "Collecting:",
        gc.collecting.map(({ store, regions }) =>
          h("span", {}, storeChip(store), ` ${counted(regions, "region")} left`))))),
    card("GC barriers",
      cutText(gc.barriers.length, gc.barrier_count, "oldest") || "the oldest first",
      table(["Barrier", "Set by", "Timestamp", ">Age", ">Expires"], gc.barriers.map((one, i) => [i,
        h("code", {}, one.id), one.caller || NONE, timestamp(one.ts), ago(one.age_ms),
        one.ttl_seconds === undefined ? "never" : `in ${duration(1000 * one.ttl_seconds)}`,
      ]), "None.")),
  ];
}

/** @returns {import("./widgets.js").View} */
export function transactionsView() {
  const [locks, gc] = [resource(update), resource(update)];
  const [content, status] = [h("div.stack"), h("span.muted.small", { role: "status" })];
  const keyspace = select({ name: "keyspace" });
  keyspace.onchange = () => (location.hash = linkTo("transactions", { keyspace: keyspace.value }));
  const keyspaceField = field("Keyspace", keyspace);
  let linked = "";
  let isPlain = false;
  // Reading locks takes a request to every region, so the page does not poll them.
  const loadLocks = () => {
    const query = linked ? `?${new URLSearchParams({ keyspace: linked })}` : "";
    locks.load(isPlain ? "api/plain-locks" : `api/locks${query}`);
    update();
  };
  const loadGc = () => gc.isLoading || document.hidden || gc.load("api/gc");
  const timer = setInterval(loadGc, GC_INTERVAL_MS);

  function update() {
    const spaces = model.spaces.filter((space) => space.transactional);
    const names = new Set(["", linked, ...spaces.map((space) => space.keyspace)]);
    patch(keyspace, options([...names].map((name) => [name, name || "(default)"])));
    if (document.activeElement !== keyspace) keyspace.value = linked;
    keyspaceField.hidden = model.spaces.length > 0 && names.size === 1;
    const scope = locks.value && (isPlain ? "plain keys" : `keyspace ${locks.value.keyspace}`);
    patch(status, locks.isLoading ? "Reading the locks…" : locks.value &&
      `Locks${keyspaceField.hidden ? "" : ` of ${scope}`} ` +
      `as of ${clock(locks.value.now_ms)}`);
    patch(content, locks.error && errorNote(locks.error), locks.value && lockCards(locks.value),
      locks.value && !keyspaceField.hidden && h("p.small.muted.plain", { key: "plain" },
        "Plain keys, which TiDB and other clients of API V1 write, are in no keyspace. ",
        h("a", { href: linkTo("transactions", isPlain ? {} : { plain: "true" }) },
          isPlain ? "Show the default keyspace" : "Show their locks")),
      gc.value ? gcCards(gc.value)
        : card("Garbage collection", null, gc.error ? errorNote(gc.error) : empty("Loading.")));
  }

  /** @param {import("./widgets.js").Link} link */
  function navigate({ query }) {
    linked = query.get("keyspace") || "";
    isPlain = query.has("plain");
    Object.assign(locks, { value: null, error: "" });
    loadLocks();
    loadGc();
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Transactions"),
    h("div.card.row.fields", {}, keyspaceField,
      h("button", { type: "button", onclick: loadLocks }, "Read again"), status),
    content);
  return { root, update, navigate, leave: () => clearInterval(timer) };
}
