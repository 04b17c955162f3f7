// Where regions lie on the ring. A position is a share of the whole ring, from 0 to 1. The part
// that is zoomed in on is spread over the circle, clockwise from the top.

/** @typedef {import("./model.js").Region} Region */

const TRANSITION_MS = 600;
// Of the average region, so that empty ones stay visible.
const MIN_SHARE = 0.12;
// Between the ends of a part that is zoomed in on.
const ZOOM_GAP = 0.3;
const MIN_REGIONS_SHOWN = 4;

export class RingLayout {
  constructor() {
    /** @type {Region[]} In key order; while it moves, also those that were merged away. */
    this.regions = [];
    /** @type {Map<number, number>} */
    this.indexes = new Map();
    /** Where each region begins, and where the last one ends. */
    this.starts = new Float64Array(1);
    /** The shares of the regions at the beginning and at the end of a transition. */
    this.from = new Float64Array();
    this.to = new Float64Array();
    this.changedAt = -Infinity;
    this.isMoving = false;
    this.zoom = { start: 0, span: 1 };
  }

  /**
   * New regions grow from nothing, and those that are gone shrink to nothing.
   * @param {Region[]} regions
   * @param {boolean} bySize
   * @param {number | null} now Null: without a transition.
   */
  setRegions(regions, bySize, now) {
    const average = regions.reduce((sum, region) => sum + region.bytes, 0) / regions.length;
    const weightOf = (/** @type {Region} */ region) =>
      (bySize && average ? Math.max(region.bytes / average, MIN_SHARE) : 1);
    const total = regions.reduce((sum, region) => sum + weightOf(region), 0);
    const wanted = new Set(regions.map((region) => region.id));
    /** @type {[Region, number, number][]} */
    const parts = [];
    let old = now === null ? this.regions.length : 0;
    const keepGoneBefore = (/** @type {number} */ end) => {
      for (; old < end; old += 1) {
        const share = this.shareOf(old);
        if (share && !wanted.has(this.regions[old].id)) parts.push([this.regions[old], share, 0]);
      }
    };
    for (const region of regions) {
      const index = this.indexes.get(region.id);
      if (index !== undefined) keepGoneBefore(index);
      parts.push([region, index === undefined ? 0 : this.shareOf(index), weightOf(region) / total]);
    }
    keepGoneBefore(this.regions.length);
    this.regions = parts.map((part) => part[0]);
    this.from = Float64Array.from(parts, (part) => part[1]);
    this.to = Float64Array.from(parts, (part) => part[2]);
    this.indexes = new Map(this.regions.map((region, i) => [region.id, i]));
    this.starts = new Float64Array(parts.length + 1);
    const moves = now !== null && this.from.some((share) => share > 0) &&
      parts.some(([, from, to]) => Math.abs(from - to) > 1e-3 * this.zoom.span);
    this.changedAt = moves ? now : -Infinity;
    this.isMoving = true;
    this.advance(now || 0);
  }

  /** @param {number} now */
  advance(now) {
    if (!this.isMoving) return;
    const linear = Math.max(0, Math.min(1, (now - this.changedAt) / TRANSITION_MS));
    const eased = linear * linear * (3 - 2 * linear);
    for (let i = 0; i < this.to.length; i += 1) {
      this.starts[i + 1] = this.starts[i] + this.from[i] * (1 - eased) + this.to[i] * eased;
    }
    this.isMoving = linear < 1;
  }

  /** @param {number} index */
  shareOf(index) {
    return this.starts[index + 1] - this.starts[index];
  }

  /** @param {number} index */
  middleOf(index) {
    return (this.starts[index] + this.starts[index + 1]) / 2;
  }

  /** @param {number} position */
  indexAt(position) {
    let [low, high] = [0, this.regions.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.starts[middle] <= position) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** The angle that the regions cover. */
  get sweep() {
    return 2 * Math.PI - (this.zoom.span < 1 ? ZOOM_GAP : 0);
  }

  /**
   * As canvases count it. Positions out of view are at the ends.
   * @param {number} position
   */
  angleOf(position) {
    const share = Math.max(0, Math.min(1, (position - this.zoom.start) / this.zoom.span));
    return Math.PI / 2 + (share - 0.5) * this.sweep;
  }

  /**
   * Null in the gap.
   * @param {number} x
   * @param {number} y From the centre.
   */
  positionAt(x, y) {
    const share = Math.atan2(-x, y) / this.sweep + 0.5;
    return share < 0 || share > 1 ? null : this.zoom.start + share * this.zoom.span;
  }

  /**
   * The angle of the middle of what is in view of the region, or null.
   * @param {number} id
   */
  angleOfRegion(id) {
    const index = this.indexes.get(id);
    if (index === undefined) return null;
    const [start, end] = [this.starts[index], this.starts[index + 1]];
    if (end < this.zoom.start || start > this.zoom.start + this.zoom.span) return null;
    return (this.angleOf(start) + this.angleOf(end)) / 2;
  }

  /**
   * `position` stays where it is.
   * @param {number} factor
   * @param {number} position
   */
  zoomBy(factor, position) {
    const least = Math.min(1, (MIN_REGIONS_SHOWN * MIN_SHARE) / this.regions.length);
    const span = Math.max(least, Math.min(1, this.zoom.span / factor));
    this.show(position - ((position - this.zoom.start) * span) / this.zoom.span, span);
  }

  /** @param {number} start */
  show(start, span = this.zoom.span) {
    this.zoom = { start: Math.max(0, Math.min(1 - span, start)), span };
  }

  /**
   * Pans if the region is out of view.
   * @param {number} id
   */
  reveal(id) {
    const index = this.indexes.get(id);
    if (index === undefined || this.angleOfRegion(id) !== null) return;
    this.show(this.middleOf(index) - this.zoom.span / 2);
  }
}
