// Encodes a state as the steps from an earlier full state, and expands it again. sdk/store/delta.go expands the same format, and
// docs/internals/design/store.md explains it.

import { CHECKSUM_SIZE, HEADER_SIZE, MAGIC_DELTA, MAX_RECORD, STATE, decodeFull, encodeHead, encodeHeader, withChecksum, writeNumber } from "./record.js";
import { Rope, StepBuilder, chunksOf, piecesOf, rebase } from "./rope.js";
/** @import { Delta } from "./record.js" */
/** @import { Step } from "./rope.js" */
/** @import { NewState } from "./store.js" */

/**
 * A full state that later ones can refer to.
 * @typedef {object} Base
 * @property {number} number
 * @property {Buffer} head the record's bytes before its content
 * @property {Buffer} content
 * @property {Buffer} checksum
 * @property {number} spent the total size of its deltas so far
 */

/** A step's two lengths and its offset. */
const STEP_SIZE = 12;
const EMPTY_DELTA_SIZE = HEADER_SIZE + 8 + 2 * CHECKSUM_SIZE;
/** The header and the handled list's count change on most commits, so matching against the base starts after them. */
const VOLATILE_SIZE = HEADER_SIZE + 4;
/** How many of the last bytes of the base's head are looked for in a later head. */
const ANCHOR_SIZE = 32;

/** Encodes one writer's states, each either in full or as a delta. Each record must be stored before the next is encoded. */
export class StateEncoder {
  /** @type {Base | undefined} */
  #base;

  /**
   * Returns a state's record, and the number of its base, or 0 if it is full.
   * @param {number} number @param {bigint} epoch @param {number} previous the number of the state before @param {NewState} state
   */
  encode(number, epoch, previous, state) {
    const { content = Buffer.alloc(0) } = state, head = encodeHead(STATE, epoch, previous, state), base = this.#base;
    if (base && content instanceof Rope && piecesOf(content).base === base.content) {
      const headSteps = stepsToHead(head, base.head), { steps } = piecesOf(content), size = sizeOf(headSteps) + sizeOf(steps);
      base.spent += EMPTY_DELTA_SIZE + size;
      if (base.spent < head.length + content.length) {
        const body = Buffer.allocUnsafe(8 + CHECKSUM_SIZE + size);
        body.set(base.checksum, writeNumber(body, base.number, 0));
        writeSteps(body, steps, base.head.length, writeSteps(body, headSteps, 0, 8 + CHECKSUM_SIZE));
        return { record: withChecksum([encodeHeader(MAGIC_DELTA, STATE, epoch, previous), body]), base: base.number };
      }
    }

    const record = withChecksum([head, ...chunksOf(content)]);
    this.#base = content instanceof Rope ? adopt(number, record, content) : undefined;
    return { record, base: 0 };
  }
}

/** @param {number} number @param {Buffer} record @param {Rope} rope the record's content @returns {Base} */
function adopt(number, record, rope) {
  const end = record.length - CHECKSUM_SIZE, start = end - rope.length, content = record.subarray(start, end);
  rebase(rope, content);
  return { number, head: record.subarray(0, start), content, checksum: record.subarray(end), spent: 0 };
}

/** A head ends with its senders. That list loses its start and grows at its end, so its old end is in the middle. @param {Buffer} head @param {Buffer} baseHead */
function stepsToHead(head, baseHead) {
  const builder = new StepBuilder(baseHead);
  builder.insert(head.subarray(0, VOLATILE_SIZE));
  builder.copy(VOLATILE_SIZE, VOLATILE_SIZE);

  const anchor = head.lastIndexOf(baseHead.subarray(-ANCHOR_SIZE)), oldEnd = anchor < VOLATILE_SIZE ? head.length : anchor + ANCHOR_SIZE;
  builder.insert(head.subarray(VOLATILE_SIZE, oldEnd));
  builder.copy(baseHead.length, baseHead.length);
  builder.insert(head.subarray(oldEnd));
  return builder.finish().steps;
}

/** @param {Step[]} steps */
const sizeOf = (steps) => steps.reduce((size, { bytes }) => size + STEP_SIZE + bytes.length, 0);

/** Returns the position after the steps. @param {Buffer} body @param {Step[]} steps @param {number} shift is added to each offset @param {number} position */
function writeSteps(body, steps, shift, position) {
  const view = new DataView(body.buffer, body.byteOffset, body.length); // faster than writeUInt32BE
  let at = position;
  for (const { bytes, start, end } of steps) {
    view.setUint32(at, bytes.length);
    body.set(bytes, at + 4);
    at += STEP_SIZE + bytes.length;
    view.setUint32(at - 8, shift + start);
    view.setUint32(at - 4, end - start);
  }
  return at;
}

/** Returns a delta's whole state, or undefined if the delta is damaged. @param {Delta} delta @param {Buffer} base @param {string} folder */
export function expandDelta({ steps }, base, folder) {
  const chunks = [];
  let size = CHECKSUM_SIZE;
  for (let at = 0; at < steps.length;) {
    const rangeAt = at + 4 > steps.length ? Infinity : at + 4 + steps.readUInt32BE(at);
    if (rangeAt + 8 > steps.length) return undefined;
    const start = steps.readUInt32BE(rangeAt), end = start + steps.readUInt32BE(rangeAt + 4);
    size += rangeAt - at - 4 + end - start;
    if (end > base.length || size > MAX_RECORD) return undefined;
    chunks.push(steps.subarray(at + 4, rangeAt), base.subarray(start, end));
    at = rangeAt + 8;
  }
  const record = decodeFull(Buffer.concat(chunks), folder);
  return record?.kind === STATE ? record.state : undefined;
}
