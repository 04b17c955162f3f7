// The view Backups: the last backup, the schedules, and how far feeds, logs and mirrors are behind.
import { h, patch } from "./dom.js";
import { NONE, duration } from "./format.js";
import { badge, card, command, empty, errorNote, facts, resource, table } from "./widgets.js";

/**
 * @typedef {{name: string, location: string, keyspace: string | null, every_ms: number,
 *   keep: number, due_ms: number, late: boolean, succeeded_ms: number | null,
 *   log_error: string | null,
 *   last_run: {member: string, error: string} | null}} Schedule
 * @typedef {{now_ms: number, schedules: Schedule[],
 *   last_backup: {id: string, location: string, age_ms: number, everything: boolean} | null,
 *   feeds: {name: string, lag_ms: number, expires_in_ms: number}[],
 *   mirrors: {source: string, copying: boolean, lag_ms: number, troubles: string[],
 *     left_out: string[]}[]}} Jobs
 */

const INTERVAL_MS = 2000;
// As the alert FlotillaFeedBehind.
const FAR_BEHIND_MS = 600000;

const code = (/** @type {string} */ text) => h("code.clip", { title: text }, text);
const lag = (/** @type {number} */ ms) =>
  (ms < FAR_BEHIND_MS ? duration(ms) : badge("warn", duration(ms)));

/** @param {Schedule} schedule */
function stateOf({ late, last_run: run, log_error: logError }) {
  if ((run && run.error) || logError) return badge("bad", "failed");
  if (late) return badge("warn", "late");
  return run ? badge("ok", "on time") : badge("", "first backup");
}

/** @param {Jobs} jobs */
function cardsOf({ now_ms: now, last_backup: last, schedules, feeds, mirrors }) {
  return [
    card("Last backup", null, last ? facts([
      ["Age", duration(last.age_ms)],
      ["Keys", last.everything ? "all" : "one keyspace, or the plain keys"],
      ["Location", h("code", {}, last.location)],
      ["Id", code(last.id)],
    ]) : h("div.stack", {}, h("p.note.warn", {}, "This cluster has no backup yet."),
      command("flotilla backup create s3://BUCKET/PREFIX"))),
    card("Schedules", null, h("div.stack", {},
      table(["Schedule", "State", "Location", "Keyspace", ">Every", ">Keeps", ">Last success",
        ">Next"],
        schedules.map((one) => [one.name, one.name, stateOf(one), code(one.location),
          one.keyspace === null ? "all" : one.keyspace || "(plain keys)", duration(one.every_ms),
          String(one.keep), one.succeeded_ms ? `${duration(now - one.succeeded_ms)} ago` : NONE,
          one.due_ms <= now ? "now" : `in ${duration(one.due_ms - now)}`]), "None."),
      schedules.map(({ name, last_run: run }) => run && run.error && h("p.note.bad", {},
        `Schedule ${name} has failed on PD member ${run.member}: ${run.error}`)),
      schedules.map(({ name, log_error: error }) => error && h("p.note.bad", {},
        `The log of schedule ${name} has failed: ${error}`)),
      !schedules.length && command("flotilla backup schedule set s3://BUCKET/PREFIX"))),
    card("Feeds, logs and mirrors", "they keep old versions until they have read them",
      table(["Feed", ">Behind", ">Expires unless read"], feeds.map((one) =>
        [one.name, code(one.name), lag(one.lag_ms), `in ${duration(one.expires_in_ms)}`]),
      "None.")),
    mirrors.length > 0 && card("Mirrors that write to this cluster",
      "their keys refuse other writers until they are promoted", h("div.stack", {},
        table(["Source", ">Behind"], mirrors.map((one) =>
          [one.source, code(one.source), one.copying ? "copying" : lag(one.lag_ms)])),
        mirrors.flatMap((one) => one.left_out)
          .map((text) => h("p.note", {}, `Not mirrored: ${text}`)),
        mirrors.flatMap((one) => one.troubles).map((text) => h("p.note.bad", {}, text)))),
  ];
}

/** @returns {import("./widgets.js").View} */
export function backupsView() {
  const jobs = resource(update);
  const content = h("div.stack");
  const load = () => jobs.isLoading || document.hidden || jobs.load("api/backups");
  const timer = setInterval(load, INTERVAL_MS);

  function update() {
    patch(content, jobs.value ? cardsOf(jobs.value)
      : card("Backups", null, jobs.error ? errorNote(jobs.error) : empty("Loading.")));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Backups"), content);
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
