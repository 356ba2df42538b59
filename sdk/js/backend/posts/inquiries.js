// Answers `trunkline rooms why` and `trunkline rooms give-up`. wire/waiting.go has the requests, and sdk/post_inquiries.go is this
// file's twin.

import { encodeHeaders } from "../requests/heads.js";
import { SLOW_TRY_MS } from "./queue.js";
import { Reply } from "../requests/reply.js";
/** @import { Exchange } from "../requests/exchange.js" */
/** @import { RoomState } from "../room/room.js" */

/**
 * @typedef {{ target: string, upTo: number, asked: number }} Inquiry an operator's request, made at the time `asked`, to give up the
 *   posts to `target` up to the counter `upTo`. `target` is "" for a mere question
 */

const CHECK_MS = 50, MAX_TARGETS = 20;

/** Reports whether a node's request to load the room carries an operator's question about its posts. @param {Exchange} exchange */
export const isInquiry = ({ head }) => String(head.target).startsWith("/waiting");

/**
 * The operators' requests to describe or give up one room's unsent posts. Each waits here until its result is known, and is then answered
 * with a JSON report of the stuck posts and of a failing alarm.
 */
export class Inquiries {
  #room;
  /** @type {Map<Exchange, Inquiry>} */
  #open = new Map();
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {RoomState} room */
  constructor(room) {
    this.#room = room;
  }

  /** @param {Exchange} exchange */
  add(exchange) {
    const [, , counter = "0", name = ""] = String(exchange.head.target).split("/");
    const target = String(Buffer.from(name, "hex")), upTo = Number(counter);
    if (target) this.#room.posts.giveUp(target, upTo);

    this.#open.set(exchange, { target, upTo, asked: performance.now() });
    this.#timer ??= setInterval(() => this.answer(false), CHECK_MS).unref();
  }

  /**
   * Answers each operator's inquiry about the room's unsent posts whose result is known. The others keep waiting: a give-up until its posts
   * are gone, and any inquiry until the room is active, and for up to twice SLOW_TRY_MS while a try has only just begun.
   * @param {boolean} isLeaving whether the room is leaving, and will learn nothing more. Then only an unfinished give-up gets no answer,
   *   because the node repeats it
   */
  answer(isLeaving) {
    for (const [exchange, inquiry] of this.#open) {
      if (!exchange.ended && this.#isSettled(inquiry, isLeaving)) exchange.prepare(this.#report()).send();
      if (exchange.ended) this.#open.delete(exchange);
    }

    if (this.#open.size) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** @param {Inquiry} inquiry @param {boolean} isLeaving */
  #isSettled({ target, upTo, asked }, isLeaving) {
    const { phase, posts } = this.#room;
    if (target && posts.stillHas(target, upTo)) return false;
    if (isLeaving) return true;
    return phase === "active" && (!posts.hasYoungTry || performance.now() - asked >= 2 * SLOW_TRY_MS);
  }

  #report() {
    const { posts, alarm: { current } } = this.#room;
    const alarm = current?.retries ? { failures: current.retries, since: current.time } : undefined;
    const body = JSON.stringify({ posts: posts.describeStuck().slice(0, MAX_TARGETS), alarm });
    return new Reply(200, encodeHeaders([["content-type", "application/json"]]), Buffer.from(body));
  }
}
