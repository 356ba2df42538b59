// Tests on the node's request whether the store accepts writes. sdk/internal/commit/probe.go has the same rules and sizes.

import { randomBytes, randomUUID } from "node:crypto";
import { ID_FOLDER } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { Bucket } from "../store/store.js" */

/** The room that a node looks for to request a probe. */
export const WRITE_PROBE_ROOM = 2n ** 64n - 2n;

/**
 * On a full disk, PostgreSQL still fits tiny rows into its pages. It keeps a value of the first size in the table, and one of the second in
 * TOAST, and either can run out of space before the other.
 */
const PROBE_SIZES = [1800, 32 << 10];

export class WriteProbe {
  /**
   * Each running probe takes one, so a retry can pass a call that hangs on a dead connection. A slot keeps its file's name until the file
   * is deleted, so that a failing store does not fill up.
   * @type {{ file?: string }[]}
   */
  #freeSlots = [{}, {}];
  #isFailing = false;

  /**
   * Reports whether the store accepts files like those of rooms. It returns false immediately while two other probes are running.
   * @param {Bucket & { confirmID(): Promise<void> }} store @param {Log} log
   */
  async run(store, log) {
    const slot = this.#freeSlots.pop();
    if (!slot) return false;
    try {
      await store.confirmID();
      for (const size of PROBE_SIZES) {
        slot.file ??= `check-${randomUUID()}`;
        await store.create(ID_FOLDER, slot.file, randomBytes(size)); // incompressible
        await store.delete(ID_FOLDER, slot.file);
        slot.file = undefined;
      }
      this.#isFailing = false;
      return true;
    } catch (error) {
      if (!this.#isFailing) log.warn(`trunkline: the store failed a write that the node has requested: ${error}`);
      this.#isFailing = true;
      return false;
    } finally {
      this.#freeSlots.push(slot);
    }
  }
}
