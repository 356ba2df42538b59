// The JavaScript programs of tests report their events with this module.

import { Buffer } from "node:buffer";
import { writeSync } from "node:fs";

const sleeper = new Int32Array(new SharedArrayBuffer(4));

/**
 * Writes a line to the standard output before it returns, so that a crash loses no line. Node makes a pipe non-blocking, so a write
 * fails or is partial while the test is behind with reading.
 * @param {string} line
 */
export function writeLine(line) {
  let rest = Buffer.from(`${line}\n`);
  while (rest.length > 0) {
    try {
      rest = rest.subarray(writeSync(1, rest));
    } catch (error) {
      if (error.code !== "EAGAIN") throw error;
      Atomics.wait(sleeper, 0, 0, 1);
    }
  }
}
