/** @import { Blender } from "./blend.js" */
/** @import { TimedView } from "./connection.js" */

/** The playhead closes its distance to the room's clock at about this time constant, so that jitter does not show. */
const DRIFT_MS = 400;
/** The playhead jumps if it is this far behind, as after the tab was hidden. */
const MAX_LAG_MS = 500;

/** Keeps a room's recent views, and plays them back slightly in the past, so that there is usually a next one to move toward. */
export class Playback {
  /** Oldest first. @type {TimedView[]} */
  #views = [];
  /** In ticks. */
  #playhead = -Infinity;
  #time = NaN;
  #blender;

  /** @param {Blender} blender */
  constructor(blender) {
    this.#blender = blender;
  }

  /** A tick that is not later replaces the views from there on, as after a failover. @param {TimedView} timed @param {number} keptTicks */
  add(timed, keptTicks) {
    this.#views = [...this.#views.filter(({ tick }) => tick < timed.tick && tick >= timed.tick - keptTicks), timed];
  }

  /** @param {number} now @param {number} tickEvery @param {number} delay @returns {{ view: unknown, from: unknown }} `from` is the view before blending */
  advance(now, tickEvery, delay) {
    const views = this.#views, newest = views[views.length - 1].tick, elapsed = Math.max(now - this.#time || 0, 0);
    const target = newest + 0.5 - delay / tickEvery, running = this.#playhead + elapsed / tickEvery; // the newest view is half a tick old on average
    const isLost = target - running > MAX_LAG_MS / tickEvery || this.#playhead > newest;
    const playhead = isLost ? target : running + (target - running) * Math.min(elapsed / DRIFT_MS, 1);
    this.#playhead = Math.min(Math.max(playhead, views[0].tick), newest);
    this.#time = now;

    const i = views.findLastIndex(({ tick }) => tick <= this.#playhead), [before, from, to, after] = [views[i - 1], views[i], views[i + 1], views[i + 2]];
    if (!to) return { view: from.view, from: from.view };
    const span = to.tick - from.tick;
    const time = { share: (this.#playhead - from.tick) / span, before: (from.tick - before?.tick) / span, after: (after?.tick - to.tick) / span };
    return { view: this.#blender.blend(from.view, to.view, { before: before?.view, after: after?.view }, time), from: from.view };
  }
}
