// The view Heat: the load of each key range over the last hour.
import { h, patch, select } from "./dom.js";
import { clock, compact, counted } from "./format.js";
import { placeText, spaceName } from "./model.js";
import { card, empty, errorNote, field, regionLink, resource, table } from "./widgets.js";

/**
 * @typedef {import("./model.js").Place & {region: number, regions: number}} Band
 * @typedef {{at_ms: number, cells: [number, number, number][]}} Column Each cell has its row, reads
 *   and writes.
 * @typedef {{column_ms: number, rows: Band[], columns: Column[]}} Heat
 * @typedef {{row: number, at: number, rate: number}} Cell
 */

const INTERVAL_MS = 5000;
const MAX_LABELS = 20;
const BUSIEST_SHOWN = 5;

/** @param {Band} band */
const bandText = (band) => `${spaceName(band.space)} ${placeText(band)}`;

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
 * Each cell is one pixel, which the page enlarges.
 * @param {HTMLCanvasElement} canvas @param {Heat} heat @param {Cell[]} cells @param {number} most
 */
function paint(canvas, heat, cells, most) {
  const [start, end] = spanOf(heat);
  canvas.width = (end - start) / heat.column_ms;
  canvas.height = heat.rows.length;
  const context = canvas.getContext("2d");
  if (!context) return;
  context.fillStyle = getComputedStyle(canvas).getPropertyValue("--hot");
  for (const { row, at, rate } of cells) {
    // With the root, a hundredth of the highest load is still visible.
    context.globalAlpha = Math.sqrt(rate / most);
    context.fillRect((at - start) / heat.column_ms, row, 1, 1);
  }
}

/** @param {Heat} heat @param {Cell[]} cells */
function busiestTable({ rows }, cells) {
  const peaks = new Map([...cells].sort((a, b) => a.rate - b.rate).map((cell) => [cell.row, cell]));
  const busiest = [...peaks.values()].sort((a, b) => b.rate - a.rate).slice(0, BUSIEST_SHOWN);
  return table(["From", "First region", ">Regions", ">Keys/s", "At"],
    busiest.map(({ row, at, rate }) => [row, bandText(rows[row]), regionLink(rows[row].region),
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

  /** @param {PointerEvent} event */
  function onpointermove({ offsetX, offsetY }) {
    const row = Math.floor(offsetY / canvas.clientHeight * canvas.height);
    const band = heat.value && heat.value.rows[row];
    if (!band) return;
    const column = Math.floor(offsetX / canvas.clientWidth * canvas.width);
    const at = spanOf(heat.value)[0] + column * heat.value.column_ms;
    const cell = cells.find((one) => one.row === row && one.at === at);
    patch(pointed, `${clock(at)}, ${counted(band.regions, "region")} from ${bandText(band)}: `,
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
    paint(canvas, value, cells, most);
    const every = Math.ceil(value.rows.length / MAX_LABELS);
    patch(labels, value.rows.map((band, i) => i % every === 0 &&
      h("span", { style: { top: `${100 * i / value.rows.length}%` }, title: bandText(band) },
        bandText(band), every > 1 && " \u2026")));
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
