// The view Usage: the size and the requests of each keyspace and user, beside the quotas.
import { hasOnlyGrants } from "./api.js";
import { h, patch } from "./dom.js";
import { NONE, compact, latency, size, whole } from "./format.js";
import { badge, card, command, empty, errorNote, meter, resource, table } from "./widgets.js";

/**
 * @typedef {{name: string, requests_per_second: number, errors_per_second: number,
 *   delayed_per_second: number, read_bytes_per_second: number, written_bytes_per_second: number,
 *   cpu_cores: number, p99_ms: number}} Rates
 * @typedef {Rates & {bytes: number, keys: number, users: Rates[],
 *   quota: {size_bytes: number | null, requests_per_second: number | null,
 *   audits_writes: boolean}}} Keyspace
 * @typedef {{keyspaces: Keyspace[], silent_stores: number[]}} Usage
 */

const INTERVAL_MS = 2000;
// As the alert FlotillaQuotaNearlySpent.
const NEARLY_FULL = 0.9;
const RATE_TITLES = [">Requests/s", ">Errors/s", ">Delayed/s", ">Read/s", ">Written/s", ">Cores",
  ">p99"];

/** @param {Rates} rates */
function rateCells(rates) {
  return [compact(rates.requests_per_second), compact(rates.errors_per_second),
    compact(rates.delayed_per_second), size(Math.round(rates.read_bytes_per_second)),
    size(Math.round(rates.written_bytes_per_second)), rates.cpu_cores.toFixed(2),
    rates.requests_per_second ? latency(rates.p99_ms) : NONE];
}

/** @param {Keyspace} keyspace */
function quotaOf({ bytes, quota }) {
  const share = quota.size_bytes ? bytes / quota.size_bytes : 0;
  const tone = share >= 1 ? "bad" : share >= NEARLY_FULL ? "warn" : "";
  return h("div.row", {},
    quota.size_bytes !== null && [meter(Math.min(1, share), tone), size(quota.size_bytes)],
    share >= 1 && badge("bad", "full"),
    quota.requests_per_second !== null && badge("", `${whole(quota.requests_per_second)}/s`),
    quota.audits_writes && badge("info", "audited"));
}

/** @param {Usage} usage */
function cardsOf({ keyspaces, silent_stores: silent }) {
  const users = keyspaces.flatMap((keyspace) =>
    keyspace.users.filter((user) => user.name).map((user) => ({ keyspace: keyspace.name, user })));
  return [
    silent.length > 0 && h("p.note.warn", {},
      `The figures lack the stores that have not reported lately: ${silent.join(", ")}.`),
    card("Keyspaces", "requests of the last ten seconds", h("div.stack", {},
      table(["Keyspace", ">Size", ">Keys", "Quota", ...RATE_TITLES], keyspaces.map((one) =>
        [one.name, one.name, size(one.bytes), whole(one.keys), quotaOf(one), ...rateCells(one)])),
      !hasOnlyGrants() && command("flotilla quota set KEYSPACE --size 50GiB --requests 20000/s"))),
    card("Users", null, table(["User", "Keyspace", ...RATE_TITLES],
      users.map(({ keyspace, user }) =>
        [`${keyspace}/${user.name}`, user.name, keyspace, ...rateCells(user)]),
      "No recent request came from a named user. Without TLS, callers have no names.")),
  ];
}

/** @returns {import("./widgets.js").View} */
export function usageView() {
  const usage = resource(update);
  const content = h("div.stack");
  const load = () => usage.isLoading || document.hidden || usage.load("api/usage");
  const timer = setInterval(load, INTERVAL_MS);

  function update() {
    patch(content, usage.value ? cardsOf(usage.value)
      : card("Usage", null, usage.error ? errorNote(usage.error) : empty("Loading.")));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Usage"), content);
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
