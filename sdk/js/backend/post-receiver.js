import { CloseError } from "./checks.js";
import { UNDELIVERED } from "./exchange.js";
import { FAILED, HANDLED, REFUSED, decodeBatch, encodeAnswer } from "./posts.js";
import { Reply } from "./reply.js";
/** @import { Exchange } from "./exchange.js" */
/** @import { Batch, BatchedPost } from "./posts.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "./router.js" */
/** @import { StoredRoom } from "./stored.js" */

/**
 * A batch that is being handled.
 * @typedef {object} Delivery
 * @property {Batch} batch
 * @property {number} finished how many of its first posts are done
 * @property {Exchange} exchange
 * @property {Uint8Array} client the ID under which the node knows the sender
 * @property {(reply: Reply) => void} answer sends the response after the commit
 */
/** @typedef {{ outcome?: number, detail?: string }} Verdict it has no outcome if the post must come again */

/** The details of outcomes that no handler has explained just now. */
const DETAILS = ["", "the target has refused the post", "the target's handler post has failed; see its backend's log", "the target has forgotten the sender"];

/** Names a post in the list of failed messages, where its sender and epoch stand for a client. @param {Batch} batch @param {BatchedPost} post */
const originOf = ({ sender }, { epoch }) => ({ key: [sender, epoch].map((id) => id.toString(16).padStart(16, "0")).join("") });

/** Passes the posts that reach a room to its handler, each once. sdk/post_receiver.go is its twin. */
export class PostReceiver {
  #room;
  #router;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** Begins to handle a batch. Only a task of the room may call it. @param {Exchange} exchange @param {Uint8Array} client @param {Delivery["answer"]} answer */
  async receive(exchange, client, answer) {
    const { stored, kind, expiry } = this.#room, batch = decodeBatch(exchange.takeBody());
    if (!batch) return exchange.prepare(Reply.text(400, "the batch of posts is damaged")).send();
    if (!stored) return this.#reject(exchange, batch, "the backend has no store; set the option store");
    if (!kind.has("post")) return this.#reject(exchange, batch, "the room has no handler post; add it as an own property of the handlers");
    expiry.acceptRequest(); // a room that cannot take the posts is not stored for their sake
    await this.#step({ batch, finished: 0, exchange, client, answer }, stored);
  }

  /** The sender tries again, because a rollout may bring what is missing. @param {Exchange} exchange @param {Batch} batch @param {string} problem */
  #reject(exchange, { name }, problem) {
    const { postWarnings, log } = this.#router, line = `trunkline: room ${this.#room.api.id} cannot take the posts of ${JSON.stringify(name)}: ${problem}`;
    postWarnings.write(() => log.warn(line), problem);
    exchange.prepare(Reply.text(501, problem)).send();
  }

  /** Handles one post. The next one is another task, so that a long batch stops no tick. @param {Delivery} delivery @param {StoredRoom} stored @returns {Promise<void>} */
  async #step(delivery, stored) {
    const room = this.#room, { batch, exchange } = delivery;
    if (exchange.ended) return;
    const { outcome, detail = DETAILS[outcome ?? HANDLED] } = await this.#handleWatched(delivery, batch.posts[delivery.finished], stored);
    if (stored.abandoned) return exchange.close(UNDELIVERED);
    if (outcome !== undefined) delivery.finished++;
    // A release waits for this request, so no step may be queued behind it.
    if (outcome === HANDLED && delivery.finished < batch.posts.length && room.runsHandlers) return room.enqueue(() => this.#step(delivery, stored));
    delivery.answer(new Reply(200, undefined, encodeAnswer({ finished: delivery.finished, outcome: outcome ?? HANDLED, detail })));
  }

  /** A post that makes `save` fail ends like one that throws. @param {Delivery} delivery @param {BatchedPost} post @param {StoredRoom} stored */
  async #handleWatched(delivery, post, stored) {
    const { unsavable } = this.#room, { batch } = delivery;
    /** @type {Verdict} */
    let verdict = {};
    const handle = async () => {
      verdict = await this.#handle(delivery, post, stored);
    };
    const skip = () => stored.recordFailure(originOf(batch, post), post.counter);
    await (unsavable.on ? unsavable.watch(handle, { name: `a post of room ${JSON.stringify(batch.name)}`, skip }) : handle());
    return verdict;
  }

  /** @param {Delivery} delivery @param {BatchedPost} post @param {StoredRoom} stored @returns {Promise<Verdict>} */
  async #handle({ batch, client }, post, stored) {
    const room = this.#room, { trace } = room, earlier = stored.senders.earlierOutcome(batch.sender, post);
    if (earlier !== undefined) return { outcome: earlier };
    const key = Buffer.from(client).toString("hex");
    const hasCrashed = trace.skips(key, post.counter);
    const hasFailed = hasCrashed || stored.hasFailed(originOf(batch, post), post.counter);
    if (trace.on && !hasFailed) await trace.begin("post", { sender: key, index: post.counter }, true);
    if (!room.runsHandlers) return {};
    if (hasCrashed) this.#router.log.error(`trunkline: skipping a post that has crashed backends, from ${JSON.stringify(batch.name)} to room ${room.api.id}`);
    stored.changed();
    stored.checkpointDue ||= hasFailed; // as for a message
    const verdict = hasFailed ? { outcome: FAILED } : await this.#call(batch, post, stored);
    if (verdict.outcome !== undefined) stored.senders.record(batch.sender, post, verdict.outcome);
    return verdict;
  }

  /** @param {Batch} batch @param {BatchedPost} post @param {StoredRoom} stored @returns {Promise<Verdict>} */
  async #call(batch, post, stored) {
    const { api, failures, handlers } = this.#room;
    try {
      await failures.call("post", () => handlers.post?.(api, post.data, { from: batch.name }));
      return { outcome: HANDLED };
    } catch (error) {
      if (error instanceof CloseError) return { outcome: error.code >= 4100 && error.code < 4400 ? undefined : REFUSED, detail: error.message };
      const goesOn = await failures.recover("post", error);
      if (!goesOn) stored.recordFailure(originOf(batch, post), post.counter);
      return { outcome: FAILED };
    }
  }
}
