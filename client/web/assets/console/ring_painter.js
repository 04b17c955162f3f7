// Draws the ring. The outer track shows the leaders, the inner ones the other replicas, each in its
// store's colour. Regions too narrow to see are drawn in groups, as the stores' shares of them, so
// the work of a frame depends on the size of the canvas far more than on the number of regions.
import { visible } from "./dom.js";
import { colourOf, findSpace, model, spaceName, unavailable } from "./model.js";

/** @typedef {import("./model.js").Region} Region */
/** @typedef {{x: number, y: number}} Point From the centre. */

// In pixels along the outer edge.
const MIN_REGION_WIDTH = 4;
const GROUP_WIDTH = 18;
const MIN_NUMBERED_WIDTH = 17;
const THEME = ["surface", "surface-2", "border-strong", "text", "muted", "hot", "bad", "font"];
const TAU = 2 * Math.PI;

/** @param {number} angle @param {number} radius @returns {Point} */
export function polar(angle, radius) {
  return { x: Math.cos(angle) * radius, y: Math.sin(angle) * radius };
}

export class RingPainter {
  /** @param {HTMLCanvasElement} canvas @param {import("./ring_layout.js").RingLayout} layout */
  constructor(canvas, layout) {
    this.canvas = canvas;
    this.layout = layout;
    this.pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d", { alpha: false }));
    this.size = 0;
    /** Radii: the leaders' track is from `middle` to `outer`. */
    this.outer = this.middle = this.inner = 0;
    /** @type {Record<string, string>} */
    this.theme = {};
    /** @type {Map<number, {colour: string, alpha: number, index: number}>} */
    this.stores = new Map();
  }

  /**
   * Reads the size, theme and stores.
   * @param {number} onlyStore Others fade; 0: none do.
   */
  prepare(onlyStore) {
    const style = getComputedStyle(this.canvas);
    for (const name of THEME) {
      this.theme[name] = style.getPropertyValue(`--${name}`);
    }
    this.stores = new Map(model.stores.map(({ id, down }, index) => [id, {
      colour: style.getPropertyValue(down ? "--border-strong" : `--c${colourOf(id)}`),
      alpha: onlyStore && id !== onlyStore ? 0.15 : down ? 0.5 : 1,
      index,
    }]));
    this.size = this.canvas.clientWidth;
    const pixels = Math.round(this.size * devicePixelRatio);
    if (this.canvas.width !== pixels) this.canvas.width = this.canvas.height = pixels;
    this.outer = Math.max(20, this.size / 2 - (this.size < 480 ? 34 : 52));
    this.middle = this.outer * 0.865;
    this.inner = this.outer * 0.69;
  }

  /**
   * The radii of a region's n-th replica.
   * @param {Region} region
   * @param {number} n
   */
  trackOf(region, n) {
    if (region.leader && n === 0) return [this.middle + 1, this.outer];
    const first = region.leader ? 1 : 0;
    const depth = (this.middle - this.inner) / (region.stores.length - first);
    return [this.middle - (n - first + 1) * depth, this.middle - (n - first) * depth - 1.5];
  }

  /**
   * The replica under a point.
   * @param {Point} point
   */
  find({ x, y }) {
    const radius = Math.hypot(x, y);
    const position = this.layout.positionAt(x, y);
    if (position === null || radius < this.inner || radius > this.outer + 8) return null;
    const region = this.layout.regions[this.layout.indexAt(position)];
    if (!region) return null;
    const n = region.stores.findIndex((_, i) => radius >= this.trackOf(region, i)[0]);
    return { region, store: region.stores[Math.max(0, n)], position };
  }

  /**
   * Begins a path.
   * @param {number} from
   * @param {number} to
   * @param {number[]} radii
   */
  sector(from, to, [inner, outer]) {
    const { pen } = this;
    pen.beginPath();
    if ((to - from) * outer > 24) {
      pen.arc(0, 0, outer, from, to);
      pen.arc(0, 0, inner, to, from, true);
    } else {
      // Straight edges are drawn faster, and look the same.
      const [x0, y0, x1, y1] = [Math.cos(from), Math.sin(from), Math.cos(to), Math.sin(to)];
      pen.moveTo(x0 * outer, y0 * outer);
      pen.lineTo(x1 * outer, y1 * outer);
      pen.lineTo(x1 * inner, y1 * inner);
      pen.lineTo(x0 * inner, y0 * inner);
    }
    pen.closePath();
  }

  /** @param {number} store @param {number} alpha */
  useStore(store, alpha = 1) {
    const style = this.stores.get(store) || { colour: this.theme.muted, alpha: 1 };
    this.pen.fillStyle = this.pen.strokeStyle = style.colour;
    this.pen.globalAlpha = style.alpha * alpha;
  }

  /** @param {string} name Of a colour of the theme. */
  use(name, alpha = 1) {
    this.pen.fillStyle = this.pen.strokeStyle = this.theme[name];
    this.pen.globalAlpha = alpha;
  }

  /** @param {string} text @param {Point} point */
  label(text, { x, y }, font = "11px") {
    this.pen.font = `${font} ${this.theme.font}`;
    this.pen.fillText(text, x, y);
  }

  /**
   * Along the ring, and upright.
   * @param {string} text
   * @param {number} angle
   * @param {number} at
   */
  ringLabel(text, angle, at, font = "11px") {
    const { x, y } = polar(angle, at);
    this.pen.save();
    this.pen.translate(x, y);
    this.pen.rotate(angle + (y > 0 ? -TAU : TAU) / 4);
    this.label(text, { x: 0, y: 0 }, font);
    this.pen.restore();
  }

  /** @param {Point} from @param {Point} to @param {number[]} dashes */
  line(from, to, width = 1, dashes = []) {
    const { pen } = this;
    pen.lineWidth = width;
    pen.setLineDash(dashes);
    pen.beginPath();
    pen.moveTo(from.x, from.y);
    pen.lineTo(to.x, to.y);
    pen.stroke();
    pen.setLineDash([]);
  }

  /** @param {Point} point @param {number} radius */
  dot({ x, y }, radius) {
    this.pen.beginPath();
    this.pen.arc(x, y, radius, 0, TAU);
    this.pen.fill();
  }

  /** Everything that does not depend on the selection. */
  paint() {
    const { pen, layout } = this;
    const half = this.canvas.width / 2;
    pen.setTransform(devicePixelRatio, 0, 0, devicePixelRatio, half, half);
    pen.textAlign = "center";
    pen.textBaseline = "middle";
    this.use("surface");
    pen.fillRect(-this.size, -this.size, 2 * this.size, 2 * this.size);
    if (!layout.regions.length) return;
    const pixel = layout.zoom.span / (layout.sweep * this.outer);
    const first = layout.indexAt(layout.zoom.start);
    const last = layout.indexAt(layout.zoom.start + layout.zoom.span);
    const isNarrow = (/** @type {number} */ i) => layout.shareOf(i) < MIN_REGION_WIDTH * pixel;
    for (let i = first; i <= last;) {
      let end = i + 1;
      const limit = layout.starts[i] + GROUP_WIDTH * pixel;
      while (isNarrow(i) && end <= last && isNarrow(end) && layout.starts[end] < limit) end += 1;
      const [from, to] = [layout.angleOf(layout.starts[i]), layout.angleOf(layout.starts[end])];
      const gap = Math.min(0.75 / this.outer, (to - from) / 8);
      if (end > i + 1) this.paintGroup(i, end, from + gap, to - gap);
      else if (to > from) this.paintRegion(layout.regions[i], from + gap, to - gap);
      i = end;
    }
    this.paintSpaces(first, last);
    this.paintLoad();
    if (unavailable.size) this.paintOutage(first, last);
  }

  /**
   * A tint over each run of unavailable regions, and a band outside of it.
   * @param {number} first
   * @param {number} last
   */
  paintOutage(first, last) {
    const { regions, starts } = this.layout;
    const least = MIN_REGION_WIDTH / this.outer;
    let painted = -Infinity;
    for (let begin = first, end = first; begin <= last; begin = end) {
      const fault = unavailable.get(regions[begin].id);
      while (end <= last && unavailable.get(regions[end].id) === fault) end += 1;
      const from = Math.max(painted, this.layout.angleOf(starts[begin]));
      if (!fault || this.layout.angleOf(starts[end]) <= painted) continue;
      painted = Math.max(from + least, this.layout.angleOf(starts[end]));
      this.sector(from, painted, [this.inner, this.outer]);
      this.use("bad", 0.25);
      this.pen.fill();
      this.sector(from, painted, [this.outer + 2, this.outer + 16]);
      this.use("bad");
      this.pen.fill();
      if ((painted - from) * this.outer < 64) continue;
      this.use("surface");
      this.ringLabel(fault, (from + painted) / 2, this.outer + 9, "600 10px");
    }
  }

  /** @param {Region} region @param {number} from @param {number} to */
  paintRegion(region, from, to) {
    const width = (to - from) * this.outer;
    region.stores.forEach((store, n) => {
      const radii = this.trackOf(region, n);
      const leads = store === region.leader && !unavailable.has(region.id);
      const isHollow = region.learners.includes(store) || region.behind.includes(store);
      this.sector(from, to, radii);
      this.useStore(store, leads ? 1 : isHollow ? 0.12 : 0.5);
      this.pen.fill();
      if (isHollow) {
        this.useStore(store);
        this.pen.lineWidth = 1;
        this.pen.stroke();
      }
      if (width < MIN_NUMBERED_WIDTH || radii[1] - radii[0] < 11) return;
      const alpha = this.pen.globalAlpha;
      this.use(leads && alpha > 0.6 ? "surface" : "text", alpha > 0.2 ? 0.9 : 0.4);
      const hasRoom = Math.min(width, radii[1] - radii[0]) > 30;
      const text = leads && hasRoom ? `★ ${store}` : String(store);
      this.label(text, polar((from + to) / 2, (radii[0] + radii[1]) / 2),
        leads ? "600 11px" : "10px");
    });
  }

  /** @param {number} begin @param {number} end @param {number} from @param {number} to */
  paintGroup(begin, end, from, to) {
    // Those of stores that PD does not list are last.
    const leaders = new Float64Array(this.stores.size + 1);
    const followers = new Float64Array(this.stores.size + 1);
    for (let i = begin; i < end; i += 1) {
      const { stores, leader } = this.layout.regions[i];
      for (const store of stores) {
        const style = this.stores.get(store);
        (store === leader ? leaders : followers)[style ? style.index : this.stores.size] += 1;
      }
    }
    /** @type {[Float64Array, number, number, number][]} */
    const tracks = [[leaders, this.middle + 1, this.outer, 1],
      [followers, this.inner, this.middle - 1.5, 0.5]];
    for (const [counts, inner, outer, alpha] of tracks) {
      const depth = (outer - inner) / counts.reduce((sum, count) => sum + count, 0);
      let radius = outer;
      for (const [store, { index }] of this.stores) {
        if (!counts[index]) continue;
        this.sector(from, to, [radius - counts[index] * depth, radius]);
        this.useStore(store, alpha);
        this.pen.fill();
        radius -= counts[index] * depth;
      }
    }
  }

  /**
   * The names of the keyspaces, and their arcs.
   * @param {number} first
   * @param {number} last
   */
  paintSpaces(first, last) {
    const { regions, starts } = this.layout;
    const radius = this.size / 2 - 9;
    for (let begin = first, end = first; begin <= last; begin = end) {
      const { space } = regions[begin];
      while (end <= last && regions[end].space === space) end += 1;
      const found = findSpace(space);
      const [from, to] = [this.layout.angleOf(starts[begin]), this.layout.angleOf(starts[end])];
      if (!found || (to - from) * radius < 6) continue;
      this.use("border-strong", 0.6);
      this.pen.lineWidth = 1;
      this.pen.beginPath();
      this.pen.arc(0, 0, radius - 9, from + 2 / radius, to - 2 / radius);
      this.pen.stroke();
      if (found.arcs > 1) this.paintArcs(begin, end);
      const name = visible(spaceName(space)).slice(0, 24) +
        (found.arcs > 1 ? ` · ${found.arcs} arcs` : "");
      this.use("muted");
      if ((to - from) * radius > 6.5 * name.length) this.ringLabel(name, (from + to) / 2, radius);
    }
  }

  /**
   * Marks where arcs begin, as far as there is room.
   * @param {number} begin
   * @param {number} end
   */
  paintArcs(begin, end) {
    const { regions, starts } = this.layout;
    let [marked, numbered] = [-Infinity, -Infinity];
    for (let i = begin; i < end; i += 1) {
      if (i > begin && regions[i].arc === regions[i - 1].arc) continue;
      const angle = this.layout.angleOf(starts[i]);
      if ((angle - marked) * this.outer < 5) continue;
      marked = angle;
      this.use("muted", 0.8);
      this.line(polar(angle, this.inner - 5), polar(angle, this.inner - 1));
      if ((angle - numbered) * this.inner < 26) continue;
      numbered = angle;
      this.label(String(regions[i].arc), polar(angle, this.inner - 13), "9px");
    }
  }

  /** A bar outside of each busy region. */
  paintLoad() {
    const most = Math.max(100, ...model.busy.map(({ reads, writes }) => reads + writes));
    const room = this.size / 2 - 24 - this.outer;
    for (const { id, reads, writes, hot } of model.busy) {
      const angles = this.anglesOf(id, hot ? 5 : 2);
      if (!angles) continue;
      const height = 2 + ((room - 2) * (reads + writes)) / most;
      this.sector(angles[0], angles[1], [this.outer + 3, this.outer + 3 + height]);
      this.use(hot ? "hot" : "muted", hot ? 1 : 0.35);
      this.pen.fill();
      if (!hot || height < 12 || (angles[1] - angles[0]) * this.outer < 26) continue;
      this.use("surface");
      this.ringLabel("hot", (angles[0] + angles[1]) / 2, this.outer + 3 + height / 2, "600 10px");
    }
  }

  /**
   * Null if it is out of view.
   * @param {number} id
   * @param {number} leastWidth In pixels.
   */
  anglesOf(id, leastWidth) {
    const middle = this.layout.angleOfRegion(id);
    if (middle === null) return null;
    const start = this.layout.angleOf(this.layout.starts[this.layout.indexes.get(id) || 0]);
    const half = Math.max(middle - start - 0.75 / this.outer, leastWidth / 2 / this.outer);
    return [middle - half, middle + half];
  }

  /** @param {number} id @param {number} width @param {number} margin */
  outline(id, width, margin = 1) {
    const angles = this.anglesOf(id, 4 + margin);
    if (!angles) return;
    this.sector(angles[0], angles[1], [Math.max(1, this.inner - margin), this.outer + margin]);
    this.pen.lineWidth = width;
    this.pen.stroke();
  }
}
