// The page's copy of the cluster's state, kept current by the server's events. The forms are those
// of client/web/cluster.

/**
 * @typedef {{text: string, critical: boolean, cause: string, remedy: string, command: string,
 *   link?: {label: string, href: string}, regions: number[], unavailable: boolean,
 *   store: number}} Problem
 * @typedef {{id: number, address: string, state: string, healthy: boolean, release: string,
 *   peers: number, leaders: number, capacity_bytes: number, available_bytes: number,
 *   used_bytes: number, disk_full: boolean, labels?: Record<string, string>, reads: number,
 *   writes: number, p99_ms: number | null, errors: number, down: boolean,
 *   error_kinds: Record<string, number>, started_at_ms: number, slow_score: number,
 *   reports_load: boolean, region_weight: number, leader_weight: number}} Store A store that is
 *   neither `healthy` nor `down` reports to PD, but the web server cannot reach it.
 * @typedef {{name: string, address: string, leader: boolean, healthy: boolean,
 *   release: string}} Member
 * @typedef {{id: number, keyspace: string, transactional: boolean, arcs: number}} Space
 * @typedef {{id: number, reads: number, writes: number, hot: boolean}} Busy
 * @typedef {{id: number, region: number, name: string, priority: string, status: string,
 *   steps: string[], steps_done: number, reason: string, end_reason?: string, blocker?: string,
 *   began_at_ms: number, ended_at_ms?: number}} Operator
 * @typedef {{what: string, why: string, blocker: string, count: number, regions: number[]}} Plan
 * @typedef {{name: string, description: string, state: string, operators_made: number,
 *   diagnosis: string}} Scheduler
 * @typedef {{name: string, value: string, default: string, is_set: boolean,
 *   description: string}} Option
 * @typedef {[number, number, number, ...(number | null)[]]} Sample Time, reads, writes, p50
 *   and p99 of both, and errors of both.
 * @typedef {{space: number, arc: number, key: string}} Place
 * @typedef {Place & {id: number, previous: number, bytes: number, keys: number, leader: number,
 *   stores: number[], learners: number[], behind: number[], arrived: number}} Region `stores` has
 *   the leader's first; `arrived` is the store that got a replica last.
 * @typedef {{kind: "split" | "merge" | "add" | "move" | "remove" | "leader", region: number,
 *   from: number, to: number, at: number, serial: number}} Change `from` and `to` are stores.
 */

const HISTORY_MS = 5 * 60 * 1000;
const MAX_CHANGES = 50;
const MAX_DROPPED = 1000;

/** When a new part of a region reports first, PD drops the region until it has reported again. */
const dropped = new Set();
/** @type {Map<number, Space>} */
let spacesById = new Map();

/** @type {Map<number, string>} What each unavailable region has: "no quorum" or "no leader". */
export const unavailable = new Map();

export const model = {
  /** @type {"connecting" | "live" | "lost"} */
  connection: "connecting",
  status: {
    cluster_id: "",
    version: "",
    complete: false,
    error: "",
    problems: /** @type {Problem[]} */ ([]),
    notes: /** @type {string[]} */ ([]),
    // It is set if the regions are only examples.
    totals: /** @type {{regions: number, bytes: number, keys: number} | undefined} */ (undefined),
    audit_id: 0,
    pd_now_ms: 0,
  },
  members: /** @type {Member[]} */ ([]),
  stores: /** @type {Store[]} */ ([]),
  spaces: /** @type {Space[]} */ ([]),
  busy: /** @type {Busy[]} */ ([]),
  outage: {
    no_quorum: /** @type {number[]} */ ([]),
    no_leader: /** @type {number[]} */ ([]),
    stores: /** @type {number[]} */ ([]),
    ranges: /** @type {{text: string}[]} */ ([]),
    more_ranges: false,
  },
  scheduling: {
    running: /** @type {Operator[]} */ ([]),
    planned: /** @type {Plan[]} */ ([]),
    plan_note: "",
    ended: /** @type {Operator[]} */ ([]),
    schedulers: /** @type {Scheduler[]} */ ([]),
  },
  options: /** @type {Option[]} */ ([]),
  samples: /** @type {Sample[]} */ ([]),
  /** In key order. A new array after each change. */
  regions: /** @type {Region[]} */ ([]),
  regionsById: /** @type {Map<number, Region>} */ (new Map()),
  /** That this page has seen, the latest first. */
  changes: /** @type {Change[]} */ ([]),
};

/** @param {Change["kind"]} kind @param {number} region */
function record(kind, region, from = 0, to = 0) {
  const serial = model.changes.length ? model.changes[0].serial + 1 : 1;
  model.changes.unshift({ kind, region, from, to, at: Date.now(), serial });
  model.changes.length = Math.min(model.changes.length, MAX_CHANGES);
}

/** @param {Region} old @param {Region} now */
function recordMoves(old, now) {
  const added = now.stores.find((store) => !old.stores.includes(store));
  const removed = old.stores.find((store) => !now.stores.includes(store));
  now.arrived = added || old.arrived;
  if (removed) {
    record(now.arrived ? "move" : "remove", now.id, removed, now.arrived);
    now.arrived = 0;
  } else if (added) {
    record("add", now.id, now.leader, added);
  } else if (old.leader && now.leader && old.leader !== now.leader) {
    record("leader", now.id, old.leader, now.leader);
  }
}

/** @param {any[]} row @returns {Region} */
function toRegion([id, previous, space, arc, key, bytes, keys, leader, voters, learners, behind]) {
  const others = [...voters, ...learners].filter((store) => store !== leader);
  const stores = leader ? [leader, ...others] : others;
  const arrived = 0;
  return { id, previous, space, arc, key, bytes, keys, leader, stores, learners, behind, arrived };
}

/** @param {{changed: any[][], removed: number[]}} difference */
function applyRegions({ changed, removed }) {
  const byId = model.regionsById;
  const isFirst = byId.size === 0;
  const added = new Set();
  for (const region of changed.map(toRegion)) {
    const old = byId.get(region.id);
    byId.set(region.id, region);
    if (old) {
      recordMoves(old, region);
    } else if (!isFirst && !dropped.delete(region.id)) {
      added.add(region.id);
      record("split", region.id);
    }
  }
  const gone = new Set(removed);
  /** The nearest region before each removed one that is still there. */
  const survivors = new Map();
  let survivor = 0;
  for (const { id } of model.regions) {
    if (gone.has(id)) survivors.set(id, survivor);
    else survivor = id;
  }
  for (const id of removed) byId.delete(id);
  const after = new Map([...byId.values()].map((region) => [region.previous, region]));
  if (dropped.size > MAX_DROPPED) dropped.clear();
  for (const id of byId.size ? removed : []) {
    const successor = after.get(survivors.get(id));
    if (successor && added.has(successor.id)) dropped.add(id);
    else record("merge", id);
  }
  model.regions = [];
  for (let region = after.get(0); region; region = after.get(region.id)) model.regions.push(region);
}

/** @param {any} event @param {boolean} isSnapshot */
export function applyEvent({ regions, samples = [], ...sections }, isSnapshot) {
  if (isSnapshot) Object.assign(model, { samples: [], regions: [], regionsById: new Map() });
  Object.assign(model, sections, { connection: "live" });
  if (sections.spaces) spacesById = new Map(model.spaces.map((space) => [space.id, space]));
  if (sections.outage) {
    unavailable.clear();
    for (const id of model.outage.no_quorum) unavailable.set(id, "no quorum");
    for (const id of model.outage.no_leader) unavailable.set(id, "no leader");
  }
  if (regions) applyRegions(regions);
  model.samples.push(...samples);
  const oldest = samples.length ? samples[samples.length - 1][0] - HISTORY_MS : 0;
  model.samples = model.samples.filter((sample) => sample[0] >= oldest);
}

/** @param {number} id */
export const findStore = (id) => model.stores.find((store) => store.id === id);

/** @param {number} id */
export const findSpace = (id) => spacesById.get(id);

/**
 * Which of the theme's eight colours a store has, from 1.
 * @param {number} id
 */
export function colourOf(id) {
  return (Math.max(0, model.stores.findIndex((store) => store.id === id)) % 8) + 1;
}

/** @param {number} id */
export function spaceName(id) {
  const space = findSpace(id);
  if (!space) return "no keyspace";
  return (space.keyspace || "keys") + (space.transactional ? " (txn)" : "");
}

/**
 * Where a region begins within its space.
 * @param {Place} place
 */
export function placeText({ space, arc, key }) {
  const found = findSpace(space);
  if (found && found.arcs > 1) return `arc ${arc} ${key}`.trim();
  return key || "(start)";
}

/** @param {Change} change */
export function changeText({ kind, from, to }) {
  return {
    split: "was split off",
    merge: "was merged into its neighbour",
    add: `is copied to store ${to}`,
    move: `moved from store ${from} to store ${to}`,
    remove: `left store ${from}`,
    leader: `is led by store ${to}`,
  }[kind];
}
