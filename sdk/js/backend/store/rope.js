// Content that knows which of its bytes the store already has. docs/internals/design/store.md explains incremental commits.

/** New bytes, followed by the range from `start` to `end` of the base. @typedef {{ bytes: Uint8Array, start: number, end: number }} Step */
/** `ends` has the content's length after each step. @typedef {{ base: Uint8Array, steps: Step[], ends: number[] }} Pieces */

const NO_BYTES = new Uint8Array();
/** From this many bytes on, a native comparison is faster than a loop. */
const BLOCK = 2048;

/** Returns a rope's pieces, which its public type hides. @type {(rope: Rope) => Pieces} */
export let piecesOf;
/** Makes a rope and its later edits refer to an equal copy of its bytes. @type {(rope: Rope, base: Uint8Array) => void} */
export let rebase;

/** @param {unknown} data */
function bytesOf(data) {
  if (typeof data === "string") return Buffer.from(data);
  if (data instanceof Uint8Array) return data;
  throw new TypeError("invalid part of a Rope: pass a string or a Uint8Array");
}

/** @param {Uint8Array} base @returns {Pieces} */
const whole = (base) => ({ base, steps: [{ bytes: NO_BYTES, start: 0, end: base.length }], ends: [base.length] });

/**
 * Immutable content for incremental commits. If `save` returns an edit of the rope that it returned last, the commit writes only the
 * changes, with an occasional full snapshot. Create it in `load` with `new Rope(room.saved)`, and keep the result of each `edit`.
 * `room.saved` and `readRoom` always have the whole content.
 */
export class Rope {
  #pieces;

  static {
    piecesOf = (rope) => rope.#pieces;
    rebase = (rope, base) => void (rope.#pieces = whole(base));
  }

  /** @param {string | Uint8Array} [data] is copied. A string is encoded as UTF-8 */
  constructor(data) {
    this.#pieces = whole(data === undefined ? NO_BYTES : typeof data === "string" ? Buffer.from(data) : new Uint8Array(bytesOf(data)));
  }

  /** The size in bytes. */
  get length() {
    return this.#pieces.ends.at(-1) ?? 0;
  }

  /**
   * Returns a new rope that consists of the given parts. For example, `log.edit([[0, log.length], "one more line\n"])` appends a line.
   * @param {Iterable<string | Uint8Array | readonly [start: number, end: number]>} parts new data, or a byte range of this rope
   */
  edit(parts) {
    const builder = new StepBuilder(this.#pieces.base);
    for (const part of parts) {
      if (Array.isArray(part)) this.#copy(builder, part[0], part[1]);
      else builder.insert(bytesOf(part));
    }
    const rope = new Rope();
    rope.#pieces = builder.finish();
    return rope;
  }

  /** Returns a copy of all bytes. */
  toBuffer() {
    return Buffer.concat(chunksOf(this));
  }

  /** @param {StepBuilder} builder @param {number} from @param {number} to */
  #copy(builder, from, to) {
    if (!Number.isInteger(from) || !Number.isInteger(to) || from < 0 || from > to || to > this.length) {
      throw new RangeError(`invalid range [${from}, ${to}] of a Rope with ${this.length} bytes`);
    }

    const { steps, ends } = this.#pieces, first = firstAbove(ends, from);
    for (let i = first, at = from; at < to; at = ends[i++]) {
      const { bytes, start, end } = steps[i], begin = ends[i - 1] ?? 0, rangeAt = ends[i] - (end - start);
      if (i > first && ends[i] <= to) {
        builder.append(steps[i]);
        continue;
      }
      if (at < rangeAt) builder.insert(bytes.subarray(at - begin, to - begin));
      if (to > rangeAt) builder.copy(start + Math.max(at - rangeAt, 0), Math.min(start + to - rangeAt, end));
    }
  }
}

/** Returns the index of the first sorted number above a value. @param {number[]} sorted @param {number} value */
function firstAbove(sorted, value) {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >> 1;
    if (sorted[middle] > value) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** @param {Uint8Array} a @param {number} inA @param {Uint8Array} b @param {number} inB */
const sameBlock = (a, inA, b, inB) => inB >= 0 && !Buffer.compare(a.subarray(inA, inA + BLOCK), b.subarray(inB, inB + BLOCK));

/** Collects steps. It replaces the start and end of new bytes with ranges where the base has the same bytes, so callers can be coarse. */
export class StepBuilder {
  #base;
  /** @type {Step[]} */
  #steps = [];
  /** @type {Uint8Array[]} */
  #inserted = [];

  /** @param {Uint8Array} base */
  constructor(base) {
    this.#base = base;
  }

  /** @param {Uint8Array} bytes */
  insert(bytes) {
    if (bytes.length) this.#inserted.push(bytes);
  }

  /** Appends a range of the base. An empty range only says where the base continues. @param {number} start @param {number} end */
  copy(start, end) {
    const base = this.#base, inserted = this.#inserted.splice(0), bytes = inserted.length > 1 ? Buffer.concat(inserted) : inserted[0] ?? NO_BYTES;
    const resumeAt = this.#steps.at(-1)?.end ?? 0;
    let from = 0, to = bytes.length;
    while (from + BLOCK <= to && sameBlock(bytes, from, base, resumeAt + from)) from += BLOCK;
    while (from < to && bytes[from] === base[resumeAt + from]) from++;
    while (from + BLOCK <= to && sameBlock(bytes, to - BLOCK, base, start - (bytes.length - to) - BLOCK)) to -= BLOCK;
    while (from < to && bytes[to - 1] === base[start - (bytes.length - to) - 1]) to--;

    this.#add(NO_BYTES, resumeAt, resumeAt + from);
    // The copy also keeps a few bytes from pinning Buffer's shared pool.
    this.#add(from < to ? new Uint8Array(bytes.subarray(from, to)) : NO_BYTES, start - (bytes.length - to), end);
  }

  /** Appends an existing step. It must not directly follow `insert`. @param {Step} step */
  append(step) {
    this.#steps.push(step);
  }

  /** @returns {Pieces} */
  finish() {
    if (this.#inserted.length) this.copy(this.#base.length, this.#base.length);
    let length = 0;
    return { base: this.#base, steps: this.#steps, ends: this.#steps.map(({ bytes, start, end }) => length += bytes.length + end - start) };
  }

  /** @param {Uint8Array} bytes @param {number} start @param {number} end */
  #add(bytes, start, end) {
    const steps = this.#steps, last = steps.at(-1);
    if (!bytes.length && last?.end === start) steps[steps.length - 1] = { bytes: last.bytes, start: last.start, end };
    else if (bytes.length || start < end) steps.push({ bytes, start, end });
  }
}

/** Returns the content in consecutive parts, without copying it. @param {Uint8Array | Rope} content */
export function chunksOf(content) {
  if (!(content instanceof Rope)) return [content];
  const { base, steps } = piecesOf(content);
  return steps.flatMap(({ bytes, start, end }) => [bytes, base.subarray(start, end)]);
}

/** Compares two contents. It may return false for equal ropes with different steps. @param {Uint8Array | Rope} a @param {Uint8Array | Rope} b */
export function sameBytes(a, b) {
  if (a.length !== b.length) return false;
  if (a instanceof Rope && b instanceof Rope && piecesOf(a).base === piecesOf(b).base) {
    const { steps } = piecesOf(a), others = piecesOf(b).steps;
    return steps.length === others.length && steps.every((step, i) => sameStep(step, others[i]));
  }
  return !Buffer.compare(a instanceof Rope ? a.toBuffer() : a, b instanceof Rope ? b.toBuffer() : b);
}

/** @param {Step} a @param {Step} b */
const sameStep = (a, b) => a === b || a.start === b.start && a.end === b.end && !Buffer.compare(a.bytes, b.bytes);
