// Answers `trunkline rooms why`, `rooms give-up` and `rooms dead-letters`. wire/waiting.go and wire/dead_letters.go have the requests, and
// sdk/post_inquiries.go is this file's twin.

import { describeDeadLetters } from "./dead-letters.js";
import { encodeHeaders } from "../requests/heads.js";
import { SLOW_TRY_MS } from "./queue.js";
import { Reply } from "../requests/reply.js";
/** @import { DeadLetter } from "./dead-letters.js" */
/** @import { Exchange } from "../requests/exchange.js" */
/** @import { RoomState } from "../room/room.js" */

/** @typedef {{ action: string, first: number, last: number, isApplied: boolean }} LetterCommand resends or discards a range of dead letters */
/**
 * @typedef {{ target: string, upTo: number, asked: number, letters?: LetterCommand }} Inquiry an operator's request, made at the time
 *   `asked`. If `target` is not "", it gives up the posts to that room up to the counter `upTo`
 */

const LETTER_COMMAND = /^\/waiting\/(resend|discard)\/(\d+)\/(\d+)$/;
const CHECK_MS = 50, MAX_TARGETS = 20;

/** Reports whether a node's request to load the room carries an operator's question about its posts. @param {Exchange} exchange */
export const isInquiry = ({ head }) => String(head.target).startsWith("/waiting");

/** @param {string} path @returns {Inquiry} */
function parseInquiry(path) {
  const asked = performance.now();
  const [, action, first, last] = LETTER_COMMAND.exec(path) ?? [];
  if (action) return { target: "", upTo: 0, asked, letters: { action, first: Number(first), last: Number(last), isApplied: false } };

  const [, , counter = "0", name = ""] = path.split("/");
  return { target: String(Buffer.from(name, "hex")), upTo: Number(counter), asked };
}

/** @param {LetterCommand} command @param {readonly DeadLetter[]} [letters] */
const coveredBy = ({ first, last }, letters = []) => letters.filter(({ number }) => first <= number && number <= last);

/**
 * The operators' requests about one room's unsent posts and dead letters. Each waits here until its result is known, and is then answered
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
    const room = this.#room, inquiry = parseInquiry(String(exchange.head.target));
    if (inquiry.target) room.posts.giveUp(inquiry.target, inquiry.upTo);
    if (inquiry.letters) room.enqueue(() => room.runsHandlers && this.applyLetterCommands());

    this.#open.set(exchange, inquiry);
    this.#timer ??= setInterval(() => this.answer(false), CHECK_MS).unref();
  }

  /** Resends or discards the dead letters that operators have named, and reports whether there was such a command. Only a task may call it. */
  applyLetterCommands() {
    let hasApplied = false;
    for (const { letters } of this.#open.values()) {
      if (!letters || letters.isApplied) continue;
      this.#apply(letters);
      letters.isApplied = true;
      hasApplied = true;
    }
    return hasApplied;
  }

  /** It stops resending at the first letter for which the outbox has no space. @param {LetterCommand} command */
  #apply(command) {
    const { stored, posts } = this.#room;
    if (!stored) return;
    for (const letter of coveredBy(command, stored.outbox.deadLetters)) {
      if (command.action === "resend") {
        if (!stored.outbox.hasSpace(1, letter.data.length)) return;
        posts.post(letter.target, letter.data, letter.region);
      }
      stored.outbox.removeDeadLetter(letter);
      stored.changed();
    }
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
  #isSettled({ target, upTo, asked, letters }, isLeaving) {
    const { phase, posts } = this.#room;
    if (target && posts.stillHas(target, upTo)) return false;
    if (letters && !this.#isCommitted(letters)) return false;
    if (isLeaving) return true;
    return phase === "active" && (!posts.hasYoungTry || performance.now() - asked >= 2 * SLOW_TRY_MS);
  }

  /** @param {LetterCommand} command */
  #isCommitted(command) {
    const { stored } = this.#room;
    const committed = coveredBy(command, stored?.committed.outbox?.deadLetters);
    return command.isApplied && committed.every((letter) => stored?.outbox.deadLetters.includes(letter));
  }

  #report() {
    const { posts, stored, alarm: { current } } = this.#room;
    const alarm = current?.retries ? { failures: current.retries, since: current.time } : undefined;
    const deadLetters = describeDeadLetters(stored?.committed.outbox?.deadLetters ?? []);
    const body = JSON.stringify({ posts: posts.describeStuck().slice(0, MAX_TARGETS), alarm, deadLetters });
    return new Reply(200, encodeHeaders([["content-type", "application/json"]]), Buffer.from(body));
  }
}
