/** @import { Host } from "./host.js" */

/** How long a room's alarm is held back after a load, so that its users can return with the calls that they have made during the outage. */
const RETURN_MS = 3000;
/** The pause before an `alarm` that has thrown runs again doubles between these limits. */
const FIRST_RETRY_MS = 2000, MAX_RETRY_MS = 60_000;

/**
 * Runs a typed room's `alarm`, and sets the alarm again with a growing pause after an exception, because the SDK's own retry would reload
 * the room. It also holds the alarm back briefly after a load, and removes a deleted room from the store.
 */
export class Alarm {
  /** The alarm waits until this Unix time in ms, so that returning users' calls run first. It is 0 if nobody was online at the load. */
  heldUntil;
  #host;
  #pause = FIRST_RETRY_MS;

  /** @param {Host} host */
  constructor(host) {
    this.#host = host;
    this.heldUntil = host.record.online.length ? Date.now() + RETURN_MS : 0;
  }

  /**
   * Runs the class's `alarm` and publishes the result. After an exception, it sets the alarm for a retry and throws. Before `heldUntil` it
   * only postpones the alarm, and in a deleted room it removes the room from the store.
   * @param {number} retries how many runs of this alarm have crashed a backend. Such an alarm is not postponed, because the SDK would
   *   restart its count and never drop the alarm
   */
  async fire(retries) {
    const host = this.#host, { room, record, instance } = host;
    if (Date.now() < this.heldUntil && !retries) {
      room.setAlarm(this.heldUntil);
      return;
    }
    if (record.phase === "deleted") {
      room.delete();
      return;
    }

    try {
      await host.run({ name: "alarm", action: () => this.#call(instance.object) });
      this.#pause = FIRST_RETRY_MS;
    } catch (error) {
      room.setAlarm(Date.now() + this.#pause);
      this.#pause = Math.min(2 * this.#pause, MAX_RETRY_MS);
      throw error;
    } finally {
      host.publish(); // a view may show `alarmAt`
    }
  }

  /** @param {{ alarm?(): unknown }} object */
  #call(object) {
    if (!object.alarm) throw new Error("an earlier release has set the alarm, but the class has no function alarm; add it");
    return object.alarm();
  }
}
