// Queues the inputs of a room's clients, and releases them at the pace of the ticks.

import { isRecord } from "../../shared/json.js";
import { malformed } from "../../shared/realtime/bytes.js";
import { DeltaCodec } from "../../shared/realtime/delta.js";
import { MAX_INPUT, maxPending } from "../../shared/realtime/protocol.js";
import { entryOf } from "../views/shared-parts.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Reader } from "../../shared/realtime/bytes.js" */
/** @import { PacketHeader } from "../../shared/realtime/protocol.js" */
/** @import { RealtimeSettings } from "./settings.js" */

/** The last applied input of each client. It lets clients resend the others after a move. @typedef {[user: string, page: string, applied: number][]} SavedInputs */
/** One tick's inputs of one client, as a JSON object by name. @typedef {{ number: number, names: string[], json: string, session: Session }} QueuedInput */
/** `credit` counts the ticks in which the user had no input. @typedef {{ credit: number, queues: Map<string, InputQueue> }} Player */

/** How much lost time late inputs may make up for. */
const CATCH_UP_MS = 250;
/** A queue that has not been empty for this long holds more inputs than jitter calls for. */
const STANDING_MS = 400;
/** How many of a user's queues are kept beyond those that have a session. */
const MAX_IDLE_QUEUES = 4;

const codec = new DeltaCodec();

/** The numbered inputs of one client. */
export class InputQueue {
  /** @type {QueuedInput[]} */
  waiting = [];
  /** The session that has synced last for the client. @type {Session | undefined} */
  session;
  /** The last tick in which the queue got its turn. */
  servedAt = 0;
  /** The last tick after which no input was waiting. */
  emptyAt = 0;
  #newest;
  #limit;
  /** A ring of the recent inputs, as bases for deltas. @type {({ number: number, value: unknown } | undefined)[]} */
  #recent;

  /** @param {number} applied @param {number} limit */
  constructor(applied, limit) {
    this.applied = applied;
    this.#newest = applied;
    this.#limit = limit;
    this.#recent = Array.from({ length: 2 * limit });
  }

  get received() {
    return this.#valueOf(this.#newest) ? this.#newest : 0;
  }

  /** Queues the new inputs of a packet, and throws if it is malformed. @param {PacketHeader} header @param {Reader} reader @param {Session} session */
  receive({ first, hasBase }, reader, session) {
    let value = hasBase ? this.#valueOf(first - 1) : undefined;
    if (hasBase && value === undefined) return; // the next frame tells the client

    for (let number = first; !reader.isAtEnd; number++) {
      value = codec.decode(reader, value);
      if (number >= first + this.#limit || !isRecord(value) || sizeOf(value, MAX_INPUT) > MAX_INPUT) throw malformed();
      if (number < this.#newest) continue;
      this.#recent[number % this.#recent.length] = { number, value };
      if (number > this.#newest) this.waiting.push({ number, names: Object.keys(value), json: JSON.stringify(value), session });
      this.#newest = number;
    }

    while (this.waiting.length > this.#limit) this.take();
  }

  take() {
    const input = /** @type {QueuedInput} */ (this.waiting.shift());
    this.applied = input.number;
    return input;
  }

  /** @param {number} number */
  #valueOf(number) {
    const entry = this.#recent[number % this.#recent.length];
    return entry?.number === number ? entry.value : undefined;
  }
}

/** Returns a lower bound of a value's size as JSON. It stops at the limit, because a short delta can repeat a part many times. @param {any} value @param {number} limit */
function sizeOf(value, limit) {
  if (typeof value !== "object" || !value) return typeof value === "string" ? value.length + 1 : 1;
  let size = 1;
  for (const key of Object.keys(value)) {
    size += Array.isArray(value) ? 1 : key.length + 1;
    if (size > limit) break;
    size += sizeOf(value[key], limit - size);
  }
  return size;
}

/** A user's tabs take turns. @param {Map<string, InputQueue>} queues */
function inTurn(queues) {
  return queues.size > 1 ? [...queues.values()].sort((a, b) => a.servedAt - b.servedAt) : queues.values();
}

/** All inputs of a room. A user's tabs share one input per tick, so that neither more tabs nor faster sending gains anything. */
export class Inputs {
  /** @type {Map<string, Player>} */
  #players = new Map();
  #settings;
  #limit;
  #tick = 0;

  /** @param {RealtimeSettings} settings @param {SavedInputs} saved */
  constructor(settings, saved) {
    this.#settings = settings;
    this.#limit = maxPending(settings.tickEvery);
    for (const [user, page, applied] of saved) this.#queueOf(user, page, applied);
    for (const player of this.#players.values()) player.credit = this.#limit; // for the inputs of the pause
  }

  /** Returns a client's queue, which outlasts its sessions. @param {Session} session @param {string} page @param {Session[]} sessions the room's */
  attach(session, page, sessions) {
    const queue = this.#queueOf(session.user, page, 0), { queues } = this.#playerOf(session.user);
    const idle = [...queues].filter(([, { session: owner }]) => owner && (owner === session || !sessions.includes(owner))).filter(([key]) => key !== page);
    for (const [key] of idle.slice(0, -MAX_IDLE_QUEUES)) queues.delete(key);
    return queue;
  }

  /** @param {string} user who has left */
  drop(user) {
    this.#players.delete(user);
  }

  /** Returns the inputs for the next tick, and drops those of users who are not online. @param {ReadonlySet<string>} online */
  take(online) {
    const { tickEvery, inputsPerPacket } = this.#settings;
    /** @type {QueuedInput[]} */
    const due = [];
    const tick = ++this.#tick, standingTicks = Math.max(STANDING_MS / tickEvery, inputsPerPacket);
    for (const [user, player] of this.#players) {
      if (!online.has(user)) {
        this.#players.delete(user);
        continue;
      }
      if (player.credit < Math.max(CATCH_UP_MS / tickEvery, 1)) player.credit++;
      for (const queue of inTurn(player.queues)) {
        const isBehind = queue.waiting.length > inputsPerPacket + 1 || tick - queue.emptyAt > standingTicks;
        const wanted = Math.min(isBehind ? 2 : 1, queue.waiting.length, player.credit);
        for (let i = 0; i < wanted; i++) due.push(queue.take());
        player.credit -= wanted;
        if (wanted) queue.servedAt = tick;
        if (!queue.waiting.length) queue.emptyAt = tick;
      }
    }
    return due;
  }

  /** @returns {SavedInputs | undefined} */
  save() {
    /** @type {SavedInputs} */
    const saved = [];
    for (const [user, { queues }] of this.#players) for (const [page, { applied }] of queues) if (applied) saved.push([user, page, applied]);
    return saved.length ? saved : undefined;
  }

  /** @param {string} user */
  #playerOf(user) {
    return entryOf(this.#players, user, () => ({ credit: 0, queues: new Map() }));
  }

  /** @param {string} user @param {string} page @param {number} applied */
  #queueOf(user, page, applied) {
    return entryOf(this.#playerOf(user).queues, page, () => new InputQueue(applied, this.#limit));
  }
}
