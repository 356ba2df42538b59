import { TELEPORT_FACTOR } from "../../shared/realtime/blend.js";
/** @import { Blender } from "../../shared/realtime/blend.js" */
/** @import { Numbered } from "./input-sender.js" */

/** The time constant with which a correction fades. */
const CORRECTION_MS = 80;
/** A correction of more than this many of the entity's longest steps is a teleport, and shows immediately. */
const TELEPORT_STEPS = 8;
/** This many long steps in a row show the entity's speed. Fewer may be teleports, as at the corner of a world that wraps. */
const STEADY_STEPS = 3;

/** @param {unknown} value */
const clone = (value) => JSON.parse(JSON.stringify(value));

/** Predicts the player's own entity: the room's newest version of it, with the inputs that the room has yet to apply. */
export class Prediction {
  /** @type {any} */
  #current;
  /** The entity before the last input. @type {any} */
  #previous;
  /** The number of that input. */
  #last = 0;
  /** The lengths of the entity's last moves. @type {number[]} */
  #recentSteps = [];
  /** The longest step that was not a teleport. */
  #longestStep = 0;
  /** Each still shifts the picture by `share` of the way from a corrected prediction to the one it replaced. @type {{ from: unknown, to: unknown, share: number }[]} */
  #corrections = [];
  #time = NaN;
  #steps;
  #blender;

  /** @param {Record<string, ((own: any, value: any) => unknown) | undefined>} steps @param {Blender} blender */
  constructor(steps, blender) {
    this.#steps = steps;
    this.#blender = blender;
  }

  /** @param {unknown} confirmed @param {Numbered[]} pending @param {boolean} isSameEntity as in the last call */
  reconcile(confirmed, pending, isSameEntity) {
    const old = isSameEntity ? this.#current : undefined, oldPrevious = this.#previous;
    this.#current = confirmed && clone(confirmed);
    if (this.#current) for (const { number, values } of pending) if (number <= this.#last) this.#apply(this.#current, values);
    const error = this.#blender.distance(old, this.#current);

    if (!old || !this.#current || error > TELEPORT_STEPS * this.#usualStep) {
      this.#previous = this.#current;
      this.#corrections = [];
    } else if (error) {
      this.#previous = this.#blender.shift(oldPrevious, old, this.#current, 1);
      this.#corrections.push({ from: this.#current, to: old, share: 1 });
    }
  }

  /**
   * Returns the entity to draw, which moves through the last input's step during one tick.
   * @param {number} now @param {Numbered[]} pending @param {number} remaining the share of the current tick that is still ahead @param {boolean} isNewTick
   */
  advance(now, pending, remaining, isNewTick) {
    if (isNewTick) this.#previous = this.#current;
    for (const { number, values } of pending) {
      if (number <= this.#last) continue;
      this.#last = number;
      if (this.#current) this.#step(values);
    }

    const fade = Math.exp(-Math.max(now - this.#time || 0, 0) / CORRECTION_MS);
    this.#time = now;
    this.#corrections = this.#corrections.filter((correction) => (correction.share *= fade) > 0.01);
    const stepped = this.#blender.shift(this.#current, this.#current, this.#previous, remaining);
    return this.#corrections.reduce((entity, { from, to, share }) => this.#blender.shift(entity, from, to, share), stepped);
  }

  get #usualStep() {
    return this.#longestStep || (this.#recentSteps.at(-1) ?? 0);
  }

  /** @param {Record<string, unknown>} values */
  #step(values) {
    const from = this.#current;
    this.#current = clone(from);
    this.#apply(this.#current, values);

    const length = this.#blender.distance(from, this.#current), limit = TELEPORT_FACTOR * this.#usualStep;
    this.#previous = length > limit ? this.#blender.skipJumps(from, this.#current, limit) : from;
    if (!length) return;
    this.#recentSteps = [...this.#recentSteps.slice(1 - STEADY_STEPS), length];
    if (this.#recentSteps.length === STEADY_STEPS) this.#longestStep = Math.max(this.#longestStep, Math.min(...this.#recentSteps));
  }

  /** @param {unknown} entity @param {Record<string, unknown>} values */
  #apply(entity, values) {
    for (const [name, value] of Object.entries(values)) this.#steps[name]?.(entity, clone(value));
  }
}
