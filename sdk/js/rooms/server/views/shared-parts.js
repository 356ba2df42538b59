import { thaw } from "../../shared/json.js";
import { diff } from "../../shared/patch.js";
import { isShareable } from "./check.js";
/** @import { Path } from "../../shared/patch.js" */

/** Consecutive patches as JSON, without the brackets of their list. */
class PatchText {
  /** @param {string} text @param {number} count */
  constructor(text, count) {
    this.text = text;
    this.count = count;
  }
}

const NO_PATCHES = new PatchText("", 0);

/** Compares and serializes the views of one round. It processes each shareable part once, however many views contain it. */
export class SharedParts {
  /** @type {Map<object, string>} */
  #texts = new Map();
  /** The patches by new part, old part and path. @type {Map<unknown, Map<unknown, Map<string, PatchText>>>} */
  #patches = new Map();

  /** @param {unknown} before @param {unknown} after */
  diff(before, after) {
    return this.#diffShared(before, after, []) ?? this.#diff(before, after, []);
  }

  /** Returns the same text as JSON.stringify. @param {unknown} value */
  stringify(value) {
    return this.#assemble(value) ?? JSON.stringify(value);
  }

  /** @param {unknown} before @param {unknown} after @param {Path} path @returns {PatchText} */
  #diff(before, after, path) {
    let text = "", count = 0;
    /** @type {unknown[]} */
    let plain = [];
    const append = (/** @type {string} */ more, /** @type {number} */ patches) => {
      text = count ? `${text},${more}` : more;
      count += patches;
    };
    const appendPlain = () => {
      if (plain.length) append(this.#assembleItems(plain) ?? JSON.stringify(plain).slice(1, -1), plain.length);
      plain = [];
    };

    for (const patch of diff(before, after, path, this.#diffShared)) {
      if (!(patch instanceof PatchText)) {
        plain.push(patch);
      } else if (patch.count) {
        appendPlain();
        append(patch.text, patch.count);
      }
    }
    appendPlain();
    return count ? new PatchText(text, count) : NO_PATCHES;
  }

  /** Returns undefined unless both parts are shareable. @type {(before: unknown, after: unknown, path: Path) => PatchText | undefined} */
  #diffShared = (before, after, path) => {
    if (!isShareable(after) || !isShareable(before)) return undefined;
    const byPath = entryOf(entryOf(this.#patches, after, () => new Map()), before, () => new Map());
    return entryOf(byPath, JSON.stringify(path), () => this.#diff(before, after, path));
  };

  /** Returns a value's JSON, or undefined if it has no shareable part, because JSON.stringify is then faster. @param {any} value @returns {string | undefined} */
  #assemble(value) {
    if (typeof value !== "object" || !value || typeof value.toJSON === "function") return undefined;
    if (!isShareable(value)) return this.#assembleContainer(value);
    return entryOf(this.#texts, value, () => JSON.stringify(value));
  }

  /** @param {any} container */
  #assembleContainer(container) {
    if (Array.isArray(container)) {
      const items = this.#assembleItems(thaw(container));
      return items && `[${items}]`;
    }

    const keys = Object.keys(container), texts = keys.map((key) => this.#assemble(container[key]));
    if (!texts.some(Boolean)) return undefined;
    let members = "";
    for (const [i, key] of keys.entries()) {
      const text = texts[i] ?? JSON.stringify(container[key]);
      if (text !== undefined) members += `${members && ","}${JSON.stringify(key)}:${text}`;
    }
    return `{${members}}`;
  }

  /** @param {unknown[]} items */
  #assembleItems(items) {
    const texts = items.map((item) => this.#assemble(item));
    if (!texts.some(Boolean)) return undefined;
    let joined = ""; // unlike `join`, concatenation does not copy a long text at each level
    for (const [i, item] of items.entries()) joined += `${joined && ","}${texts[i] ?? JSON.stringify(item) ?? "null"}`;
    return joined;
  }
}

/** Returns a map's entry, which it creates if needed. @template Key, Value @param {Map<Key, Value>} map @param {Key} key @param {() => Value} create */
export function entryOf(map, key, create) {
  let value = map.get(key);
  if (value === undefined) map.set(key, value = create());
  return value;
}
