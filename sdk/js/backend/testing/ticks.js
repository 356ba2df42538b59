import { steppedRooms } from "../room/ticker.js";
/** @import { Room } from "../api.js" */
/** @import { Ticker } from "../room/ticker.js" */

/** The game loops of one room, under the option `manualTicks`. sdk/sdktest/ticks.go is its twin. */
export class GameLoops {
  /**
   * The loops in the order of their start. `waited` is the simulated time since the loop was last due.
   * @type {{ ticker: Ticker, waited: number }[]}
   */
  #loops = [];

  /** Takes over the room's later calls of `room.every`, so that their ticks run only in `tick`. @param {Room} room */
  constructor(room) {
    steppedRooms.set(room, (ticker) => this.#loops.push({ ticker, waited: 0 }));
  }

  get isRunning() {
    return this.#loops.some(({ ticker }) => ticker.isRunning);
  }

  /**
   * Advances the room's simulated time by its shortest interval, and runs one tick of each loop that is due. A slower loop runs in the
   * step that is nearest to its due time.
   */
  async tick() {
    this.#loops = this.#loops.filter(({ ticker }) => ticker.isRunning);
    const step = Math.min(...this.#loops.map(({ ticker }) => ticker.interval));
    for (const loop of [...this.#loops]) { // a loop that this tick starts has not waited yet
      loop.waited += step;
      if (loop.waited < loop.ticker.interval - step / 2) continue;
      loop.waited -= loop.ticker.interval;
      await loop.ticker.step();
    }
  }
}
