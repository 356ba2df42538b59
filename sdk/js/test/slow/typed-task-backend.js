// A backend for typed-resume.test.js. Its rooms are unloaded as soon as nothing keeps them.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Room, task } from "../../rooms/server/rooms.js";
import { note, serveInFleet } from "./typed-process.js";

const { WORK_MS } = process.env, { now } = Date, behind = Number(process.env.CLOCK_BEHIND_MS ?? 0);
Date.now = () => now() - behind;

class Report extends Room {
  state = { results: [] };

  constructor() {
    super();
    note(`report:${this.id}`, "load");
  }

  begin({ delay, hangs }) {
    this.write.start(hangs, { delay });
  }

  write = task({
    work: async (hangs, { id, attempt, signal }) => {
      note(`report:${this.id}`, "work", { id, attempt });
      if (hangs && attempt === 1) await (WORK_MS ? sleep(Number(WORK_MS)) : once(signal, "abort")); // the node's wait is in real time
      if (process.env.BROKEN) throw new Error("a bug");
      return `attempt ${attempt} on ${process.env.BACKEND_NAME}`;
    },
    done: (result, hangs) => {
      this.state.results.push(result);
      if (hangs && process.env.CHAINS) this.write.start(true);
    },
  });
}

await serveInFleet({ report: Report }, { rejoinWait: 50, releaseAfter: 100, finishWithin: WORK_MS ? 60_000 : 1000 });
