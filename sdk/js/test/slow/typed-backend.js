// A backend for typed-crash.test.js. Its store is slow, and its parent can make it kill itself before or after its next commit.

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { directoryBucket } from "../../backend/backend.js";
import { Room, call, refuse, serve } from "../../rooms/server/rooms.js";

class Dice extends Room {
  /** Each entry is [user, number of her call, token]. */
  state = { log: [] };
  view() {
    const { log } = this.state;
    return { count: log.length, recent: log.slice(-3).map(([, , token]) => token), own: log.findLast(([user]) => user === this.user) };
  }
  /** No seed decides the outcome, so a second run would differ from the first. */
  roll = call(z.number(), (number) => {
    const token = Math.random().toString(36).slice(2, 8), luck = Math.random();
    this.state.log.push([this.user, number, token]);
    this.post(Ledger, this.id).record(token);
    if (luck < 0.15) return refuse("unlucky");
    if (luck < 0.2) throw new Error("a bug");
    return { token, count: this.state.log.length };
  });
}

class OptimisticDice extends Dice {
  static optimistic = true;
  /** No later patch would remove a lost token from the whole list, so it exposes a client that has not converged. */
  view() {
    return { ...super.view(), tokens: this.state.log.map(([, , token]) => token) };
  }
}

class Ledger extends Room {
  state = { tokens: [] };
  record(token) {
    this.state.tokens.push(token);
  }
}

/** Enough time for all that the backend has sent to reach the pages. */
const LAST_WORDS_MS = 50;
const isOptimistic = process.env.OPTIMISTIC === "true", MAX_DELAY_MS = isOptimistic ? 60 : 10;
const bucket = directoryBucket(process.env.STORE_DIR);
let killAt;
process.on("message", (moment) => killAt = moment);
process.on("disconnect", () => process.exit());

async function pause(moment, data) {
  const dies = killAt === moment && data.includes('"log":');
  await sleep(dies ? LAST_WORDS_MS : MAX_DELAY_MS * Math.random());
  if (dies) process.kill(process.pid, "SIGKILL");
}

const store = {
  ...bucket,
  async create(folder, name, data) {
    await pause("before", data);
    const created = await bucket.create(folder, name, data);
    await pause("after", data);
    return created;
  },
};
const backend = serve({ dice: isOptimistic ? OptimisticDice : Dice, ledger: Ledger }, { store, log: { info() {}, warn() {}, error() {} } });
await backend.ready;
process.send("ready");
