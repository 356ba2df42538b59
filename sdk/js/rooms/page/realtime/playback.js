/** @import { Blender, TimedView } from "../../shared/realtime/blend.js" */

/** The playhead closes its distance to the room's clock with the longer of these time constants, so that jitter does not show. */
const DRIFT_MS = 400, DRIFT_TICKS = 5;
/** The playhead jumps if it is this far behind, as after the tab was hidden. */
const MAX_LAG_MS = 500;

/** Keeps a room's recent views, and plays them back slightly in the past, so that there is usually a next one to move toward. */
export class Playback {
  /** Oldest first. @type {TimedView[]} */
  #views = [];
  /** In ticks. */
  #playhead = -Infinity;
  /** Whether the playhead has run out of views, and waits for its delay to build up again. */
  #isBuffering = false;
  /** How long ago the newest tick arrived. */
  #age = 0;
  /** When that was, on the clock of `performance.now`, until the next picture. @type {number | undefined} */
  #arrivedAt;
  #time = NaN;
  #blender;

  /** @param {Blender} blender */
  constructor(blender) {
    this.#blender = blender;
  }

  /** A tick that is not later replaces the views from there on, as after a failover. @param {TimedView} timed @param {number} keptTicks */
  add(timed, keptTicks) {
    if (timed.tick !== this.#views.at(-1)?.tick) this.#arrivedAt = performance.now();
    this.#views = [...this.#views.filter(({ tick }) => tick < timed.tick && tick >= timed.tick - keptTicks), timed];
  }

  /** @param {number} now @param {number} tickEvery @param {number} delay @returns {{ view: unknown, from: unknown, tick: number }} `from` is the view before blending */
  advance(now, tickEvery, delay) {
    const views = this.#views, newest = views[views.length - 1].tick, elapsed = Math.max(now - this.#time || 0, 0);
    this.#age = this.#arrivedAt === undefined ? this.#age + elapsed : Math.min(performance.now() - this.#arrivedAt, elapsed);
    this.#arrivedAt = undefined;
    this.#time = now;

    const target = newest + (this.#age - delay) / tickEvery, previous = this.#playhead;
    const playhead = previous > newest ? target : this.#follow(target, elapsed, tickEvery);
    this.#playhead = Math.min(Math.max(playhead, views[0].tick), newest);
    this.#isBuffering = this.#playhead === newest || this.#playhead !== playhead || this.#isBuffering && target < previous;
    return { ...this.#blender.sample(views, this.#playhead), tick: this.#playhead };
  }

  /** Returns the playhead's next position, which is never an earlier one. @param {number} target @param {number} elapsed @param {number} tickEvery */
  #follow(target, elapsed, tickEvery) {
    if (this.#isBuffering && target < this.#playhead) return this.#playhead;
    const running = this.#playhead + elapsed / tickEvery;
    if (target - running > MAX_LAG_MS / tickEvery) return target;
    const pull = Math.min(elapsed / Math.max(DRIFT_MS, DRIFT_TICKS * tickEvery), 1);
    return Math.max(running + (target - running) * pull, this.#playhead);
  }
}
