/** @import { Post } from "./posts.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "./router.js" */
/** @import { StoredRoom } from "./stored.js" */

/**
 * A post that the room has given up, for the handler `postFailed`.
 * @typedef {object} PostFailure
 * @property {string} target as passed to `room.post`
 * @property {Buffer} data
 * @property {"refused" | "failed" | "unreachable"} reason "refused" if the target has thrown a CloseError or does not exist, and "failed" if its
 *   handler has thrown or crashed. After "unreachable", the post may have been handled
 * @property {string} detail explains the reason to a developer
 */
/** @typedef {{ post: Post, reason: PostFailure["reason"], detail: string }} FailedPost */

/** Tells a room of the posts that it has given up. The handler's changes and the post's removal are one checkpoint. */
export class PostFailures {
  #room;
  #router;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /**
   * Removes posts from the outbox. It calls `done` once that is committed, and never if the room leaves first.
   * @param {FailedPost[]} failures @param {StoredRoom} stored @param {() => void} done
   */
  report(failures, stored, done) {
    const room = this.#room;
    if (room.phase !== "active") {
      if (!room.posts.outlivesRoom) return; // the next backend tries the posts again
      for (const failure of failures) this.#log(failure, stored);
      return done();
    }
    for (const failure of failures) room.enqueue(() => this.#reportOne(failure, stored));
    room.enqueue(() => {
      if (room.deletion) return done();
      room.commits?.hurry();
      room.commits?.after((saved) => saved && room.runsHandlers && done());
    });
  }

  /** @param {FailedPost} failure @param {StoredRoom} stored */
  async #reportOne(failure, stored) {
    const room = this.#room;
    if (room.runsHandlers && room.kind.has("postFailed")) {
      await stored.tryCheckpoint(); // a failure of the handler must not lose earlier changes
      if (room.trace.on) await room.trace.begin("postFailed");
      await room.awaitLease();
      if (room.runsHandlers) return this.#run(failure, stored);
    }
    if (room.runsHandlers || room.deletion) this.#log(failure, stored);
  }

  /** @param {FailedPost} failure @param {StoredRoom} stored */
  async #run({ post, reason, detail }, stored) {
    const room = this.#room, { failures, handlers } = room;
    stored.outbox.remove(post);
    stored.changed();
    try {
      try {
        await failures.call("postFailed", () => handlers.postFailed?.(room.api, { target: post.target, data: Buffer.from(post.data), reason, detail }));
      } catch (error) {
        const goesOn = await failures.report("postFailed", error);
        if (!goesOn) throw error;
      }
      room.trace.end();
      if (!room.deletion) await stored.takeCheckpoint(); // changes that `save` rejects would repeat forever too
    } catch (error) {
      failures.giveUp("postFailed", error);
      stored.dropPost(post);
    }
  }

  /** @param {FailedPost} failure @param {StoredRoom} stored */
  #log({ post, reason, detail }, stored) {
    const { api, posts } = this.#room, advice = posts.outlivesRoom ? "the room is deleted" : "add the handler postFailed to react";
    this.#router.log.error(`trunkline: giving up a post of room ${api.id} to ${JSON.stringify(post.target)} (${reason}): ${JSON.stringify(detail)}; ${advice}`);
    stored.outbox.remove(post);
    stored.changed();
  }
}
