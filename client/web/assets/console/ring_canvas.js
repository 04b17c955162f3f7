// The ring as a control: the stores in its centre, the selection, the animations of changes, and
// input by mouse, touch and keyboard. It draws only while something changes.
import { h, patch } from "./dom.js";
import { counted, size } from "./format.js";
import { colourOf, model, placeText, spaceName, unavailable } from "./model.js";
import { RingLayout } from "./ring_layout.js";
import { RingPainter, polar } from "./ring_painter.js";

/** @typedef {import("./model.js").Region} Region */
/** @typedef {import("./ring_painter.js").Point} Point */
/**
 * @typedef {{onSelect: (region: number) => void, onStore: (store: number) => void,
 *   onDrop: (region: Region, from: number, to: number) => void, onZoom: () => void}} Listeners
 */

const ANIMATION_MS = 1400;
const MAX_ANIMATIONS = 24;
// With more stores, the centre has only those of the selected region.
const MAX_NODES = 12;
const MIN_DRAG = 6;
const HELP = "Ring of regions. Left and right arrows select a region, Enter opens it, plus and " +
  "minus zoom. The table of regions has the same content.";

export class RingCanvas {
  /** @param {Listeners} listeners */
  constructor(listeners) {
    this.listeners = listeners;
    this.canvas = /** @type {HTMLCanvasElement} */ (
      h("canvas", { tabindex: 0, role: "application", "aria-label": HELP }));
    this.nodes = h("div");
    this.tip = h("div.tip", { "aria-hidden": "true", hidden: true });
    this.root = h("div.ring", {}, this.canvas, this.nodes, this.tip);
    this.layout = new RingLayout();
    this.painter = new RingPainter(this.canvas, this.layout);
    this.shown = { regions: /** @type {Region[]} */ ([]), bySize: true, region: 0, store: 0 };
    /** @type {Map<number, Point>} Of the stores in the centre. */
    this.places = new Map();
    /** @type {{region: Region, store: number, start: Point, at: Point | null} | null} */
    this.drag = null;
    /** @type {{change: import("./model.js").Change, start: number}[]} */
    this.animations = [];
    this.lastChange = model.changes.length ? model.changes[0].serial : 0;
    this.hovered = 0;
    this.frame = 0;
    this.resizes = new ResizeObserver(() => this.show(this.shown));
    this.resizes.observe(this.canvas);
    this.canvas.onpointerdown = (event) => this.onPress(event);
    this.canvas.onpointermove = (event) => this.onMove(event);
    this.canvas.onpointerup = (event) => this.onRelease(event);
    this.canvas.onpointerleave = this.canvas.onpointercancel = () => this.endGesture();
    this.canvas.onkeydown = (event) => this.onKey(event);
    this.canvas.addEventListener("wheel", (event) => this.onWheel(event), { passive: false });
  }

  close() {
    this.resizes.disconnect();
    cancelAnimationFrame(this.frame);
  }

  /** @param {RingCanvas["shown"]} shown `region` is selected, and `store` stands out. */
  show(shown) {
    const animates = !matchMedia("(prefers-reduced-motion: reduce)").matches;
    const now = performance.now();
    if (shown.regions !== this.shown.regions || shown.bySize !== this.shown.bySize) {
      this.layout.setRegions(shown.regions, shown.bySize, animates ? now : null);
    }
    if (shown.region !== this.shown.region) this.layout.reveal(shown.region);
    this.shown = shown;
    const news = model.changes.filter((change) => change.serial > this.lastChange);
    if (news.length) this.lastChange = news[0].serial;
    if (animates) this.animations.push(...news.map((change) => ({ change, start: now })));
    this.animations = this.animations.slice(-MAX_ANIMATIONS);
    this.painter.prepare(shown.store);
    this.placeStores();
    this.redraw();
  }

  placeStores() {
    const region = model.regionsById.get(this.shown.region);
    const holds = (/** @type {number} */ id) => !!region && region.stores.includes(id);
    const stores = model.stores.filter(({ id }) => model.stores.length <= MAX_NODES || holds(id));
    const radius = stores.length < 2 ? 0 : this.painter.inner * (stores.length > 6 ? 0.64 : 0.5);
    this.places = new Map(stores.map(({ id }, i) =>
      [id, polar((2 * Math.PI * i) / stores.length - Math.PI / 2, radius)]));
    patch(this.nodes, stores.map(({ id, down, state }) => {
      const { x, y } = this.places.get(id) || { x: 0, y: 0 };
      const leads = !!region && region.leader === id;
      const marks = `${down ? ".down" : ""}${region && !holds(id) ? ".idle" : ""}`;
      return h(`button.node.c${colourOf(id)}${marks}`, {
        key: id,
        type: "button",
        "data-store": id,
        "aria-label": `Highlight store ${id}, ${state}`,
        "aria-pressed": String(id === this.shown.store),
        style: { translate: `${Math.round(x)}px ${Math.round(y)}px` },
        onclick: () => this.listeners.onStore(id),
      }, h("span", {}, down ? "down" : leads ? "leader" : "store"), h("strong", {}, id));
    }));
  }

  redraw() {
    this.frame = this.frame || requestAnimationFrame(() => this.draw());
  }

  draw() {
    const { painter, layout } = this;
    const now = performance.now();
    this.frame = 0;
    this.animations = this.animations.filter(({ start }) => now - start < ANIMATION_MS);
    layout.advance(now);
    painter.paint();
    painter.use("text", 0.45);
    painter.outline(this.hovered, 1);
    this.drawSelection();
    for (const { change, start } of this.animations) {
      this.drawChange(change, (now - start) / ANIMATION_MS);
    }
    if (this.drag && this.drag.at) {
      painter.useStore(this.drag.store);
      painter.line(this.drag.start, this.drag.at, 2, [5, 4]);
      painter.dot(this.drag.at, 8);
    }
    const isMoving = layout.isMoving || this.animations.length > 0;
    this.canvas.setAttribute("aria-busy", String(isMoving));
    if (isMoving) this.redraw();
  }

  drawSelection() {
    const { painter } = this;
    const region = model.regionsById.get(this.shown.region);
    const angle = region ? this.layout.angleOfRegion(region.id) : null;
    if (!region || angle === null) return;
    const anchor = polar(angle, painter.inner - 1);
    for (const store of region.stores) {
      painter.useStore(store);
      painter.line(anchor, this.places.get(store) || anchor, store === region.leader ? 3 : 1.5,
        region.learners.includes(store) ? [5, 4] : []);
    }
    painter.use("text");
    painter.outline(region.id, 2);
    painter.dot(anchor, 3.5);
  }

  /** @param {import("./model.js").Change} change @param {number} progress From 0 to 1. */
  drawChange({ kind, region, from, to }, progress) {
    const { painter } = this;
    const angle = this.layout.angleOfRegion(region);
    if (angle === null) return;
    const anchor = polar(angle, painter.inner);
    // A split spreads outwards, a merge closes in.
    painter.use("text", 0.8 * (1 - progress));
    painter.outline(region, 1.5, 1 + 12 * (kind === "merge" ? 1 - progress : progress));
    if (kind === "split" || kind === "merge") {
      painter.use("text", 1 - progress * progress);
      painter.ringLabel(kind, angle, painter.inner - 26, "600 11px");
      return;
    }
    // A dot travels from store to store, on a curve towards the region.
    const [a, b] = [this.places.get(from) || anchor, this.places.get(to) || anchor];
    const [t, u] = [progress, 1 - progress];
    const along = (/** @type {"x" | "y"} */ axis) =>
      u * u * a[axis] + 2 * u * t * anchor[axis] + t * t * b[axis];
    painter.useStore(to || from);
    painter.dot({ x: along("x"), y: along("y") }, kind === "leader" ? 4 : 7);
  }

  /** @param {MouseEvent} event @returns {Point} */
  pointOf({ clientX, clientY }) {
    const { left, top, width, height } = this.canvas.getBoundingClientRect();
    return { x: clientX - left - width / 2, y: clientY - top - height / 2 };
  }

  /** @param {PointerEvent} event */
  onPress(event) {
    if (event.button !== 0) return;
    const start = this.pointOf(event);
    const found = this.painter.find(start);
    this.drag = found && { ...found, start, at: null };
    if (found) this.canvas.setPointerCapture(event.pointerId);
    if (event.pointerType === "mouse") this.listeners.onSelect(found ? found.region.id : 0);
  }

  /** @param {PointerEvent} event */
  onMove(event) {
    const point = this.pointOf(event);
    const { drag } = this;
    const distance = drag ? Math.hypot(point.x - drag.start.x, point.y - drag.start.y) : 0;
    if (drag && (drag.at || distance > MIN_DRAG)) {
      drag.at = point;
      document.body.classList.add("dragging");
      const target = storeAt(event);
      this.showTip(point, [`Region ${drag.region.id}: store ${drag.store} → `,
        target ? `store ${target}` : "drop it on a store"]);
      return this.redraw();
    }
    const found = this.painter.find(point);
    this.canvas.style.cursor = found ? "grab" : "";
    this.showTip(point, found && [
      h("strong", {}, `Region ${found.region.id}`),
      ` · ${found.store === found.region.leader ? "leader" : "replica"} on store ${found.store}`,
      unavailable.has(found.region.id) ? ` · ${unavailable.get(found.region.id)}` : "",
      h("div.clip", {}, `${spaceName(found.region.space)}: ${placeText(found.region)}`),
      `${size(found.region.bytes)}, ${counted(found.region.keys, "key")}`]);
    const hovered = found ? found.region.id : 0;
    if (hovered !== this.hovered) this.redraw();
    this.hovered = hovered;
  }

  /** @param {Point} point @param {(Node | string)[] | null} content */
  showTip({ x, y }, content) {
    this.tip.hidden = !content;
    patch(this.tip, content);
    this.tip.style.translate = `calc(${x}px + ${x > 0 ? "-100% - 12px" : "12px"}) ${y + 16}px`;
  }

  /** @param {PointerEvent} event */
  onRelease(event) {
    const { drag } = this;
    const target = storeAt(event);
    this.endGesture();
    if (!drag) return;
    const { region, store, at } = drag;
    if (!at) this.listeners.onSelect(region.id);
    else if (target && target !== store) this.listeners.onDrop(region, store, target);
  }

  endGesture() {
    this.drag = null;
    this.hovered = 0;
    this.tip.hidden = true;
    document.body.classList.remove("dragging");
    this.redraw();
  }

  /**
   * Zooms over the tracks only; elsewhere the page scrolls.
   * @param {WheelEvent} event
   */
  onWheel(event) {
    const found = this.painter.find(this.pointOf(event));
    if (!found || (event.deltaY > 0 && this.layout.zoom.span === 1)) return;
    event.preventDefault();
    const pixels = event.deltaMode ? 30 * event.deltaY : event.deltaY;
    this.layout.zoomBy(Math.exp(-pixels / 300), found.position);
    this.onZoomed();
  }

  /**
   * Towards the selected region.
   * @param {number} factor 0: shows the whole ring.
   */
  zoom(factor) {
    const { layout } = this;
    const index = layout.indexes.get(this.shown.region);
    const centre = layout.zoom.start + layout.zoom.span / 2;
    layout.zoomBy(factor, index === undefined ? centre : layout.middleOf(index));
    this.onZoomed();
  }

  /** @param {number} direction */
  pan(direction) {
    this.layout.show(this.layout.zoom.start + (direction * this.layout.zoom.span) / 4);
    this.onZoomed();
  }

  onZoomed() {
    this.listeners.onZoom();
    this.redraw();
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { regions, region } = this.shown;
    const index = regions.findIndex(({ id }) => id === region);
    const page = Math.ceil((regions.length * this.layout.zoom.span) / 10);
    const select = (/** @type {number} */ i) =>
      regions.length && this.listeners.onSelect(regions[(i + regions.length) % regions.length].id);
    /** @type {Record<string, () => unknown>} */
    const keys = {
      ArrowRight: () => select(index + 1),
      ArrowLeft: () => select(Math.max(0, index) - 1),
      PageDown: () => select(index + page),
      PageUp: () => select(Math.max(0, index) - page),
      Home: () => select(0),
      End: () => select(-1),
      Enter: () => region && (location.hash = `#/region/${region}`),
      Escape: () => (this.drag ? this.endGesture() : this.listeners.onSelect(0)),
      "+": () => this.zoom(2),
      "=": () => this.zoom(2),
      "-": () => this.zoom(0.5),
      0: () => this.zoom(0),
    };
    if (!keys[event.key]) return;
    event.preventDefault();
    keys[event.key]();
  }
}

/**
 * The store under the pointer, in the centre or in the list; 0: none.
 * @param {MouseEvent} event
 */
function storeAt({ clientX, clientY }) {
  const under = document.elementFromPoint(clientX, clientY);
  const store = under && under.closest("[data-store]");
  return store ? Number(store.getAttribute("data-store")) : 0;
}
