// A backend whose typed rooms have tasks, receipts and incremental commits, on the packages of the given checkout. APP_SECRET has its
// secret. With "failing", no task can finish.
//
//   node ledger.mjs CHECKOUT NODE STORE [failing]

import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [checkout, nodes, store, failing] = process.argv.slice(2);

// Receipts expire, so the reader's clock always starts five minutes after the writer's did.
const { now } = Date, offset = 1_700_000_000_000 + (failing ? 0 : 300_000) - now();
Date.now = () => now() + offset;

const { directoryBucket, postgresBucket } = await import(pathToFileURL(`${checkout}/sdk/js/backend/backend.js`).href);
const { Room, refuse, serve, task } = await import(pathToFileURL(`${checkout}/sdk/js/rooms/server/rooms.js`).href);

function openBucket() {
  if (!store.startsWith("postgres:")) return directoryBucket(store);
  const pg = createRequire(new URL("../../postgres/", import.meta.url))("pg");
  const pool = new pg.Pool({ connectionString: store, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
  return postgresBucket(pool, { prefix: "game" }); // where a deploy keeps its rooms
}

class Ledger extends Room {
  state = { coins: 0, ended: [] };

  /** @param {number} coins */
  credit(coins) {
    return coins < 0 ? refuse("negative", "credit a positive amount") : this.state.coins += coins;
  }

  startTasks() {
    for (const input of ["running", "retrying", "blocked", "declined"]) this.job.start(input);
    this.timer.start("timer", { key: "daily", delay: 365 * 86_400_000 });
    this.alarmAt = 5_000_000_000_000;
  }

  job = task({
    work(input, { attempt }) {
      if (!failing) return attempt > 1 ? "repeated" : "restarted";
      if (input === "running") return new Promise(() => {});
      if (input === "retrying") throw new Error("the work fails on purpose");
      return input === "declined" ? refuse("no-funds") : "stored";
    },
    done: (result, input) => this.#end(`${input}: ${result}`),
    failed: ({ code }, input) => this.#end(`${input}: ${code}`),
  });

  timer = task({ done: (input) => this.#end(input) });

  alarm() {
    this.#end("alarm");
  }

  /** @param {string} text */
  #end(text) {
    if (failing) throw new Error("the handler fails on purpose");
    this.state.ended.push(text);
  }
}

class Journal extends Room {
  static incremental = true;
  state = { filler: ".".repeat(20_000), lines: [] };

  /** @param {string} line */
  append(line) {
    this.state.lines.push(line);
    return this.state.lines.join("");
  }
}

serve({ ledger: Ledger, journal: Journal }, { name: "stored", nodes, plain: true, store: openBucket() });
