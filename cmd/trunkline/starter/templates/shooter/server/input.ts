import { TICK_MS } from "./state.ts";

/** What a player does in one tick. `number` counts from 1, and `seenTick` is the tick that her screen shows of the other ships. */
export type Input = { number: number; x: number; y: number; aim: number; fire: boolean; seenTick: number };

const INPUT_BYTES = 24, MAX_BURST = 12;

/** A message repeats the last inputs, so a lost one costs nothing. */
export const INPUTS_PER_MESSAGE = 3;

export const encodeInputs = (inputs: Input[]) =>
  Int32Array.from(inputs.flatMap(({ number, x, y, aim, fire, seenTick }) => [number, x * 1e4, y * 1e4, aim * 1e4, +fire, seenTick]));

/** The fields are integers, so no message can bring NaN or Infinity into the game. */
function decodeInputs(message: Uint8Array): Input[] {
  return Array.from({ length: Math.min(Math.floor(message.length / INPUT_BYTES), INPUTS_PER_MESSAGE) }, (_, i) => {
    const bytes = Uint8Array.from(message.subarray(i * INPUT_BYTES, (i + 1) * INPUT_BYTES));
    const [number, x, y, aim, fire, seenTick] = new Int32Array(bytes.buffer);
    return { number, x: x / 1e4, y: y / 1e4, aim: aim / 1e4, fire: fire !== 0, seenTick };
  });
}

/** One player's waiting inputs. The time of one tick pays for one input, so sending more makes no ship faster. */
export class InputQueue {
  #waiting: Input[] = [];
  #newest = 0;
  #credit = 0; // the recent ticks that had no input, which late inputs may use

  add(message: Uint8Array) {
    for (const input of decodeInputs(message)) {
      if (input.number <= this.#newest) continue;
      this.#newest = input.number;
      this.#waiting = [...this.#waiting, input].slice(-MAX_BURST);
    }
  }

  /** Returns the inputs for a tick: one, or half of a backlog after the network or the backend has stalled. */
  take(elapsed: number) {
    this.#credit = Math.min(this.#credit + elapsed / TICK_MS, MAX_BURST);
    const inputs = this.#waiting.splice(0, Math.min(Math.floor(this.#credit), Math.ceil(this.#waiting.length / 2)));
    this.#credit -= inputs.length;
    return inputs;
  }
}
