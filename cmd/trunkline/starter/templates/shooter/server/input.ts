import { TICK_MS } from "./state.ts";

/** What a player does in one tick. `number` counts from 1, and `seenTick` is the tick that her screen shows of the other ships. */
export type Input = { number: number; x: number; y: number; aim: number; fire: boolean; seenTick: number };

/** A message repeats up to `MAX_BURST` inputs that the backend has not confirmed, so the next message makes up for a lost one. */
export const MAX_BURST = 12, INPUT_BYTES = 24;

export const encodeInputs = (inputs: Input[]) =>
  Int32Array.from(inputs.flatMap(({ number, x, y, aim, fire, seenTick }) => [number, x * 1e4, y * 1e4, aim * 1e4, +fire, seenTick]));

/** The fields are integers, so no message can bring NaN or Infinity into the game. */
function decodeInputs(message: Uint8Array): Input[] {
  return Array.from({ length: Math.min(Math.floor(message.length / INPUT_BYTES), MAX_BURST) }, (_, i) => {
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
    // After a crash, the first message repeats inputs from the pause. Those would delay every later one.
    for (const input of decodeInputs(message).slice(this.#newest ? 0 : -1)) {
      if (input.number <= this.#newest) continue; // it is repeated, or was overtaken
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
