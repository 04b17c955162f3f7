// The view Overview: problems with their remedies, load, and the servers.
import { loadCharts } from "./chart.js";
import { h, patch } from "./dom.js";
import { NONE, compact, counted, sentence, size, whole } from "./format.js";
import { model, unavailable } from "./model.js";
import { outageCard } from "./outage.js";
import { loadNote, storesCard } from "./store.js";
import { badge, card, problemItem, table } from "./widgets.js";

/** @param {string} name @param {string} value @param {string} detail @param {string} tone */
function tile(name, value, detail, tone = "") {
  return h(`div.card.tile.${tone}`, { key: name },
    h("span.muted.small", {}, name), h("strong", {}, value), h("span.muted.small", {}, detail));
}

function healthTile() {
  const { problems, complete, error, version } = model.status;
  if (unavailable.size && model.connection === "live") {
    return tile("Health", "Unavailable", `${counted(unavailable.size, "region")} out of service`,
      "bad");
  }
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
  const { totals } = model.status;
  const last = samples[samples.length - 1] || [0, 0, 0];
  const errors = (last[7] || 0) + (last[8] || 0);
  const errorShare = errors && errors / (errors + last[1] + last[2]);
  const sum = (/** @type {"bytes" | "keys"} */ name) =>
    totals?.[name] ?? regions.reduce((total, region) => total + region[name], 0);
  return h("div.tiles", {},
    healthTile(),
    tile("Stores up", `${stores.filter((store) => !store.down).length} of ${stores.length}`,
      `PD members: ${members.filter((member) => member.healthy).length} of ${members.length}`),
    tile("Regions", whole(totals?.regions ?? regions.length),
      counted(model.scheduling.running.length, "operator")),
    tile("Data", size(sum("bytes")), `about ${counted(sum("keys"), "record")}`),
    tile("Successes/s", whole(last[1] + last[2]), `${compact(last[2])} of them writes`),
    tile("Errors/s", compact(errors), `${compact(100 * errorShare)}% of the requests`,
      errorShare >= 0.5 ? "bad" : errorShare >= 0.05 ? "warn" : ""));
}

function problemsCard() {
  const { problems, notes } = model.status;
  if (!problems.length && !notes.length) return null;
  const urgentFirst = [...problems].sort((a, b) =>
    Number(b.unavailable) - Number(a.unavailable) || Number(b.critical) - Number(a.critical));
  return card(problems.length ? "Problems" : "Notes", null, h("ul.problems", {},
    urgentFirst.map(problemItem),
    notes.map((note) => h("li.problem", {}, badge("info", "Note"), h("p", {}, sentence(note))))));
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
  const charts = loadCharts(update);
  function update() {
    patch(root, h("h1.visually-hidden", {}, "Overview"), tiles(), outageCard(), problemsCard(),
      loadNote(model.stores), charts(model.samples), storesCard(), membersCard());
  }
  return { root, update };
}
