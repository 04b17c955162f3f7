// The dialogs that split a region, move a replica and transfer leadership. Each shows the server's
// preview, and the server refuses the change if the region differs from the previewed one.
import { ApiError, request } from "./api.js";
import { h, input, patch, select } from "./dom.js";
import { counted, toBytes, toHex } from "./format.js";
import { findSpace, findStore, model } from "./model.js";
import { action, errorText, field, openDialog, storeChip, toast } from "./widgets.js";

/** @typedef {import("./model.js").Region} Region */
/** @typedef {import("./dom.js").Child} Child */
/** @typedef {{stores: number[], leader: number}} Placement */

const TYPING_PAUSE_MS = 200;

/**
 * @param {{title: string, url: string, query?: string, fields: Child[], confirm: string,
 *   body: () => object | null, picture?: (now: Placement) => Child, done: string}} change
 *   `body` is null while the form is incomplete.
 */
function openChange({ title, url, query = "", fields, confirm, body, picture, done }) {
  const output = h("div.preview", { "aria-live": "polite" });
  let previewed = {};
  let latest = 0;
  let timer = 0;
  async function preview() {
    const serial = ++latest;
    try {
      const values = body();
      if (!values) return patch(output, h("p.muted", {}, "Enter a key to see the effect."));
      const answer = await request("POST", `${url}/preview${query}`, values);
      const { effects, warnings, stamp } = answer;
      if (serial !== latest) return;
      previewed = { ...values, stamp };
      patch(output, h("h3", {}, "Preview"), picture && picture(answer),
        h("ul", {}, effects.map((/** @type {string} */ text) => h("li", {}, text))),
        warnings.map((/** @type {string} */ text) => h("p.note.warn", {}, text)));
      button.disabled = false;
    } catch (error) {
      if (serial !== latest) return;
      patch(output, h("p.note.bad", {}, errorText(error)),
        h("p", {}, h("button.compact", { type: "button", onclick: preview }, "Try again")));
    }
  }
  const oninput = () => {
    button.disabled = true;
    latest += 1;
    clearTimeout(timer);
    timer = setTimeout(preview, TYPING_PAUSE_MS);
  };
  const button = openDialog(title, [h("div.row.fields", { oninput }, ...fields), output], confirm,
    async () => {
      try {
        await request("POST", url + query, previewed);
      } catch (error) {
        if (error instanceof ApiError && error.code === "ABORTED") oninput();
        throw error;
      }
      toast(done);
    });
  button.disabled = true;
  preview();
}

/** @param {string} name @param {number[]} ids @param {number} chosen */
function storeSelect(name, ids, chosen) {
  const element = select({ name }, ids.map((id) => {
    const store = findStore(id);
    const detail = store && (store.healthy ? counted(store.peers, "replica") : store.state);
    return [id, detail ? `Store ${id} (${detail})` : `Store ${id}`];
  }));
  if (ids.includes(chosen)) element.value = String(chosen);
  return element;
}

/** @param {Placement} now @param {number[]} stores @param {number} leader */
function beforeAndAfter(now, stores, leader) {
  return h("p.row", {},
    h("span.muted", {}, "Now"), now.stores.map((id) => storeChip(id, id === now.leader)),
    h("span.muted", {}, "→ then"), stores.map((id) => storeChip(id, id === leader)));
}

/**
 * Healthy ones first.
 * @param {Region} region
 */
function spareStores(region) {
  return model.stores.filter((store) => !region.stores.includes(store.id))
    .sort((a, b) => Number(b.healthy) - Number(a.healthy)).map((store) => store.id);
}

/** @param {Region} region */
function successors(region) {
  return region.stores.filter((id) => id !== region.leader && !region.learners.includes(id));
}

/** @param {Region} region */
export function openMove(region, fromStore = 0, toStore = 0) {
  const from = storeSelect("from", region.stores, fromStore);
  const to = storeSelect("to", spareStores(region), toStore);
  openChange({
    title: `Move a replica of region ${region.id}`,
    url: `api/regions/${region.id}/move`,
    fields: [field("From", from), field("To", to)],
    confirm: "Move replica",
    body: () => ({ from: Number(from.value), to: Number(to.value) }),
    picture: (now) => beforeAndAfter(now,
      now.stores.map((id) => (id === Number(from.value) ? Number(to.value) : id)), now.leader),
    done: `PD is moving region ${region.id}.`,
  });
}

/** @param {Region} region */
export function openTransfer(region, toStore = 0) {
  const to = storeSelect("to", successors(region), toStore);
  openChange({
    title: `Transfer the leadership of region ${region.id}`,
    url: `api/regions/${region.id}/transfer-leader`,
    fields: [field("New leader", to)],
    confirm: "Transfer leadership",
    body: () => ({ to: Number(to.value) }),
    picture: (now) => beforeAndAfter(now, now.stores, Number(to.value)),
    done: `PD is transferring the leadership of region ${region.id}.`,
  });
}

/** @param {Region} region @param {import("./model.js").Space} space */
function openSplit(region, space) {
  const key = input({ name: "key", class: "mono" });
  const isHex = input({ type: "checkbox" });
  const isTransactional = input({ type: "checkbox", checked: space.transactional });
  const label = space.arcs > 1 ? `A key that hashes to arc ${region.arc}` : "First key of the rest";
  openChange({
    title: `Split region ${region.id}`,
    url: `api/regions/${region.id}/split`,
    query: space.keyspace && `?keyspace=${encodeURIComponent(space.keyspace)}`,
    fields: [field(label, key), h("label.check", {}, isHex, "Hex"),
      // A region of the default keyspace may hold both kinds of keys.
      space.arcs === 1 && h("label.check", {}, isTransactional, "Transactional")],
    confirm: "Split region",
    body: () => (key.value ? {
      key_hex: toHex(toBytes(key.value, isHex.checked)),
      transactional: isTransactional.checked,
    } : null),
    done: `Region ${region.id} was split.`,
  });
}

/** @param {Region} region */
export function regionActions(region) {
  const space = findSpace(region.space);
  const unless = (/** @type {unknown} */ isPossible, /** @type {string} */ obstacle) =>
    (isPossible ? {} : { obstacle });
  return h("div.row", {},
    action("Move…", "admin", () => openMove(region),
      unless(spareStores(region).length,
        "Every store has a replica of this region. Add a store to move one.")),
    action("Transfer leader…", "admin", () => openTransfer(region),
      unless(successors(region).length, "The region has no other voter.")),
    action("Split…", "admin", () => space && openSplit(region, space),
      unless(space, "The region is outside of all keyspaces.")));
}
