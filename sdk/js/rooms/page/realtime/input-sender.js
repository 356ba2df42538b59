import { checkJSON } from "../../shared/json.js";
import { Writer } from "../../shared/realtime/bytes.js";
import { DeltaCodec } from "../../shared/realtime/delta.js";
import { MAX_INPUT, MAX_PACKET, maxPending, writePacketHeader } from "../../shared/realtime/protocol.js";
/** @import { FrameHeader, StreamStart } from "../../shared/realtime/protocol.js" */

/** The inputs of one tick, by name. @typedef {{ number: number, values: Record<string, unknown> }} Numbered */

const codec = new DeltaCodec(), writer = new Writer(), encoder = new TextEncoder();

/** Returns a copy of one tick's inputs, or throws if they cannot be sent. @param {Record<string, unknown>} values @returns {Record<string, unknown>} */
export function checkInputs(values) {
  const json = JSON.stringify(checkJSON(values, "inputs"));
  if (encoder.encode(json).length > MAX_INPUT) throw new RangeError(`the inputs of one tick exceed ${MAX_INPUT} bytes as JSON; use a call for large data`);
  return JSON.parse(json);
}

/** Numbers a client's inputs, and keeps each until the room has applied it. Every packet repeats those that the room may lack. */
export class InputSender {
  /** Oldest first. @type {Numbered[]} */
  pending = [];
  /** How many inputs are in no packet yet. */
  unsent = 0;
  /** The number of the last input. */
  newest = 0;
  #limit = 0;
  /** The newest input that the room is known to have. @type {Numbered | undefined} */
  #base;

  /** Whether the client is so far ahead that it must wait for the room. */
  get isFull() {
    return this.pending.length >= this.#limit;
  }

  /** @param {StreamStart} start */
  restart({ tickEvery, applied }) {
    this.#limit = maxPending(tickEvery);
    this.pending = this.pending.slice(-this.#limit);
    this.acknowledge({ applied, received: 0 });
  }

  /** @param {Record<string, unknown>} values from `checkInputs` */
  add(values) {
    this.pending.push({ number: ++this.newest, values });
    this.unsent++;
  }

  /** @param {Pick<FrameHeader, "applied" | "received">} header */
  acknowledge({ applied, received }) {
    if (received !== this.#base?.number) this.#base = this.pending.find(({ number }) => number === received);
    this.pending = this.pending.filter(({ number }) => number > applied);
  }

  /** Returns the next packet, which is valid until the next call. @param {number} stream @param {number} frame */
  packet(stream, frame) {
    const base = this.#base, inputs = this.pending.filter(({ number }) => number > (base?.number ?? 0)), first = inputs[0]?.number ?? 0;
    let previous = base?.number === first - 1 ? base.values : undefined;
    writer.length = this.unsent = 0;
    writePacketHeader(writer, { stream, frame, first, hasBase: previous !== undefined });
    for (const { values } of inputs) {
      const start = writer.length;
      codec.encode(writer, previous, values);
      if (writer.length - start > MAX_INPUT) { // a delta can be longer than the JSON
        writer.length = start;
        codec.encode(writer, undefined, values);
      }
      previous = values;
      if (writer.length <= MAX_PACKET) continue;
      writer.length = start;
      break;
    }
    return writer.bytes;
  }
}
