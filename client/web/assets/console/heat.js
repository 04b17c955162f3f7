// The view Heat: the load of each key range over the last hour.
import { h, patch, select } from "./dom.js";
import { clock, compact, counted } from "./format.js";
import { findSpace, placeText, spaceName } from "./model.js";
import { card, empty, errorNote, field, regionLink, resource, table } from "./widgets.js";

/**
 * @typedef {import("./model.js").Place & {region: number, regions: number}} Row
 * @typedef {{at_ms: number, cells: [number, number, number][]}} Column Each cell has its row, reads
 *   and writes.
 * @typedef {{column_ms: number, rows: Row[], columns: Column[]}} Heat
 * @typedef {{row: number, at: number, rate: number}} Cell
 * @typedef {{row: number, top: number, bottom: number, label: string, begins: boolean}} Stripe
 *   Where a row is drawn, in pixels of the canvas, and whether it is the first of its key set.
 */

const INTERVAL_MS = 5000;
const MAX_LABELS = 20;
const BUSIEST_SHOWN = 5;

/** @param {Row} row */
const rowText = (row) => `${spaceName(row.space)} ${placeText(row)}`;

/**
 * The rows of each key set, the busiest set first. Gaps between keyspaces count only with load.
 * @param {Heat} heat @param {Cell[]} cells
 */
function bandsOf({ rows }, cells) {
  const loads = rows.map(() => 0);
  for (const { row, rate } of cells) loads[row] += rate;
  /** @type {Map<number, {rows: number[], load: number}>} */
  const bands = new Map();
  rows.forEach(({ space }, row) => {
    if (!findSpace(space) && loads[row] === 0) return;
    const band = bands.get(space) || { rows: [], load: 0 };
    band.rows.push(row);
    band.load += loads[row];
    bands.set(space, band);
  });
  return [...bands.values()].sort((a, b) => b.load - a.load).map((band) => band.rows);
}

/**
 * All bands are equally high, and in the order of their keys.
 * @param {Heat} heat @param {number[][]} bands @returns {Stripe[]}
 */
function stripesOf({ rows }, bands) {
  const height = Math.max(...bands.map((band) => band.length));
  return [...bands].sort((a, b) => a[0] - b[0]).flatMap((band, number) => {
    const every = Math.ceil(band.length * bands.length / MAX_LABELS);
    /** @param {number} i */
    const edge = (i) => number * height + Math.floor(i * height / band.length);
    return band.map((row, i) => {
      const key = i % every === 0 && i + every <= band.length ? placeText(rows[row]) : "";
      const label = i === 0 ? spaceName(rows[row].space) : key;
      return { row, top: edge(i), bottom: edge(i + 1), label, begins: i === 0 };
    });
  });
}

/** @param {Heat} heat @param {string} kind @returns {Cell[]} */
function cellsOf({ columns }, kind) {
  return columns.flatMap(({ at_ms: at, cells }) => cells.map(([row, reads, writes]) =>
    ({ row, at, rate: (kind === "writes" ? 0 : reads) + (kind === "reads" ? 0 : writes) })))
    .filter(({ rate }) => rate > 0);
}

/**
 * The times of the first column, and of the end of the last.
 * @param {Heat} heat
 */
function spanOf({ columns, column_ms: step }) {
  return [columns[0].at_ms, columns[columns.length - 1].at_ms + step];
}

/**
 * Each column is one pixel wide, which the page enlarges.
 * @param {HTMLCanvasElement} canvas @param {Heat} heat @param {Stripe[]} stripes
 * @param {Cell[]} cells @param {number} most
 */
function paint(canvas, heat, stripes, cells, most) {
  const [start, end] = spanOf(heat);
  canvas.width = (end - start) / heat.column_ms;
  canvas.height = Math.max(1, ...stripes.map(({ bottom }) => bottom));
  const context = canvas.getContext("2d");
  if (!context) return;
  context.fillStyle = getComputedStyle(canvas).getPropertyValue("--hot");
  const byRow = new Map(stripes.map((stripe) => [stripe.row, stripe]));
  for (const { row, at, rate } of cells) {
    const stripe = byRow.get(row);
    if (!stripe) continue;
    // With the root, a hundredth of the highest load is still visible.
    context.globalAlpha = Math.sqrt(rate / most);
    context.fillRect((at - start) / heat.column_ms, stripe.top, 1, stripe.bottom - stripe.top);
  }
}

/** @param {Heat} heat @param {Cell[]} cells */
function busiestTable({ rows }, cells) {
  const peaks = new Map([...cells].sort((a, b) => a.rate - b.rate).map((cell) => [cell.row, cell]));
  const busiest = [...peaks.values()].sort((a, b) => b.rate - a.rate).slice(0, BUSIEST_SHOWN);
  return table(["From", "First region", ">Regions", ">Keys/s", "At"],
    busiest.map(({ row, at, rate }) => [row, rowText(rows[row]), regionLink(rows[row].region),
      rows[row].regions, compact(rate), clock(at)]),
    "No key was read or written.");
}

/** @returns {import("./widgets.js").View} */
export function heatView() {
  const heat = resource(update);
  const kind = select({ onchange: update },
    [["both", "Reads and writes"], ["reads", "Reads"], ["writes", "Writes"]]);
  const canvas = /** @type {HTMLCanvasElement} */ (h("canvas", { role: "img", onpointermove,
    "aria-label": "The load of each key range over time; the table below has the busiest" }));
  const [labels, times, scale, note, busiest] =
    ["div.labels", "div.times", "span", "div", "div"].map((selector) => h(selector));
  const pointed = h("p.muted.small", {}, "Point at the map for the figures of a cell.");
  const map = h("div.heat", {}, labels, canvas, times);
  const load = () => heat.isLoading || document.hidden || heat.load("api/heat");
  const timer = setInterval(load, INTERVAL_MS);
  /** @type {Cell[]} */
  let cells = [];
  /** @type {Stripe[]} */
  let stripes = [];

  /** @param {PointerEvent} event */
  function onpointermove({ offsetX, offsetY }) {
    const y = offsetY / canvas.clientHeight * canvas.height;
    const stripe = stripes.find(({ bottom }) => y < bottom);
    if (!stripe || !heat.value) return;
    const row = heat.value.rows[stripe.row];
    const column = Math.floor(offsetX / canvas.clientWidth * canvas.width);
    const at = spanOf(heat.value)[0] + column * heat.value.column_ms;
    const cell = cells.find((one) => one.row === stripe.row && one.at === at);
    patch(pointed, `${clock(at)}, ${counted(row.regions, "region")} from ${rowText(row)}: `,
      `${compact(cell ? cell.rate : 0)} keys/s`);
  }

  function update() {
    /** @type {Heat | null} */
    const value = heat.value;
    map.hidden = pointed.hidden = !value || !value.rows.length || !value.columns.length;
    patch(note, heat.error ? errorNote(heat.error) : map.hidden && empty("Loading."));
    if (!value || map.hidden) return;
    cells = cellsOf(value, kind.value);
    const most = cells.reduce((highest, { rate }) => Math.max(highest, rate), 1);
    const bands = bandsOf(value, cells);
    const shown = Math.min(bands.length, MAX_LABELS);
    if (!heat.error && shown < bands.length) {
      patch(note, h("p.muted.small", {}, `The ${shown} busiest of ${bands.length} key sets.`));
    }
    stripes = stripesOf(value, bands.slice(0, shown));
    paint(canvas, value, stripes, cells, most);
    patch(labels, stripes.map(({ row, top, label, begins }) => label &&
      h(begins ? "span.band" : "span", { title: rowText(value.rows[row]),
        style: { top: `${100 * top / canvas.height}%` } }, label)));
    const [start, end] = spanOf(value);
    patch(times, [start, (start + end) / 2, end].map((at) => h("span", {}, clock(at))));
    patch(scale, "0 ", h("span.heat-scale"), ` ${compact(most)} keys/s`);
    patch(busiest, busiestTable(value, cells));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Heat"),
    card("Load by key range", scale, h("div.stack", {}, h("div.row", {}, field("Show", kind)), note,
      map, pointed)),
    card("Busiest ranges", "each at its peak", busiest));
  return { root, update, navigate: load, leave: () => clearInterval(timer) };
}
