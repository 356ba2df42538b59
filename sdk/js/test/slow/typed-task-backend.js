// A backend for typed-resume.test.js. Its rooms are unloaded as soon as nothing keeps them.

import { once } from "node:events";
import { Room, task } from "../../rooms/server/rooms.js";
import { note, serveInFleet } from "./typed-process.js";

const { now } = Date, behind = Number(process.env.CLOCK_BEHIND_MS ?? 0);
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
      if (hangs && attempt === 1) await once(signal, "abort");
      return `attempt ${attempt} on ${process.env.BACKEND_NAME}`;
    },
    done: (result) => void this.state.results.push(result),
  });
}

await serveInFleet({ report: Report }, { rejoinWait: 50, releaseAfter: 100 });
