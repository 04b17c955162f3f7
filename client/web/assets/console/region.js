// The view Region: the Raft state of each replica, their messages, and the region's operators.
import { follow } from "./api.js";
import { regionActions } from "./changes.js";
import { h, input, patch } from "./dom.js";
import { NONE, compact, counted, sentence, size, whole } from "./format.js";
import { findStore, model, placeText, spaceName, unavailable } from "./model.js";
import { outageNote } from "./outage.js";
import { regionList } from "./region_list.js";
import { operatorTable } from "./scheduling.js";
import { badge, card, empty, facts, field, storeChip, table } from "./widgets.js";

/**
 * @typedef {{role: string, term: number, vote: number, hibernated: boolean, truncated: number,
 *   applied: number, commit: number, last: number, proposals: number, reads: number}} Raft
 * @typedef {{peer: number, store: number, role: string, leader: boolean, down: boolean,
 *   pending: boolean, lag?: number, progress?: string, inflight?: number, error?: string,
 *   raft?: Raft, messages?: Record<string, {total: number, rate?: number}>}} Replica
 * @typedef {import("./model.js").Place} Place
 * @typedef {{missing: boolean, now_ms: number, start?: Place, end?: Place, conf_ver: number,
 *   version: number, replicas: Replica[], operators: import("./model.js").Operator[]}} Detail
 */

/**
 * Follows the Raft state of one region at a time.
 * @param {() => void} onChange
 */
export function regionFollower(onChange) {
  let stop = () => {};
  const follower = {
    id: 0,
    detail: /** @type {Detail | null} */ (null),
    /** @param {number} id 0: none. */
    watch(id) {
      if (id === follower.id) return;
      stop();
      Object.assign(follower, { id, detail: null });
      stop = !id ? () => {} : follow(`api/regions/${id}/events`, (detail) => {
        // If no replica reports that it leads, the server names the last leader that PD knew.
        for (const replica of detail.replicas) {
          if (replica.raft ? replica.raft.role !== "leader" : unavailable.has(id)) {
            replica.leader = false;
          }
        }
        follower.detail = detail;
        onChange();
      });
    },
  };
  return follower;
}

/** @param {Replica} replica */
export function roleBadge({ raft, leader, role, error, store }) {
  const found = findStore(store);
  if (error && found && !found.healthy) return badge("bad", "unreachable");
  if (role !== "voter") return badge("warn", role);
  const name = raft ? raft.role : leader ? "leader" : "follower";
  return badge(name === "leader" ? "info" : name === "follower" ? "" : "warn", name);
}

/**
 * How far the leader's log is ahead.
 * @param {Replica} replica
 */
export function lagText({ lag, leader, pending }) {
  if (lag === undefined) return leader ? NONE : pending ? "catching up" : "unknown";
  return `${whole(lag)} ${lag === 1 ? "entry" : "entries"}`;
}

/**
 * The end of the log, on a scale that all replicas share.
 * @param {Raft} raft
 * @param {Raft[]} all
 */
function logBar(raft, all) {
  const end = Math.max(1, ...all.map((other) => other.last));
  const behind = end - Math.min(...all.map((other) => other.applied));
  const span = Math.min(end, Math.max(20, 2 * behind));
  const part = (/** @type {string} */ kind, /** @type {number} */ index) =>
    h(`span.${kind}`, { style: { width: `${100 * (1 - (end - index) / span)}%` } });
  return h("div", { "aria-hidden": "true" },
    h("div.log", {},
      part("appended", raft.last), part("committed", raft.commit), part("applied", raft.applied)),
    h("div.log-scale.small.muted", {},
      h("span", {}, `index ${whole(end - span)}`), h("span", {}, whole(end))));
}

/** @param {Replica} replica @param {Replica[]} replicas */
function replicaCard(replica, replicas) {
  const { raft, store, peer } = replica;
  const head = h("div.card-head", {},
    h("h2.row", {}, storeChip(store, replica.leader), `Store ${store}`,
      h("span.muted.small", {}, `peer ${peer}`)),
    roleBadge(replica));
  const progress = replica.progress ? `${replica.progress}, ${replica.inflight} in flight` : NONE;
  if (!raft) {
    return h("section.card.replica", { key: peer }, head,
      empty(`${sentence(replica.error || "waiting for the store")}.`),
      facts([["Lag", lagText(replica)], ["Replication", progress]]));
  }
  const elected = replicas.find((other) => other.peer === raft.vote);
  const mark = (/** @type {string} */ kind, /** @type {number} */ index) =>
    [h(`span.swatch.${kind}`), whole(index)];
  return h("section.card.replica", { key: peer }, head,
    logBar(raft, replicas.flatMap((other) => other.raft || [])),
    facts([
      ["Applied", mark("applied", raft.applied)],
      ["Committed", mark("committed", raft.commit)],
      ["Last index", mark("appended", raft.last)],
      ["Term", raft.term],
      ["Voted for", elected ? `store ${elected.store}` : raft.vote ? `peer ${raft.vote}` : NONE],
      ["Truncated at", whole(raft.truncated)],
      ["Heartbeats", raft.hibernated ? "between stores" : "within the region"],
      replica.leader ? ["Proposals", `${raft.proposals} pending`] : ["Lag", lagText(replica)],
      replica.leader ? ["Reads", `${raft.reads} pending`] : ["Replication", progress],
    ]));
}

/** @param {Replica[]} replicas */
function messagesCard(replicas) {
  const types = [...new Set(replicas.flatMap(({ messages }) => Object.keys(messages || {})))];
  /** @param {Replica} replica @param {string} type */
  const cell = ({ messages }, type) => {
    const sent = messages && messages[type];
    if (!sent) return NONE;
    return [h(sent.rate ? "strong" : "span", {},
      sent.rate === undefined ? NONE : `${compact(sent.rate)}/s`),
    h("span.muted.total", {}, whole(sent.total))];
  };
  const total = (/** @type {string} */ type) => replicas.reduce((sum, { messages }) =>
    sum + (messages && messages[type] ? messages[type].total : 0), 0);
  // By magnitude only, so that rows with similar counts do not keep changing places.
  const rank = (/** @type {string} */ type) => String(total(type)).length;
  types.sort().sort((a, b) => rank(b) - rank(a));
  return card("Raft messages", "the rate, and the total since the replica started", table(
    ["Type", ...replicas.map(({ store }) => `>From store ${store}`)],
    types.map((type) => [type, type, ...replicas.map((replica) => cell(replica, type))]),
    "No replica has reported messages."));
}

/** @param {number} id @param {Detail} detail */
function summaryCard(id, { start, end, conf_ver: confVer, version }) {
  const region = model.regionsById.get(id);
  const busy = model.busy.find((one) => one.id === id) || { reads: 0, writes: 0, hot: false };
  const isLast = !end || !start || end.space !== start.space;
  return h("section.card", {},
    h("div.card-head", {},
      h("div.row", {}, h("h1", {}, `Region ${id}`), busy.hot && badge("bad", "hot"),
        h("a.small", { href: `#/ring?region=${id}` }, "Show on the ring")),
      region && regionActions(region)),
    start && facts([
      ["Keyspace", spaceName(start.space)],
      ["From", h("code", {}, placeText(start))],
      ["Up to", h("code", {}, isLast ? "(end)" : placeText(end))],
      ["Size", region ? `${size(region.bytes)}, ${counted(region.keys, "record")}` : NONE],
      ["Keys/s", `${compact(busy.reads)} read, ${compact(busy.writes)} written`],
      ["Epoch", `conf_ver ${confVer}, version ${version}`],
    ]));
}

/** @param {number} id @param {Detail | null} detail */
function regionContent(id, detail) {
  if (!detail) return [h("h1", {}, `Region ${id}`), empty("Waiting for the cluster.")];
  const history = card("Operator history", "since the PD leader was elected",
    operatorTable(detail.operators, detail.now_ms, "No operator has changed this region."));
  if (detail.missing) {
    return [h("h1", {}, `Region ${id}`),
      h("p.note.warn", {}, `There is no region ${id}. It may have been merged into a neighbour. `,
        h("a", { href: "#/region" }, "Choose another one.")), history];
  }
  const { replicas } = detail;
  return [outageNote(id), summaryCard(id, detail),
    h("div.replicas", {}, replicas.map((replica) => replicaCard(replica, replicas))),
    messagesCard(replicas), history];
}

/** @returns {import("./widgets.js").View} */
export function regionView() {
  const content = h("div.stack");
  const follower = regionFollower(update);
  const list = regionList();
  const id = input({ name: "region", inputmode: "numeric", pattern: " *[0-9]+ *", required: true });
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    location.hash = `#/region/${id.value.trim()}`;
  };
  const chooser = h("div.stack", {},
    h("h1.visually-hidden", {}, "Choose a region"),
    h("form.card.row.fields", { onsubmit },
      field("Region id", id), h("button.primary", {}, "Open")),
    list.root);
  function update() {
    chooser.hidden = follower.id > 0;
    patch(content, follower.id > 0 && regionContent(follower.id, follower.detail));
    if (!follower.id) list.show(model.regions);
  }
  return {
    root: h("div", {}, chooser, content),
    update,
    navigate: (link) => follower.watch(Number.isSafeInteger(link.id) ? link.id : 0),
    leave: () => follower.watch(0),
  };
}
