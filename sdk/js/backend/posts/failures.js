import { isUtf8 } from "node:buffer";
import { deadLetterOf } from "./dead-letters.js";
import { RETRY_TIME_MS } from "../room/retries.js";
/** @import { Outbox } from "./outbox.js" */
/** @import { Post } from "./posts.js" */
/** @import { RoomState } from "../room/room.js" */
/** @import { Router } from "../router.js" */
/** @import { StoredRoom } from "../commit/stored.js" */

/**
 * A post that the room has given up, for the handler `postFailed`.
 * @typedef {object} PostFailure
 * @property {string} target as passed to `room.post`
 * @property {Buffer} data
 * @property {"refused" | "failed" | "unreachable"} reason "refused" if the target has thrown a CloseError or does not exist, and "failed" if its
 *   handler has thrown or crashed. After "unreachable", the post may have been handled
 * @property {string} detail explains the reason to a developer
 */
/**
 * @typedef {object} FailedPost
 * @property {Post} post
 * @property {PostFailure["reason"]} reason
 * @property {string} detail
 * @property {string} [targetID]
 * @property {boolean} [isGivenUp] whether an operator has given it up
 */
/** @typedef {() => void} Done */

/** How many bytes of a post that an operator has given up the log shows. */
const MAX_LOGGED = 256;
const ADVICE = 'see `trunkline rooms dead-letters`, or have postFailed handle such posts or return "discard"';

/**
 * Calls a room's handler `postFailed` for each post that the room has given up, or keeps it as a dead letter, and removes the
 * post from the outbox. The handler's changes and the post's removal are one checkpoint.
 */
export class PostFailures {
  #room;
  #router;
  /** The failed posts that came up while the room was being released, and wait here for `reportLate`. @type {FailedPost[]} */
  #late = [];

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** @param {string} [targetID] */
  retryKey(targetID) {
    return `${this.#room.id} postFailed ${targetID}`;
  }

  /**
   * Passes failed posts to the handler `postFailed` or the dead letters, and removes them from the outbox. It calls `done` once that is
   * committed, and never if the room leaves first. A releasing room keeps them for `reportLate`. A deleted room runs no handler, and calls
   * `done` at once.
   * @param {FailedPost[]} failures @param {StoredRoom} stored @param {Done} done @returns {void}
   */
  report(failures, stored, done) {
    const room = this.#room;
    if (room.posts.outlivesRoom) {
      for (const failure of failures) this.#setAside(failure, stored);
      return done();
    }

    if (room.phase === "releasing") return void this.#late.push(...failures);
    if (failures.length) return room.enqueue(() => this.#reportFirst(failures, stored, done));
    room.commits?.hurry();
    room.commits?.after((saved) => saved && done());
  }

  /**
   * Takes a checkpoint and passes the first failed post to the handler `postFailed`, or keeps the post if there is no such handler. It then
   * enqueues the other failures, each as a task of its own, so that ticks can run between them. If the checkpoint fails, it starts over
   * after the next commit.
   * @param {FailedPost[]} failures @param {StoredRoom} stored @param {Done} done @returns {Promise<void>}
   */
  async #reportFirst(failures, stored, done) {
    const room = this.#room, hasHandler = room.kind.has("postFailed");
    if (hasHandler) {
      const checkpoint = await stored.tryCheckpoint(); // a failure of the handler must not lose earlier changes
      if (!checkpoint && room.runsHandlers) return room.commits?.after((saved) => saved && this.report(failures, stored, done));
      if (room.trace.on && room.runsHandlers) await room.trace.begin("postFailed");
      await room.awaitLease();
    }

    if (room.phase === "releasing") return this.report(failures, stored, done);
    if (!room.runsHandlers) return; // the next backend tries the posts again

    if (hasHandler) await this.#run(failures[0], stored);
    else this.#setAside(failures[0], stored);
    if (!stored.abandoned) this.report(failures.slice(1), stored, done);
  }

  /**
   * Passes the posts that failed during the room's release to `postFailed` or the dead letters, before the last commit and as long as `mayStay`
   * allows. The next backend rediscovers any failures that remain unreported.
   * @param {() => boolean} mayStay
   */
  async reportLate(mayStay) {
    const { kind, stored, trace } = this.#room, hasHandler = kind.has("postFailed");
    for (const failure of this.#late.splice(0)) {
      if (hasHandler && trace.on && mayStay()) await trace.begin("postFailed");
      if (!stored || !mayStay()) return;
      if (hasHandler) await this.#run(failure, stored);
      else this.#setAside(failure, stored);
    }
  }

  /** @param {FailedPost} failure @param {StoredRoom} stored */
  async #run(failure, stored) {
    const { post, reason, detail, targetID, isGivenUp } = failure;
    const room = this.#room, { failures, handlers } = room, { retries } = this.#router;
    stored.outbox.remove(post);
    stored.changed();

    try {
      try {
        const described = { target: post.target, data: Buffer.from(post.data), reason, detail };
        const result = await failures.call("postFailed", () => handlers.postFailed?.(room.api, described));
        if (result === "keep") this.#keep(failure, stored.outbox);
      } catch (error) {
        const goesOn = await failures.report("postFailed", error);
        if (!goesOn) throw error;
      }

      room.trace.end();
      if (!room.deletion) await stored.takeCheckpoint(); // changes that `save` rejects make the handler fail too
      retries.forget(this.retryKey(targetID));
    } catch (error) { // the reloaded room still has the post, and learns of its failure again
      failures.giveUp("postFailed", error);
      if (failures.excused) return;
      const { since } = retries.fail(this.retryKey(targetID));
      if (isGivenUp || Date.now() - since >= RETRY_TIME_MS) stored.amendOutbox((outbox) => this.#keep(failure, outbox));
    }
  }

  /** @param {FailedPost} failure @param {StoredRoom} stored */
  #setAside(failure, stored) {
    this.#keep(failure, stored.outbox);
    stored.changed();
  }

  /**
   * Turns a failed post into a dead letter, unless an operator has given it up. If there is no space, the log gets all of its data.
   * @param {FailedPost} failure @param {Outbox} outbox
   */
  #keep({ post, reason, detail, isGivenUp }, outbox) {
    const { log } = this.#router, { label } = this.#room;
    const what = `a post of room ${label} to ${JSON.stringify(post.target)} (${reason}: ${JSON.stringify(detail)})`;
    outbox.remove(post);

    if (isGivenUp) {
      const data = JSON.stringify(String(post.data.subarray(0, MAX_LOGGED)));
      log.error(`trunkline: an operator has given up ${what}; its ${post.data.length} bytes begin with ${data}`);
    } else if (outbox.addDeadLetter(deadLetterOf(post, reason, detail))) {
      log.error(`trunkline: keeping ${what} as a dead letter; ${ADVICE}`);
    } else {
      const data = isUtf8(post.data) ? JSON.stringify(String(post.data)) : `${post.data.toString("base64")} in base64`;
      log.error(`trunkline: losing ${what}, because the room's dead letters are full; ${ADVICE}; its data is ${data}`);
    }
  }
}
