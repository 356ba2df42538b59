// Compares a saved room with its class's initial state, to fill in added fields and to detect changes that need a migration.
// docs/internals/design/typed-rooms.md has the rules.

import { isDeepStrictEqual } from "node:util";
import { isRecord, step } from "../../shared/json.js";

/**
 * The type of a part of an initial state, or the shapes of an object's fields. "map" is an object whose keys are not recorded. "unknown"
 * is never stored, and stands for a field of which an older release has recorded only the name.
 * @typedef {"number" | "string" | "boolean" | "list" | "map" | "null" | "undefined" | "unknown" | Fields} Shape
 */
/** @typedef {{ [field: string]: Shape }} Fields */
/** @typedef {{ path: string, owner: Record<string, unknown>, field: string, value: unknown }} Addition */

/** A nested object with more keys counts as a map, because each commit writes the shape. */
const MAX_FIELDS = 100;
const IDENTIFIER = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;
/** How often a class is constructed to tell a changed initial state from a random one. */
const SAMPLES = 20;
/** A conflict keeps the room from loading, so it gets further samples, which also reveal a rare variant. */
const CONFLICT_SAMPLES = 2000;
const CONFLICT_SAMPLING_MS = 50;

/** Reports whether a key is data, such as an index, a coordinate, a date or a UUID. @param {string} key */
const isMapKey = (key) => /\d/.test(key) && !IDENTIFIER.test(key);

/** @param {unknown} value */
function typeOf(value) {
  if (value === null) return "null";
  return Array.isArray(value) ? "list" : typeof value;
}

/** @param {Shape} shape */
const typeOfShape = (shape) => typeof shape === "object" || shape === "map" ? "object" : shape;

/** @template T @param {Record<string, T>} object @param {string} field */
const own = (object, field) => Object.hasOwn(object, field) ? object[field] : undefined;

/** @param {unknown} value @param {boolean} [isNested] @returns {Shape} */
export function shapeOf(value, isNested = false) {
  if (!isRecord(value)) return /** @type {Shape} */ (typeOf(value));
  const keys = Object.keys(value);
  if (isNested && keys.length > MAX_FIELDS) return "map";

  const fields = isNested ? keys.filter((key) => !isMapKey(key)) : keys;
  return Object.fromEntries(fields.map((field) => [field, shapeOf(value[field], true)]));
}

/** Returns the shape of a room that was saved with only its top-level field names. @param {string[]} fields @returns {Shape} */
export const shapeOfFields = (fields) => fields.length ? Object.fromEntries(fields.map((field) => [field, "unknown"])) : "unknown";

/** The differences between the shape with which a state was saved and the class's initial state, as far as they affect that state. */
export class ShapeChange {
  /** The fields that the class has gained, and the state lacks. @type {Addition[]} */
  added = [];
  /** The paths of the fields that the class has lost, and the state still has. @type {string[]} */
  removed = [];
  /** The paths of missing fields that the class may have gained, or the game may have deleted. @type {string[]} */
  doubtful = [];
  /** Describes each field whose saved value lacks the class's new type. @type {string[]} */
  retyped = [];
  /** The fields that were recorded as undefined, and the state lacks. @type {Addition[]} */
  #defined = [];
  #before;
  #after;

  /** @param {unknown} state @param {Shape} before @param {Shape} after @param {unknown} first the initial state */
  constructor(state, before, after, first) {
    this.#before = before;
    this.#after = after;
    const isBlank = before === "unknown" && isRecord(state); // every top-level field is new
    this.#compare("state", state, isBlank ? {} : before, after, first);
  }

  /**
   * Discards the differences that another initial state of the same class lacks, because those are random. It reports whether all
   * initial states had the same shape.
   * @param {unknown} state @param {() => unknown} construct returns a new initial state
   * @param {boolean} isConverted a converted state loads despite a conflict
   */
  confirm(state, construct, isConverted) {
    const deadline = performance.now() + CONFLICT_SAMPLING_MS;
    const blocksLoad = () => !isConverted && this.conflict !== undefined;
    let isSteady = true;
    for (let i = 0; i < CONFLICT_SAMPLES; i++) {
      const needsMore = blocksLoad() && performance.now() < deadline;
      if (i >= SAMPLES && !needsMore) break;

      const first = construct(), shape = shapeOf(first);
      if (isDeepStrictEqual(shape, this.#after)) continue;
      isSteady = false;

      const other = new ShapeChange(state, this.#before, shape, first);
      const otherPaths = new Set(other.added.map(({ path }) => path));
      this.added = this.added.filter(({ path }) => otherPaths.has(path));
      this.removed = this.removed.filter((path) => other.removed.includes(path));
      this.retyped = this.retyped.filter((change) => other.retyped.includes(change));
    }
    return isSteady;
  }

  /** Why the state cannot be read without a migration, or undefined if it can. */
  get conflict() {
    if (this.retyped.length) return this.retyped[0];
    const appeared = this.added[0]?.path ?? this.doubtful[0];
    if (!appeared || !this.removed.length) return undefined;
    return `the class has lost ${this.removed[0]} and gained ${appeared}`;
  }

  /** Reports whether a migration has left no old type, and has dealt with a lost or gained field. @param {ShapeChange} unmigrated */
  isConvertedFrom(unmigrated) {
    if (this.retyped.some((change) => unmigrated.retyped.includes(change))) return false;
    const [after, before] = [this, unmigrated].map(({ added, removed, doubtful }) => [added.map(({ path }) => path), removed, doubtful]);
    return !isDeepStrictEqual(after, before);
  }

  /** Gives the new fields their initial values, in place. */
  fill() {
    for (const { owner, field, value } of [...this.added, ...this.#defined]) {
      if (value !== undefined) owner[field] = value;
    }
  }

  /** @param {string} path @param {unknown} value @param {Shape | undefined} before @param {Shape} after @param {any} first */
  #compare(path, value, before, after, first) {
    if (value === null || after === "null" || after === "undefined") return;
    const type = typeOfShape(after);
    if (typeOf(value) !== type) {
      // If the class's type is unchanged, the game has stored another type on purpose.
      const isUnchanged = before === "unknown" || before && typeOfShape(before) === type;
      if (!isUnchanged) this.retyped.push(`${path} has the type ${typeOf(value)} in the room and ${type} in the class`);
      return;
    }
    if (typeof after !== "object" || !isRecord(value)) return;

    for (const [field, shape] of Object.entries(after)) {
      const old = this.#oldShapeOf(before, field), fieldPath = path + step(field);
      if (own(value, field) !== undefined) {
        this.#compare(fieldPath, value[field], old, shape, first[field]);
        continue;
      }

      const addition = { path: fieldPath, owner: value, field, value: own(first, field) };
      if (old === undefined) this.added.push(addition);
      else if (old === "undefined") this.#defined.push(addition);
      else if (before === "unknown" && shape !== "undefined") this.doubtful.push(fieldPath);
    }

    if (typeof before !== "object") return;
    for (const field of Object.keys(before)) {
      if (!Object.hasOwn(after, field) && own(value, field) !== undefined) this.removed.push(path + step(field));
    }
  }

  /** Returns undefined for a new field. @param {Shape | undefined} parent @param {string} field @returns {Shape | undefined} */
  #oldShapeOf(parent, field) {
    if (typeof parent === "object") return own(parent, field);
    if (parent === "unknown" || parent === "map") return "unknown";

    // The parent is new. A migration may have moved it here, after the game had deleted the field.
    return mayHaveField(this.#before, field) ? "unknown" : undefined;
  }
}

/** Reports whether a shape may have a field of this name, at any depth. @param {Shape} shape @param {string} field @returns {boolean} */
function mayHaveField(shape, field) {
  if (typeof shape !== "object") return shape === "unknown";
  return Object.hasOwn(shape, field) || Object.values(shape).some((inner) => mayHaveField(inner, field));
}
