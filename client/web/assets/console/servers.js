// The view Servers: CPU, memory and disk of each store and PD member, and the slowest requests.
import { h, patch } from "./dom.js";
import { NONE, clock, duration, latency, size } from "./format.js";
import {
  card, command, empty, errorNote, meter, noAnswerBadge, regionLink, resource, table,
} from "./widgets.js";

/**
 * @typedef {{ended_at_ms: number, seconds: number, text: string}} SlowRequest
 * @typedef {{uptime_ms: number, cpu_seconds: number, cores: number, resident_bytes: number,
 *   memory_limit_bytes: number, memory_budget_bytes: number, disk_bytes: number,
 *   disk_available_bytes: number, syncs: number, sync_seconds: number,
 *   slow_requests: SlowRequest[]}} Vitals
 * @typedef {{name: string, address: string, error?: string, vitals?: Vitals}} Server
 * @typedef {[string, ...import("./dom.js").Child[]]} Row
 */

const INTERVAL_MS = 2000;
const NEARLY_FULL = 0.9;
const SLOW_REQUESTS_SHOWN = 30;
const START = { uptime_ms: 0, cpu_seconds: 0, syncs: 0, sync_seconds: 0 };

/** @param {number} used @param {number} all @param {string} text */
function share(used, all, text) {
  const part = Math.min(1, used / Math.max(all, 1));
  return h("div.row", {}, meter(part, part >= NEARLY_FULL ? "warn" : ""), text);
}

/**
 * Without an earlier report of the same process, the rates are those since its start.
 * @param {Server} server
 * @param {Vitals} [earlier]
 * @returns {Row}
 */
function serverRow({ name, address, error, vitals: now }, earlier) {
  if (!now) return [name, name, address, noAnswerBadge(error), NONE, NONE, NONE, NONE];
  const before = earlier && earlier.uptime_ms < now.uptime_ms ? earlier : START;
  const cores = 1000 * (now.cpu_seconds - before.cpu_seconds) / (now.uptime_ms - before.uptime_ms);
  const syncs = now.syncs - before.syncs;
  const { resident_bytes: memory, memory_budget_bytes: budget, disk_bytes: disk } = now;
  const limit = budget || now.memory_limit_bytes;
  const used = disk - now.disk_available_bytes;
  return [name, name, address, duration(now.uptime_ms),
    share(cores, now.cores, `${cores.toFixed(2)} of ${now.cores}`),
    share(memory, limit, `${size(memory)} of ${size(limit)}${budget ? " budget" : ""}`),
    share(used, disk, `${size(used)} of ${size(disk)}`),
    syncs > 0 ? latency(1000 * (now.sync_seconds - before.sync_seconds) / syncs) : NONE];
}

/** @param {string} text */
export const withRegionLinks = (text) => text.split(/\b(region )(\d+)\b/)
  .map((part, i) => i % 3 === 2 ? regionLink(Number(part)) : part);

/**
 * @param {Server[]} servers
 * @returns {Row[]}
 */
function slowRows(servers) {
  return servers
    .flatMap(({ name, vitals }) =>
      (vitals ? vitals.slow_requests : []).map((one) => ({ name, one })))
    .sort((a, b) => b.one.seconds - a.one.seconds)
    .slice(0, SLOW_REQUESTS_SHOWN)
    .map(({ name, one }) => [`${name}/${one.seconds}`, latency(1000 * one.seconds),
      clock(one.ended_at_ms), name, h("span.wrap", {}, withRegionLinks(one.text))]);
}

/** @returns {import("./widgets.js").View} */
export function serversView() {
  /** @type {Server[]} */
  let servers = [];
  /** @type {Map<string, Vitals | undefined>} */
  let earlier = new Map();
  const report = resource(() => {
    earlier = new Map(servers.map(({ name, vitals }) => [name, vitals]));
    servers = report.value ? report.value.servers : [];
    update();
  });
  const content = h("div.stack");
  const load = () => report.isLoading || document.hidden || report.load("api/servers");
  const timer = setInterval(load, INTERVAL_MS);

  function update() {
    if (!report.value) {
      const note = report.error ? errorNote(report.error) : empty("Loading.");
      return patch(content, card("Servers", null, note));
    }
    const silent = servers.filter(({ vitals }) => !vitals).map(({ name }) => name).join(", ");
    patch(content,
      card("Servers", "rates of the last two seconds", h("div.stack", {},
        table(["Server", "Address", "Up", "Cores", "Memory used", "Disk used", ">Mean sync"],
          servers.map((server) => serverRow(server, earlier.get(server.name)))),
        h("p.muted.small", {}, "To collect logs, metrics and profiles of all servers in a file:"),
        command("flotilla debug bundle"))),
      card("Slowest requests", "of the last ten minutes", h("div.stack", {},
        silent && h("p.note.warn", {}, `This list lacks the requests of ${silent}.`),
        table([">Took", "Ended", "Server", "Request or its stages"], slowRows(servers),
          "No server reports a request of 10 ms or longer."))));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Servers"), content);
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
