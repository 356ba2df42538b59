// Tests on the node's request whether the store accepts writes. sdk/internal/commit/probe.go has the same rules and sizes.

import { randomBytes, randomUUID } from "node:crypto";
import { ID_FOLDER } from "../store/store.js";
/** @import { Bucket } from "../store/store.js" */

/** The room that a node looks for to request a probe. */
export const WRITE_PROBE_ROOM = 2n ** 64n - 2n;

/**
 * On a full disk, PostgreSQL still fits tiny rows into its pages. It keeps a value of the first size in the table, and one of the second in
 * TOAST, and either can run out of space before the other.
 */
const PROBE_SIZES = [1800, 32 << 10];

export class WriteProbe {
  #isRunning = false;
  /** Probes share a name until one has deleted it, so that a failing store does not fill up. @type {string | undefined} */
  #file;

  /**
   * Reports whether the store accepts files like those of rooms. It returns false immediately while another probe is running.
   * @param {Bucket & { confirmID(): Promise<void> }} store
   */
  async run(store) {
    if (this.#isRunning) return false;
    this.#isRunning = true;
    try {
      await store.confirmID();
      for (const size of PROBE_SIZES) {
        this.#file ??= `check-${randomUUID()}`;
        await store.create(ID_FOLDER, this.#file, randomBytes(size)); // incompressible
        await store.delete(ID_FOLDER, this.#file);
        this.#file = undefined;
      }
      return true;
    } catch {
      return false;
    } finally {
      this.#isRunning = false;
    }
  }
}
