// A line chart of the samples of the last minutes.
import { h } from "./dom.js";
import { clock } from "./format.js";
import { model } from "./model.js";
import { card } from "./widgets.js";

/** @typedef {import("./model.js").Sample} Sample */
/** @typedef {{name: string, column: number, style: string}} Series */

// The time axis grows with the samples.
const SPANS_MS = [60000, 120000, 300000];
// Samples are at most 5 s apart while the server runs.
const GAP_MS = 12000;

/**
 * The next of 1, 2, 4, 6 or 10 times a power of ten.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6].find((factor) => factor * power >= value) || 10);
}

/**
 * In a box of 1000 by 100.
 * @param {number} column
 * @param {number} end
 * @param {number} span
 * @param {number} top
 */
function pathOf(column, end, span, top) {
  let path = "";
  let previous = -Infinity;
  for (const sample of model.samples) {
    const value = sample[column];
    if (value === null) {
      previous = -Infinity;
      continue;
    }
    const x = (1000 * (1 - (end - sample[0]) / span)).toFixed(1);
    const y = (100 * (1 - value / top)).toFixed(1);
    path += sample[0] - previous > GAP_MS ? `M${x} ${y}h0` : `L${x} ${y}`;
    previous = sample[0];
  }
  return path;
}

/**
 * Returns a function that renders it. The legend has the latest values, or those at the pointer.
 * @param {string} title
 * @param {Series[]} series
 * @param {(value: any) => string} format
 * @param {() => void} update
 */
export function chart(title, series, format, update) {
  /** @type {number | null} From 0 to 1. */
  let pointer = null;
  /** @param {PointerEvent} event */
  const point = (event) => {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    pointer = event.type === "pointermove" ? (event.clientX - box.left) / box.width : null;
    update();
  };
  return () => {
    const { samples } = model;
    const end = samples.length ? samples[samples.length - 1][0] : 0;
    const span = SPANS_MS.find((ms) => !end || end - samples[0][0] <= ms) || SPANS_MS[2];
    const time = pointer === null ? end : end - (1 - pointer) * span;
    const shown = samples.find((sample) => sample[0] >= time);
    const values = series.flatMap(({ column }) => samples.map((sample) => sample[column] || 0));
    const top = roundUp(Math.max(1, ...values));
    const legend = series.map(({ name, column, style }) =>
      h(`span.legend.${style}`, {}, `${name} `,
        h("strong", {}, shown ? format(shown[column]) : "")));
    const x = shown ? 1000 * (1 - (end - shown[0]) / span) : 0;
    const picture = h("svg", {
      viewBox: "0 0 1000 100",
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": `${title} of the last minutes, at most ${format(Math.max(0, ...values))}`,
      onpointermove: point,
      onpointerleave: point,
    },
    h("path.grid", { d: "M0 0H1000M0 50H1000M0 100H1000" }),
    series.map(({ column, style }) =>
      h(`path.series.${style}`, { d: pathOf(column, end, span, top) })),
    pointer !== null && h("line.cursor", { x1: x, x2: x, y1: 0, y2: 100 }));
    const labels = (/** @type {string} */ axis, /** @type {string[]} */ texts) =>
      h(`div.${axis}`, { "aria-hidden": "true" }, texts.map((text) => h("span", {}, text)));
    return card(title, pointer !== null && shown && `at ${clock(shown[0])}`,
      h("div.row.legends", {}, legend),
      h("div.chart", {}, labels("y-axis", [format(top), format(top / 2), "0"]), picture,
        labels("x-axis", [`${span / 60000} min ago`, "now"])));
  };
}
