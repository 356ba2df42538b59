import { TICK_MS } from "./state.ts";

/** What a player does in one tick: thrust, aim and fire. It also has the input's number, and the tick that her screen shows. */
export type Input = {
  number: number; // counts a page's inputs from 1
  x: number; // x and y are the direction of the thrust
  y: number;
  aim: number; // in radians
  fire: boolean;
  seenTick: number; // the tick at which the player's screen shows the other ships
};

/** The most inputs in a message or a queue. A message repeats those that the backend has not confirmed, to make up for a lost one. */
export const MAX_BURST = 12;

/** The size of an encoded input. It has six integers, so no message can bring in NaN or Infinity. Fractions are multiplied by `SCALE`. */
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

/** Queues one player's inputs on the backend. It hands out one per tick of elapsed time on average, so sending more gains no speed. */
export class InputQueue {
  #waiting: Input[] = [];
  #newest = 0; // the highest number of an input so far
  #credit = 0; // the recent ticks that had no input, which late inputs may use

  add(message: Uint8Array) {
    let inputs = decodeInputs(message);

    // Of a session's first message, keep only the newest input. After a crash, the older ones are stale, and would delay all later ones.
    if (this.#newest === 0) inputs = inputs.slice(-1);

    for (const input of inputs) {
      if (input.number <= this.#newest) continue; // the input is repeated, or was overtaken
      this.#newest = input.number;
      this.#waiting = [...this.#waiting, input].slice(-MAX_BURST);
    }
  }

  /** Removes and returns the older half of the waiting inputs, rounded up, but at most one for each tick of elapsed time not yet used. */
  take(elapsed: number) {
    this.#credit = Math.min(this.#credit + elapsed / TICK_MS, MAX_BURST);

    const paidFor = Math.floor(this.#credit);
    const half = Math.ceil(this.#waiting.length / 2);
    const inputs = this.#waiting.splice(0, Math.min(paidFor, half));
    this.#credit -= inputs.length;
    return inputs;
  }
}
