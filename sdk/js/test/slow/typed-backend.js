// A backend for typed-crash.test.js. Its store is slow, and its parent can make it kill itself before or after a commit.

import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { directoryBucket } from "../../backend/backend.js";
import { expandDelta } from "../../backend/store/delta.js";
import { STATE, decodeRecord } from "../../backend/store/record.js";
import { Room, call, event, refuse, task } from "../../rooms/server/rooms.js";
import { note, serveInFleet } from "./typed-process.js";

/** No seed decides a token or an outcome, so a second run would differ from the first. */
const newToken = () => Math.random().toString(36).slice(2, 10);

/** Returns the result, or else refuses or throws, which must discard the caller's changes. */
function withLuck(result) {
  const luck = Math.random();
  if (luck < 0.15) return refuse("unlucky");
  if (luck < 0.2) throw new Error("a bug");
  return result;
}

const PLANS = [...Array(8).fill("plain"), "delayed", "timer", "flaky", "broken", "refusing"];
const DELAY_MS = 300;
/** Every third backend lacks the option, so rooms also change their format as they move. */
const isIncremental = Number(process.env.BACKEND_NAME.split("-")[1]) % 3 !== 2;
/** Just enough for deltas, so that compactions are frequent. */
const PADDING = ".".repeat(8 << 10);

class Dice extends Room {
  static incremental = isIncremental;
  state = {
    padding: PADDING,
    /** Each entry is [user, number of the call, token]. */
    log: [],
    /** The servers' calls as [name, token]. */
    credits: [],
    /** The tasks as [token, plan, earliest time]. */
    started: [],
    /** The tasks as [token, outcome, the work's result]. */
    ended: [],
  };
  pointed = event();

  view() {
    const { log } = this.state;
    return { count: log.length, recent: log.slice(-3).map(([, , token]) => token), own: log.findLast(([user]) => user === this.user) };
  }

  roll = call(z.number(), (number) => {
    const token = newToken();
    this.state.log.push([this.user, number, token]);
    this.post(Ledger, this.id).record(token);
    if (Math.random() < 0.02) this.cancelNewest();
    if (Math.random() < 0.1) this.startTask(token);
    return withLuck({ token, count: this.state.log.length });
  });

  peek = call(() => ({ count: this.state.log.length, token: this.state.log.at(-1)?.[2] }), { unsaved: true });
  point = call(z.number(), (number) => (this.pointed.send(number), number), { unsaved: true });

  credit(name) {
    const token = newToken();
    note(`dice:${this.id}`, "credit", { name });
    if (Math.random() < 0.1) this.startTask(token);
    return withLuck([token, this.state.credits.push([name, token])]);
  }

  startTask(token) {
    const plan = PLANS[Math.floor(Math.random() * PLANS.length)], delay = plan === "delayed" || plan === "timer" ? DELAY_MS : 0;
    this.state.started.push([token, plan, Date.now() + delay]);
    (plan === "timer" ? this.timer : this.job).start({ token, plan }, { key: token, delay });
  }

  cancelNewest() {
    const [token] = this.state.started.at(-1) ?? [];
    if (this.job.cancel(token) || this.timer.cancel(token)) this.state.ended.push([token, "cancelled"]);
  }

  timer = task({ done: ({ token }) => void this.state.ended.push([token, "rang", Date.now()]) });
  job = task({
    attempts: 2,
    work: async ({ token, plan }, { id, attempt }) => {
      const result = newToken();
      note(`dice:${this.id}`, "work", { token, id, attempt, result });
      await sleep(20 * Math.random()); // so that faults and cancellations interrupt some work
      if (plan === "broken" || plan === "flaky" && attempt === 1) throw new Error("an outage");
      return plan === "refusing" ? refuse("declined") : result;
    },
    done: (result, { token }) => void this.state.ended.push([token, "done", result]),
    failed: ({ code, message }, { token }) => void this.state.ended.push([token, code ?? message]),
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
  static incremental = isIncremental;
  state = { padding: PADDING, tokens: [] };
  record(token) {
    this.state.tokens.push(token);
  }
}

/** Enough time for all that the backend has sent to reach the pages. */
const LAST_WORDS_MS = 50;
const isOptimistic = process.env.OPTIMISTIC === "true", MAX_DELAY_MS = isOptimistic ? 60 : 10;
const bucket = directoryBucket(process.env.STORE_DIR), lastCommits = new Map(), bases = new Map();
let killAt;
process.on("message", (moment) => killAt = moment);

/** Counts the rolls, the calls with and without a key, the plain tasks' starts, and the tasks' results. */
function countEffects(folder, data) {
  const record = decodeRecord(data, folder);
  if (record?.kind !== STATE) return [];
  const { content } = record.delta ? expandDelta(record.delta, bases.get(folder), folder) : record.state;
  if (!content.includes('"log":')) return [];
  const { log, credits, started, ended } = JSON.parse(String(content)).state;
  const keyed = credits.filter(([name]) => name.startsWith("keyed"));
  const lists = [log, keyed, started.filter(([, plan]) => plan === "plain"), ended.filter(([, outcome]) => outcome === "done")];
  return [...lists.map(({ length }) => length), credits.length - keyed.length];
}

/** A kill waits for a commit that adds an effect of every kind, so that each kill tests all of them. */
function addsEveryEffect(folder, data) {
  const before = lastCommits.has(folder) ? countEffects(folder, lastCommits.get(folder)) : [], after = countEffects(folder, data);
  return after.length > 0 && after.every((count, i) => count > before[i]);
}

async function pause(moment, folder, data) {
  const dies = killAt === moment && addsEveryEffect(folder, data);
  await sleep(dies ? LAST_WORDS_MS : MAX_DELAY_MS * Math.random());
  if (dies) process.kill(process.pid, "SIGKILL");
}

/** Notes a commit's format, and keeps a full state for the deltas that follow it. */
function noteCommit(folder, data) {
  const record = decodeRecord(data, folder), last = lastCommits.get(folder);
  lastCommits.set(folder, data);
  if (record?.kind !== STATE) return;
  if (!record.delta) bases.set(folder, data);
  const followsDelta = last && decodeRecord(last, folder)?.delta;
  note("store", record.delta ? "delta" : followsDelta ? "compaction" : isIncremental ? "full" : "plain");
}

const store = {
  ...bucket,
  async create(folder, name, data) {
    await pause("before", folder, data);
    const created = await bucket.create(folder, name, data);
    await pause("after", folder, data);
    noteCommit(folder, data);
    return created;
  },
};
await serveInFleet({ dice: isOptimistic ? OptimisticDice : Dice, ledger: Ledger }, { store, finishWithin: 500 }); // these rooms always have work
