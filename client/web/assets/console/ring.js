// The view Ring: the key space as a ring of regions, beside the selected one and the stores.
import { openMove, openTransfer, regionActions } from "./changes.js";
import { h, options, patch, select } from "./dom.js";
import { clock, compact, counted, size, whole } from "./format.js";
import { changeText, model, placeText, spaceName, unavailable } from "./model.js";
import { regionBadges, regionList, replicaChips } from "./region_list.js";
import { RingCanvas } from "./ring_canvas.js";
import {
  card, currentObstacleTo, empty, facts, linkTo, regionLink, storeChip, storeState, toast,
} from "./widgets.js";

/** @typedef {import("./model.js").Region} Region */

const CHANGES_SHOWN = 6;

/** @param {Region} region @param {number} from @param {number} to */
async function onDrop(region, from, to) {
  const obstacle = await currentObstacleTo("admin");
  if (obstacle) toast(obstacle);
  else if (!region.stores.includes(to)) openMove(region, from, to);
  else if (from === region.leader && !region.learners.includes(to)) openTransfer(region, to);
  else toast(`Store ${to} has a replica of region ${region.id} already.`);
}

/** @param {Region | undefined} region */
function selectionCard(region) {
  if (!region) {
    return card("Selection", null, empty("Select a region to see its replicas. Drag a replica " +
      "to a store to move it, or the leader to a follower's store to transfer the leadership."));
  }
  const busy = model.busy.find(({ id }) => id === region.id) || { reads: 0, writes: 0 };
  const op = model.scheduling.running.find((one) => one.region === region.id);
  return h("section.card.stack.selection", { "aria-label": "Selection" },
    h("div.row", {}, h("h2", {}, `Region ${region.id}`), regionBadges(region),
      h("a.small.push", { href: `#/region/${region.id}` }, "Raft state")),
    facts([
      ["Keyspace", h("span.clip", {}, spaceName(region.space))],
      ["From", h("code.clip", {}, placeText(region))],
      ["Size", `${size(region.bytes)}, ${counted(region.keys, "record")}`],
      ["Keys/s", `${compact(busy.reads)} read, ${compact(busy.writes)} written`],
      ["Stores", replicaChips(region)],
    ]),
    op && h("p.note", {},
      `Step ${op.steps_done + 1} of ${op.steps.length}: ${op.steps[op.steps_done]}`),
    regionActions(region));
}

/** @param {number} chosen @param {(store: number) => void} onStore */
function storesCard(chosen, onStore) {
  return card("Stores", "leaders / replicas", h("div.store-list", {}, model.stores.map((store) =>
    h("button.quiet", {
      key: store.id,
      type: "button",
      "data-store": store.id,
      "aria-pressed": String(store.id === chosen),
      onclick: () => onStore(store.id),
    }, storeChip(store.id), h("span.clip", {}, store.address), storeState(store),
    h("span.num.push", {}, `${whole(store.leaders)} / ${whole(store.peers)}`)))));
}

function changesCard() {
  const items = model.changes.slice(0, CHANGES_SHOWN).map((change) =>
    h("li", { key: change.serial }, h("span.muted", {}, clock(change.at)), " Region ",
      regionLink(change.region), ` ${changeText(change)}`));
  return card("Changes", null,
    items.length ? h("ol.changes", {}, items) : empty("Splits, moves and merges appear here."));
}

function ringKey() {
  const item = (/** @type {string} */ kind, /** @type {string} */ text) =>
    h("span.nowrap", {}, h(`span.swatch.${kind}`), text);
  return h("div.row.ring-key.muted.small", {}, item("leader", "Leader (outer track)"),
    item("follower", "Follower"), item("learner", "Learner or behind"), item("load", "Load"),
    item("hot", "Hot"), item("stopped", "Unavailable"));
}

/** @param {RingCanvas} ring */
function zoomButtons(ring) {
  const { span } = ring.layout.zoom;
  /** @param {string} text @param {string} label @param {() => void} onclick */
  const button = (text, label, onclick, isIdle = span === 1) => h("button.compact",
    { type: "button", title: label, "aria-label": label, "aria-disabled": String(isIdle), onclick },
    text);
  return [
    h("span.muted.small.zoom", {}, `${compact(1 / span)}×`),
    button("‹", "Pan backwards", () => ring.pan(-1)),
    button("›", "Pan forwards", () => ring.pan(1)),
    button("−", "Zoom out", () => ring.zoom(0.5)),
    button("+", "Zoom in", () => ring.zoom(2), false),
    button("All", "Show the whole ring", () => ring.zoom(0)),
  ];
}

/**
 * For screen readers.
 * @param {Region | undefined} region
 */
function spokenText(region) {
  return region && `Region ${region.id}, ${spaceName(region.space)}, from ${placeText(region)}, ` +
    `on stores ${region.stores.join(", ")}, ` +
    (unavailable.get(region.id) || `led by ${region.leader || "none"}`);
}

/** Filters the regions again only when they or the filter changed. */
function spaceFilter() {
  let last = { all: model.regions, space: "", regions: model.regions };
  return (/** @type {string} */ space) => {
    const all = model.regions;
    if (all !== last.all || space !== last.space) {
      last = { all, space, regions: all.filter((one) => !space || String(one.space) === space) };
    }
    return last.regions;
  };
}

/** @returns {import("./widgets.js").View} */
export function ringView() {
  const state = { space: "", size: "", region: 0, store: 0 };
  const change = (/** @type {Partial<typeof state>} */ values) => {
    Object.assign(state, values);
    update();
    history.replaceState(null, "", linkTo("ring", state));
  };
  const onStore = (/** @type {number} */ id) => change({ store: id === state.store ? 0 : id });
  const onZoom = () => patch(zoom, zoomButtons(ring));
  const onSelect = (/** @type {number} */ region) => change({ region });
  const ring = new RingCanvas({ onSelect, onStore, onDrop, onZoom });
  const space = select({ "aria-label": "Keyspace" });
  space.onchange = () => change({ space: space.value });
  const sizing = select({ "aria-label": "Size", onchange: () => change({ size: sizing.value }) },
    [["", "Sized by data"], ["equal", "Equal sizes"]]);
  const [zoom, count, side] = [h("div.chips.push"), h("span.muted.small.count"), h("div.stack")];
  const spoken = h("p.visually-hidden", { "aria-live": "polite" });
  const list = regionList();
  const regionsIn = spaceFilter();
  /** @type {unknown} */
  let listedSpaces = null;

  function update() {
    const regions = regionsIn(state.space);
    const selected = model.regionsById.get(state.region);
    if (listedSpaces !== model.spaces) {
      listedSpaces = model.spaces;
      patch(space, options([["", "All keyspaces"]]),
        options(model.spaces.map(({ id }) => [id, spaceName(id)])));
    }
    if (document.activeElement !== space) space.value = state.space;
    ring.show({ regions, bySize: !state.size, region: state.region, store: state.store });
    const noun = model.status.totals ? "example region" : "region";
    patch(count, model.status.complete ? counted(regions.length, noun) : "Waiting for PD");
    patch(side, selectionCard(selected), storesCard(state.store, onStore), changesCard());
    patch(spoken, spokenText(selected));
    list.show(state.store ? regions.filter((one) => one.stores.includes(state.store)) : regions);
    onZoom();
  }

  /** @param {import("./widgets.js").Link} link */
  function navigate({ query }) {
    state.space = query.get("space") || "";
    state.size = sizing.value = query.has("size") ? "equal" : "";
    state.region = Number(query.get("region")) || 0;
    state.store = Number(query.get("store")) || 0;
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Ring"),
    h("div.split", {},
      h("section.card", {}, h("div.row.toolbar", {}, space, sizing, count, zoom), ring.root,
        ringKey(), spoken),
      side),
    list.root);
  return { root, update, navigate, leave: () => ring.close() };
}
