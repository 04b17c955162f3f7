// The view Overview: problems with their remedies, load, and the servers.
import { chart } from "./chart.js";
import { h, patch } from "./dom.js";
import { NONE, compact, counted, latency, sentence, size, whole } from "./format.js";
import { model } from "./model.js";
import {
  badge, card, command, meter, regionLinks, storeChip, storeState, table,
} from "./widgets.js";

/** @param {string} name @param {string} value @param {string} detail @param {string} tone */
function tile(name, value, detail, tone = "") {
  return h(`div.card.tile.${tone}`, { key: name },
    h("span.muted.small", {}, name), h("strong", {}, value), h("span.muted.small", {}, detail));
}

function healthTile() {
  const { problems, complete, error, version } = model.status;
  if (error || !complete || model.connection === "lost") {
    return tile("Health", "Unknown", "no current report");
  }
  if (!problems.length) return tile("Health", "Healthy", `cluster version ${version}`, "ok");
  const isCritical = problems.some((problem) => problem.critical);
  return tile("Health", isCritical ? "Degraded" : "Warning", counted(problems.length, "problem"),
    isCritical ? "bad" : "warn");
}

function tiles() {
  const { stores, members, regions, samples } = model;
  const healthy = (/** @type {{healthy: boolean}[]} */ servers) =>
    `${servers.filter((server) => server.healthy).length} of ${servers.length}`;
  const last = samples[samples.length - 1] || [0, 0, 0];
  const sum = (/** @type {"bytes" | "keys"} */ name) =>
    regions.reduce((total, region) => total + region[name], 0);
  return h("div.tiles", {},
    healthTile(),
    tile("Stores up", healthy(stores), `PD members: ${healthy(members)}`),
    tile("Regions", whole(regions.length), counted(model.scheduling.running.length, "operator")),
    tile("Data", size(sum("bytes")), `about ${counted(sum("keys"), "key")}`),
    tile("Requests/s", whole(last[1] + last[2]), `${compact(last[2])} of them writes`));
}

/** @param {import("./model.js").Problem} problem */
function problemItem({ text, critical, cause, remedy, link, regions, ...problem }) {
  return h("li.problem", { key: cause + problem.command.replace(/region show.*/, "") },
    badge(critical ? "bad" : "warn", critical ? "Critical" : "Warning"),
    h("div", {},
      h("h3", {}, sentence(text)),
      h("p", {}, h("span.muted", {}, "Cause: "), cause, h("span.muted", {}, " Remedy: "), remedy),
      h("div.row", {},
        command(problem.command),
        link && h("a.button", { href: link.href }, link.label),
        regions.length > 0 && h("span.small.muted", {}, "Open region ", regionLinks(regions)))));
}

function problemsCard() {
  const { problems, notes } = model.status;
  if (!problems.length && !notes.length) return null;
  const urgentFirst = [...problems].sort((a, b) => Number(b.critical) - Number(a.critical));
  return card(problems.length ? "Problems" : "Notes", null, h("ul.problems", {},
    urgentFirst.map(problemItem),
    notes.map((note) => h("li.problem", {}, badge("info", "Note"), h("p", {}, sentence(note))))));
}

/** @param {import("./model.js").Store} store */
function diskCell({ capacity_bytes: capacity, available_bytes: available }) {
  if (!capacity) return NONE;
  const share = 1 - available / capacity;
  return h("span.nowrap", {}, meter(share, share > 0.9 ? "bad" : share > 0.8 ? "warn" : ""),
    ` ${Math.round(100 * share)}%`, h("span.muted", {}, ` · ${size(available)} free`));
}

function storesCard() {
  const titles = ["Store", "State", ">Leaders", ">Replicas", ">Reads/s", ">Writes/s", ">p99",
    ">Data", "Disk", "Labels", "Release"];
  return card("Stores", null, table(titles, model.stores.map((store) => [
    store.id,
    h("a.nowrap", { href: `#/ring?store=${store.id}` }, storeChip(store.id), " ", store.address),
    storeState(store),
    whole(store.leaders),
    whole(store.peers),
    store.healthy ? whole(store.reads) : NONE,
    store.healthy ? whole(store.writes) : NONE,
    latency(store.p99_ms),
    size(store.used_bytes),
    diskCell(store),
    h("span.labels", {}, Object.entries(store.labels || {}).map(([name, value]) =>
      badge("", `${name}=${value}`))),
    store.release,
  ]), "No store has joined the cluster."));
}

function membersCard() {
  const rows = model.members.map((member) => /** @type {[string, ...any[]]} */ ([
    member.name,
    member.name,
    member.address,
    member.healthy ? badge("ok", "up") : badge("bad", "unreachable"),
    member.leader ? "leader" : "follower",
    member.release || NONE,
  ]));
  return card("Placement driver", model.members.length > 0 && `cluster ${model.status.cluster_id}`,
    table(["Member", "Address", "State", "Role", "Release"], rows, "Waiting for PD."));
}

/** @returns {import("./widgets.js").View} */
export function overviewView() {
  const root = h("div.stack");
  const throughput = chart("Throughput", [
    { name: "Reads", column: 1, style: "reads" },
    { name: "Writes", column: 2, style: "writes" },
  ], (rate) => `${compact(rate)}/s`, update);
  const latencies = chart("Latency at the stores", [
    { name: "Read p50", column: 3, style: "reads.thin" },
    { name: "p99", column: 4, style: "reads" },
    { name: "Write p50", column: 5, style: "writes.thin" },
    { name: "p99", column: 6, style: "writes" },
  ], latency, update);
  function update() {
    patch(root, h("h1.visually-hidden", {}, "Overview"), tiles(), problemsCard(),
      h("div.halves", {}, throughput(), latencies()), storesCard(), membersCard());
  }
  return { root, update };
}
