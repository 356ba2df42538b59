import { runOf } from "./host/run.js";
import { checkCount, checkOptions } from "./options.js";
/** @import { Frozen } from "../shared/types.js" */

/**
 * @typedef {object} LagCompensationOptions
 * @property {readonly string[]} [interpolate] the names of the state's fields that clients interpolate, as in `smooth`
 * @property {readonly string[]} [angles] the same for angles in radians
 * @property {number} [limit] how many milliseconds an input can look back, 500 by default
 */

const DEFAULT_LIMIT_MS = 500, MAX_LIMIT_MS = 5000;

/** @type {WeakMap<object, Required<LagCompensationOptions>>} */
const declared = new WeakMap();

/**
 * Lets the inputs of a `RealtimeRoom` read the state as it was on their sender's screen. Assign it to a public field, as in
 * `asSeen = lagCompensation({ interpolate: ["x", "y"] })`, and call `this.asSeen()`. The result is read-only. Outside an input, it is
 * `this.state`.
 * @param {LagCompensationOptions} [options]
 * @returns {<State>(this: { state: State }) => Frozen<State>}
 */
export function lagCompensation(options = {}) {
  checkOptions("lagCompensation", options, ["interpolate", "angles", "limit"]);
  const { interpolate = [], angles = [], limit = DEFAULT_LIMIT_MS } = options;
  if (![interpolate, angles].every((names) => Array.isArray(names) && names.every((name) => typeof name === "string"))) {
    throw new TypeError('invalid options of lagCompensation: list the names of fields, as in { interpolate: ["x", "y"] }');
  }

  /** @this {object} @returns {any} */
  function asSeen() {
    if (!Object.values(this ?? {}).includes(asSeen)) throw new TypeError("lagCompensation must be a public field of the room, and be called as in this.asSeen()");
    const run = runOf(this);
    return run.rewind?.() ?? run.state;
  }
  declared.set(asSeen, { interpolate, angles, limit: checkCount("limit of lagCompensation", limit, MAX_LIMIT_MS) });
  return asSeen;
}

/** Returns the options of a room's field, or undefined if `lagCompensation` did not make it. @param {any} member */
export const lagCompensationOf = (member) => declared.get(member);
