// Line charts of the samples of the last minutes.
import { h } from "./dom.js";
import { clock, compact, latency } from "./format.js";
import { card } from "./widgets.js";

/** @typedef {import("./model.js").Sample} Sample */
/** @typedef {{name: string, column: number, style: string}} Series */
/**
 * `unit` and `tick` label the vertical axis, which reaches at least `least`.
 * @typedef {{title: string, unit: string, least: number, tick: (value: number) => string,
 *   format: (value: any) => string, series: Series[]}} Chart
 */

// The time axis grows with the samples.
const SPANS_MS = [60000, 120000, 300000];
// Samples are at most 5 s apart while the server runs.
const GAP_MS = 12000;
// Of both axes.
const TICKS = [0, 0.25, 0.5, 0.75, 1];
const GRID = TICKS.map((share) => `M0 ${100 * share}H1000M${1000 * share} 0V100`).join("");
/** @type {Record<string, number>} By how many samples a key moves the cursor. */
const STEPS = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, Home: -1e9, End: 1e9 };

const perSecond = (/** @type {number} */ rate) => `${compact(rate)}/s`;

/** @type {Chart[]} */
const CHARTS = [{
  title: "Throughput",
  unit: "successful requests per second",
  least: 4,
  tick: compact,
  format: perSecond,
  series: [
    { name: "Reads", column: 1, style: "reads" },
    { name: "Writes", column: 2, style: "writes" },
  ],
}, {
  title: "Errors",
  unit: "refused or failed requests per second",
  least: 4,
  tick: compact,
  format: perSecond,
  series: [
    { name: "Reads", column: 7, style: "errors-of-reads" },
    { name: "Writes", column: 8, style: "writes.errors-of-writes" },
  ],
}, {
  title: "Latency at the stores",
  unit: "of successful requests",
  least: 1,
  tick: (ms) => (ms >= 1000 ? `${compact(ms / 1000)} s` : `${compact(ms)} ms`),
  format: latency,
  series: [
    { name: "Read p50", column: 3, style: "reads.thin" },
    { name: "Read p99", column: 4, style: "reads" },
    { name: "Write p50", column: 5, style: "writes.thin" },
    { name: "Write p99", column: 6, style: "writes" },
  ],
}];

/**
 * The next of 1, 2, 4, 6, 8 or 10 times a power of ten.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6, 8].find((factor) => factor * power >= value) || 10);
}

/**
 * In a box of 1000 by 100.
 * @param {Sample[]} samples
 * @param {number} column
 * @param {number} end
 * @param {number} span
 * @param {number} top
 */
function pathOf(samples, column, end, span, top) {
  let path = "";
  let previous = -Infinity;
  for (const sample of samples) {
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
 * The points of a path that no line reaches. In the line's own width, they would hardly be visible.
 * @param {string} path
 */
const dotsOf = (path) => (path.match(/M[^h]*h0(?!L)/g) || []).join("");

/** @param {Sample[]} samples */
function timeAxis(samples) {
  const end = samples.length ? samples[samples.length - 1][0] : 0;
  return { end, span: SPANS_MS.find((ms) => !end || end - samples[0][0] <= ms) || SPANS_MS[2] };
}

/**
 * -1 without samples.
 * @param {Sample[]} samples
 * @param {number} time
 */
function nearest(samples, time) {
  const distances = samples.map((sample) => Math.abs(sample[0] - time));
  return distances.indexOf(Math.min(...distances));
}

/** @param {Chart} chart @param {Sample | undefined} sample */
function valuesOf({ series, format }, sample) {
  return series.map(({ name, column, style }) =>
    h(`span.legend.${style}`, {}, `${name} `, h("strong", {}, sample && format(sample[column]))));
}

/**
 * Returns a function that renders it. The legend has the latest values, and a tip those at the
 * cursor, which the pointer and the keyboard move.
 * @param {Chart} chart
 * @param {() => void} update
 */
function lineChart(chart, update) {
  const { title, unit, least, tick, format, series } = chart;
  /** @type {{share?: number, time?: number} | null} The pointer stays while the samples move on. */
  let cursor = null;
  const moveTo = (/** @type {typeof cursor} */ place) => {
    cursor = place;
    update();
  };
  /** @param {PointerEvent} event */
  const onpointermove = (event) => {
    const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
    moveTo({ share: (event.clientX - box.left) / box.width });
  };
  return (/** @type {Sample[]} */ samples) => {
    const { end, span } = timeAxis(samples);
    const index = cursor ? nearest(samples, cursor.time || end - (1 - (cursor.share || 0)) * span)
      : samples.length - 1;
    /** @param {KeyboardEvent} event */
    const onkeydown = (event) => {
      if (event.key === "Escape") moveTo(null);
      if (!STEPS[event.key] || !samples.length) return;
      event.preventDefault();
      const next = Math.max(0, Math.min(samples.length - 1, index + STEPS[event.key]));
      moveTo({ time: samples[next][0] });
    };
    const shown = cursor && samples[index];
    const share = shown ? 1 - (end - shown[0]) / span : 0;
    const values = series.flatMap(({ column }) => samples.map((sample) => sample[column] || 0));
    const top = roundUp(Math.max(least, ...values));
    const plot = h("div.plot", {
      tabindex: 0,
      role: "group",
      "aria-label": `${title} of the last minutes, at most ${format(Math.max(0, ...values))}. ` +
        "The arrow keys read single values.",
      onpointermove,
      onpointerleave: () => moveTo(null),
      onblur: () => cursor && moveTo(null),
      onkeydown,
    },
    h("svg", { viewBox: "0 0 1000 100", preserveAspectRatio: "none", "aria-hidden": "true" },
      h("path.grid", { d: GRID }), h("path.axes", { d: "M0 0V100H1000" }),
      series.map(({ column, style }) => {
        const path = pathOf(samples, column, end, span, top);
        return [h(`path.series.${style}`, { d: path }),
          h(`path.dots.${style}`, { d: dotsOf(path) })];
      }),
      shown && h("line.cursor", { x1: 1000 * share, x2: 1000 * share, y1: 0, y2: 100 })),
    h("div", { "aria-live": "polite" }, shown &&
      h(`div.tip.${share > 0.5 ? "before" : "after"}`, { style: { left: `${100 * share}%` } },
        h("strong", {}, clock(shown[0])), valuesOf(chart, shown))));
    const labels = (/** @type {string} */ axis, /** @type {(share: number) => string} */ text) =>
      h(`div.${axis}`, { "aria-hidden": "true" }, TICKS.map((at) => h("span", {}, text(at))));
    return card(title, unit,
      h("div.row.legends", {}, valuesOf(chart, samples[samples.length - 1])),
      h("div.chart", {}, labels("y-axis", (at) => tick(top * (1 - at))), plot,
        labels("x-axis", (at) => (end ? clock(end - (1 - at) * span) : ""))));
  };
}

/**
 * Returns a function that renders the throughput, errors and latency in some samples.
 * @param {() => void} update
 */
export function loadCharts(update) {
  const charts = CHARTS.map((chart) => lineChart(chart, update));
  return (/** @type {Sample[]} */ samples) =>
    h("div.charts", { key: "charts" }, charts.map((render) => render(samples)));
}
