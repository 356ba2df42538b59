import { TICK_MS } from "./state.ts";

/** A player's input for one tick. */
export type Input = {
  number: number; // the client's sequence number, starting at 1
  x: number; // x and y give the thrust direction
  y: number;
  aim: number; // in radians
  fire: boolean;
  seenTick: number; // the tick at which the client is rendering the other ships
};

/** The maximum inputs in a message or a queue. Each message repeats unacknowledged inputs, to cover for packet loss. */
export const MAX_BURST = 12;

/** An input is encoded as six integers, so a message cannot inject NaN or Infinity. Fractions are multiplied by `SCALE`. */
export const INPUT_BYTES = 24;
const SCALE = 1e4;

export function encodeInputs(inputs: Input[]) {
  const fields = inputs.flatMap(({ number, x, y, aim, fire, seenTick }) => [number, x * SCALE, y * SCALE, aim * SCALE, +fire, seenTick]);
  return Int32Array.from(fields);
}

function decodeInputs(message: Uint8Array): Input[] {
  const count = Math.min(Math.floor(message.length / INPUT_BYTES), MAX_BURST);
  return Array.from({ length: count }, (_, i) => {
    const bytes = Uint8Array.from(message.subarray(i * INPUT_BYTES, (i + 1) * INPUT_BYTES));
    const [number, x, y, aim, fire, seenTick] = new Int32Array(bytes.buffer);
    return { number, x: x / SCALE, y: y / SCALE, aim: aim / SCALE, fire: fire !== 0, seenTick };
  });
}

/** Queues one player's inputs on the backend. It releases one per tick on average, so sending more does not make a ship faster. */
export class InputQueue {
  #waiting: Input[] = [];
  #newest = 0; // the highest sequence number so far
  #credit = 0; // recent ticks without an input, which late inputs can use to catch up

  add(message: Uint8Array) {
    let inputs = decodeInputs(message);

    // Keep only the newest input from a session's first message. After a crash, the older ones are stale and would delay the rest.
    if (this.#newest === 0) inputs = inputs.slice(-1);

    for (const input of inputs) {
      if (input.number <= this.#newest) continue; // a duplicate, or out of order
      this.#newest = input.number;
      this.#waiting = [...this.#waiting, input].slice(-MAX_BURST);
    }
  }

  /** Dequeues the older half of the inputs, rounded up, but no more than one per unused tick of elapsed time. */
  take(elapsed: number) {
    this.#credit = Math.min(this.#credit + elapsed / TICK_MS, MAX_BURST);

    const paidFor = Math.floor(this.#credit);
    const half = Math.ceil(this.#waiting.length / 2);
    const inputs = this.#waiting.splice(0, Math.min(paidFor, half));
    this.#credit -= inputs.length;
    return inputs;
  }
}
