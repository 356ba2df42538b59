// Puts the whole process of a test file into fake time. Its tests run one after another, and use neither sockets nor files.

import { advance, idle, nextDue, reset } from "../../../test/jsbubble/clock.mjs";
import { beforeEach } from "node:test";

beforeEach(() => reset(1_800_000_000_000, 1));

/** Lets time pass until the condition is true, which it checks whenever the process is idle. */
export async function until(condition) {
  for (const deadline = Date.now() + 60_000; ; await advance(Math.max(nextDue(), Date.now()))) {
    await idle();
    if (condition()) return;
    if (nextDue() > deadline) throw new Error(`timed out waiting for ${condition}`);
  }
}
