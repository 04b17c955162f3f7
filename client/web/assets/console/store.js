// The view Store: all stores in a table, or one with its problems, load, errors and regions.
import { request } from "./api.js";
import { loadCharts } from "./chart.js";
import { h, patch } from "./dom.js";
import { NONE, compact, duration, latency, size, whole } from "./format.js";
import { findStore, model, unavailable } from "./model.js";
import { regionList } from "./region_list.js";
import {
  badge, card, empty, errorNote, errorText, facts, meter, problemItem, storeChip, storeState, table,
} from "./widgets.js";

/** @typedef {import("./model.js").Store} Store */

const hasLoad = (/** @type {Store} */ store) => store.healthy && store.reports_load;

/** @param {Store} store */
function diskCell({ capacity_bytes: capacity, available_bytes: available }) {
  if (!capacity) return NONE;
  const share = 1 - available / capacity;
  return h("span.nowrap", {}, meter(share, share > 0.9 ? "bad" : share > 0.8 ? "warn" : ""),
    ` ${Math.round(100 * share)}%`, h("span.muted", {}, ` · ${size(available)} free`));
}

/** @param {Store} store */
function labelsOf({ labels }) {
  return h("span.labels", {}, Object.entries(labels || {}).map(([name, value]) =>
    badge("", `${name}=${value}`)));
}

/**
 * What the charts of these stores leave out.
 * @param {Store[]} stores
 */
export function loadNote(stores) {
  const hidden = stores.filter((store) => !hasLoad(store) && !store.down).map((store) => store.id);
  return hidden.length > 0 && h("p.note.warn", { key: "load" },
    `The load of stores that do not answer (${hidden.join(", ")}) is not counted.`);
}

export function storesCard() {
  const titles = ["Store", "State", ">Leaders", ">Replicas", ">Reads/s", ">Writes/s", ">Errors/s",
    ">p99", ">Files", "Disk", "Labels", "Release"];
  return card("Stores", null, table(titles, model.stores.map((store) => [
    store.id,
    h("a.nowrap", { href: `#/store/${store.id}` }, storeChip(store.id), " ", store.address),
    storeState(store),
    whole(store.leaders),
    whole(store.peers),
    hasLoad(store) ? whole(store.reads) : NONE,
    hasLoad(store) ? whole(store.writes) : NONE,
    hasLoad(store) ? whole(store.errors) : NONE,
    latency(store.p99_ms),
    size(store.used_bytes),
    diskCell(store),
    labelsOf(store),
    store.release,
  ]), "No store has joined the cluster."));
}

/** @param {Store} store @param {import("./model.js").Region[]} regions */
function summaryCard(store, regions) {
  const stopped = regions.filter((region) => unavailable.has(region.id)).length;
  const { pd_now_ms: now } = model.status;
  const hasAge = now && store.started_at_ms && !store.down;
  return h("section.card", { key: "summary" },
    h("div.card-head", {},
      h("div.row", {}, h("h1", {}, `Store ${store.id}`), storeState(store),
        h("a.small", { href: `#/ring?store=${store.id}` }, "Show on the ring"))),
    facts([
      ["Address", store.address],
      ["Release", store.release],
      ["Started", hasAge ? `${duration(now - store.started_at_ms)} ago` : NONE],
      ["Leaders", whole(store.leaders)],
      ["Replicas", [whole(store.peers), " ",
        stopped > 0 && badge("bad", `${whole(stopped)} unavailable`)]],
      ["Files", size(store.used_bytes)],
      ["Disk", diskCell(store)],
      ["Slow score", store.slow_score ? `${store.slow_score} of 100` : NONE],
      ["Weights", `data ${store.region_weight}, leaders ${store.leader_weight}`],
      ["Labels", Object.keys(store.labels || {}).length ? labelsOf(store) : NONE],
    ]));
}

/** @param {Store} store */
function errorsCard(store) {
  const { error_kinds: kinds } = store;
  const ifEmpty = hasLoad(store) ? "None since it started." : "The store does not answer.";
  return card("Errors by kind", "some follow every split and change of a leader",
    table(["Kind", ">Per second"], Object.entries(kinds).map(([kind, rate]) =>
      [kind, h("code", {}, kind), h(rate ? "strong" : "span.muted", {}, compact(rate))]), ifEmpty));
}

/** @returns {import("./widgets.js").View} */
export function storeView() {
  const content = h("div.stack");
  const charts = loadCharts(update);
  const list = regionList();
  /** `asked` is the time of the cluster's sample after which the store's were last requested. */
  const stateOf = (/** @type {number} */ id) => ({
    id, asked: 0, isLoading: false, error: "",
    samples: /** @type {import("./model.js").Sample[]} */ ([]),
  });
  let state = stateOf(0);

  async function loadSamples(loading = state) {
    const [latest] = model.samples[model.samples.length - 1] || [0];
    if (loading.isLoading || latest === loading.asked) return;
    Object.assign(loading, { isLoading: true, asked: latest });
    try {
      loading.samples = await request("GET", `api/stores/${loading.id}/samples`);
      loading.error = "";
    } catch (error) {
      loading.error = errorText(error);
    }
    loading.isLoading = false;
    if (loading === state) update();
  }

  function update() {
    const store = findStore(state.id);
    list.root.hidden = !store;
    if (!state.id) return patch(content, h("h1.visually-hidden", {}, "Stores"), storesCard());
    if (!store) {
      return patch(content, h("h1", {}, `Store ${state.id}`),
        empty(model.status.complete ? "There is no such store." : "Waiting for the cluster."));
    }
    loadSamples();
    const regions = model.regions.filter((region) => region.stores.includes(store.id));
    const problems = model.status.problems.filter((problem) => problem.store === store.id);
    patch(content, summaryCard(store, regions),
      problems.length > 0 &&
        card("Problems", null, h("ul.problems", {}, problems.map(problemItem))),
      state.error && errorNote(state.error), loadNote([store]), charts(state.samples),
      errorsCard(store));
    list.show(regions);
  }

  return {
    root: h("div.stack", {}, content, list.root),
    update,
    navigate: ({ id }) => { state = stateOf(id); },
    leave: () => { state = stateOf(0); },
  };
}
