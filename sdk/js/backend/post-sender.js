import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { FEATURE_POSTS, POST } from "./bodies.js";
import { checkMessage, checkText } from "./checks.js";
import { mustLeave } from "./deletion.js";
import { isId } from "./inspect.js";
import { UNKNOWN_KIND_REASON } from "./kinds.js";
import { PostFailures } from "./post-failures.js";
import { MAX_REST_MS, PostQueue } from "./post-queue.js";
import { HANDLED, MAX_POST, MAX_TARGET, decodeAnswer, decodeResult, encodePostRequest } from "./posts.js";
/** @import { Room } from "./api.js" */
/** @import { Data } from "./checks.js" */
/** @import { Frame } from "./codec.js" */
/** @import { FailedPost } from "./post-failures.js" */
/** @import { Answer, Post, Result } from "./posts.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "./router.js" */
/** @import { StoredRoom } from "./stored.js" */

/** @typedef {{ queue: PostQueue, batch: Post[], timeout: NodeJS.Timeout }} Try one batch in flight */

const MAX_TRIES = 64;
/** It exceeds the time after which the node gives up. */
const TIMEOUT_MS = 35_000;
const GIVE_UP_MS = 24 * 3_600_000;
/** The age up to which a post waits for a backend that declares its target's kind. */
const ROLLOUT_MS = 600_000;
/** How long a room that leaves waits for its tries, and how often it looks. */
const DRAIN_MS = 5000, CHECK_MS = 10;
const TOO_BIG = 1009;
const OLD_NODE = "the node does not support posts; upgrade it";
/** The reason for each outcome but the first. @type {FailedPost["reason"][]} */
const REASONS = ["refused", "failed", "unreachable"];

/** Each room's sender, for the test kit. @type {WeakMap<Room, PostSender>} */
export const postSenders = new WeakMap();

/** The ID of the last try. Backends can share it, because it only needs to be unique on a tunnel. */
let lastTry = 0;

/** Reports whether a close code means that another try would end in the same way. @param {number} code */
const isFinal = (code) => code === 1008 || code === TOO_BIG || code >= 3500 && code <= 4000 || code >= 4600;

/** @param {Result} result @param {Post[]} batch */
const awaitsRollout = ({ status, body }, batch) =>
  !status && String(body).startsWith(UNKNOWN_KIND_REASON) && Date.now() - batch[0].time < ROLLOUT_MS;

/** Returns the ID of a room, as a node computes it. @param {Buffer} app @param {string} name */
const roomOf = (app, name) => isId(name) ? name : createHash("sha256").update(app).update(name).digest().readBigUInt64BE().toString(36);

/** @param {Result} result */
function explain({ status, code, body }) {
  if (status === 204) return "the target's backend is too old for posts; upgrade its SDK";
  const text = status === 200 ? "the answer is damaged" : String(body).trim();
  return `${status ? `status ${status}` : `code ${code}`}${text && `: ${text}`}`;
}

/**
 * Sends a room's committed posts until their targets have answered. Each queue is ready, or else it waits for exactly one thing: a try,
 * a pause, or the commit of a failure. sdk/post_sender.go is its twin.
 */
export class PostSender {
  #room;
  #router;
  #failures;
  /** By the target's ID. @type {Map<string, PostQueue>} */
  #queues = new Map();
  /** In the order in which they get their turn. @type {Set<PostQueue>} */
  #ready = new Set();
  /** By their ID. @type {Map<number, Try>} */
  #tries = new Map();
  /** The timers of the queues that pause. @type {Set<NodeJS.Timeout>} */
  #pauses = new Set();
  /** The posts up to this counter have entered their queues. */
  #lastQueued = 0;
  #awaitsLease = false;
  #pinQueued = false;
  #awaitsAnswers = false;
  /** @type {"running" | "draining" | "stopped"} */
  #state = "running";

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
    this.#failures = new PostFailures(room, router);
    postSenders.set(room.api, this);
  }

  /** Whether the store has unsent posts. */
  get hasCommitted() {
    return Boolean(this.#room.stored?.committed.outbox?.posts.length);
  }

  /** Whether the posts are those of a deleted room. */
  get outlivesRoom() {
    return Boolean(this.#room.deletion) || this.draining;
  }

  get draining() {
    return this.#state === "draining";
  }

  /** Whether a room that leaves waits for its tries. */
  get lingers() {
    return this.draining || this.#awaitsAnswers;
  }

  /** Whether an idle room must stay loaded. */
  get keepsRoom() {
    const { stored, expiry } = this.#room;
    const awaitsCommit = stored && !expiry.unproven && stored.outbox.lastCounter > (stored.committed.outbox?.lastCounter ?? 0);
    return awaitsCommit || [...this.#queues.values()].some((queue) => !queue.allowsRest);
  }

  /** When a room that rests now must be loaded again. It is Infinity if the store has no unsent posts. */
  get wakeTime() {
    if (!this.hasCommitted) return Infinity;
    if (!this.#router.app) return Date.now() + MAX_REST_MS;
    return this.#queues.size ? Math.min(...[...this.#queues.values()].map((queue) => queue.wakeTime)) : Date.now();
  }

  /** Adds a post to the room's next checkpoint. @param {string} target @param {Data} data */
  post(target, data) {
    const room = this.#room, { stored } = room;
    checkText("the target of a post", target, 1, MAX_TARGET);
    const bytes = checkMessage(data, Infinity, "the data of a post");
    if (bytes.length > MAX_POST) throw new RangeError(`a post of ${bytes.length} bytes exceeds the limit of 32 KiB: send it in parts`);
    if (!stored) throw new Error("post: the backend has no store; set the option store");
    // A handler that has just lost its room may still post. Its event would otherwise count as failed.
    if (stored.closed) throw new Error("post: the room has left this backend; call post in a handler or in room.do");
    if (!(room.uplink.tunnel.features & FEATURE_POSTS)) throw new Error(`post: ${OLD_NODE}`);
    stored.outbox.add(target, Buffer.from(bytes), room.epoch);
    stored.changed();
    this.#pinAfterHandler(stored);
  }

  /** Lets the pin travel while the commit that will need it is not yet due. @param {StoredRoom} stored */
  #pinAfterHandler(stored) {
    const room = this.#room;
    if (room.reminder.asked || this.#pinQueued) return;
    this.#pinQueued = true;
    room.enqueue(() => {
      this.#pinQueued = false;
      if (room.runsHandlers && !room.expiry.unproven && !stored.abandoned) room.reminder.require();
    });
  }

  /** Commits the room at once if it has posts, and reports whether it has. */
  hurry() {
    const { stored, commits, phase } = this.#room, hasPosts = phase !== "gone" && (this.hasCommitted || Boolean(stored?.outbox.size));
    if (hasPosts) commits?.hurry();
    return hasPosts;
  }

  /** Sends what has been committed since the last call. Call it when the room is accepted, and after each commit. */
  advance() {
    const { app } = this.#router, outbox = this.#room.stored?.committed.outbox;
    if (!outbox?.posts.length) return;
    if (!app) return this.#warn(outbox.posts[0], OLD_NODE); // only a node says which names mean the same room
    for (const post of outbox.posts) if (post.counter > this.#lastQueued) this.#queueOf(roomOf(app, post.target)).posts.push(post);
    this.#lastQueued = outbox.lastCounter;
    this.#sendReady();
  }

  /** @param {string} id */
  #queueOf(id) {
    const known = this.#queues.get(id);
    if (known) return known;
    const queue = new PostQueue(id);
    this.#queues.set(id, queue);
    this.#ready.add(queue);
    return queue;
  }

  /** Call it when the room has a new tunnel, on which no earlier try gets a result. */
  resume() {
    this.#abortAll("the tunnel has changed");
    this.advance();
  }

  /** Handles the node's report of a try. @param {Required<Frame>} frame */
  receive({ seq, payload }) {
    const result = decodeResult(payload), attempt = this.#takeTry(seq);
    if (!attempt) return;
    const answer = result.status === 200 ? decodeAnswer(result.body) : undefined;
    if (answer && answer.finished <= attempt.batch.length) this.#answered(attempt, answer);
    else if (awaitsRollout(result, attempt.batch)) this.#retry(attempt, explain(result), true);
    else if (!result.status && isFinal(result.code)) this.#refused(attempt, result);
    else this.#retry(attempt, explain(result), result.status !== 0);
    this.#sendReady();
  }

  /**
   * Lets a released room learn the results of its open tries before its last commit, unless anybody waits for it. Otherwise a room that
   * releases itself soon after each load would be woken for the same posts forever. Only a task of the room may call it.
   */
  async finishTries() {
    const room = this.#room, router = this.#router;
    const mayStay = () => !room.deletion && !room.stored?.abandoned && router.lease.held && !mustLeave(room, router);
    if (!this.hasCommitted || !mayStay()) return;
    await room.commits?.saveWithRetries(); // the room's changes must not wait for the targets
    const deadline = performance.now() + DRAIN_MS;
    this.#awaitsAnswers = true;
    while (this.#tries.size && mayStay() && performance.now() < deadline) await sleep(CHECK_MS);
    this.#awaitsAnswers = false;
    if (performance.now() >= deadline) this.#abortAll(`no answer within ${DRAIN_MS / 1000} s`);
    await this.#failures.reportLate(mayStay);
  }

  /**
   * Lets a deleted room finish the tries that are under way or ready, unless anybody waits for the room's successor. The reminder
   * covers the rest. Only a task of the room may call it.
   */
  async drain() {
    const deadline = performance.now() + DRAIN_MS;
    if (this.#state !== "running") return;
    this.#state = "draining";
    this.advance();
    while ((this.#tries.size || this.#ready.size) && !mustLeave(this.#room, this.#router) && performance.now() < deadline) await sleep(CHECK_MS);
    if (performance.now() >= deadline) this.#abortAll(`no answer within ${DRAIN_MS / 1000} s`); // or the room would be woken at once, forever
    this.stop();
  }

  stop() {
    this.#state = "stopped";
    for (const id of this.#tries.keys()) this.#takeTry(id);
    for (const timer of this.#pauses) clearTimeout(timer);
  }

  #sendReady() {
    const { phase, stored, uplink } = this.#room, { lease, stopping } = this.#router;
    const isRunning = this.#state !== "stopped" && (phase === "active" || this.draining);
    if (!this.#ready.size || !isRunning || stored?.abandoned || uplink.ended || stopping) return;
    if (!lease.held) return void this.#sendUnderLease();
    for (const queue of this.#ready) {
      if (this.#tries.size >= MAX_TRIES) return;
      this.#ready.delete(queue);
      this.#send(queue);
    }
  }

  async #sendUnderLease() {
    if (this.#awaitsLease) return;
    this.#awaitsLease = true;
    await this.#router.lease.renewed(this.#room.lifetime.signal);
    this.#awaitsLease = false;
    this.#sendReady();
  }

  /** @param {PostQueue} queue */
  #send(queue) {
    const { id: sender, epoch, uplink, stored, api } = this.#room, name = this.#room.name || stored?.committed.outbox?.name || api.id;
    const batch = queue.nextBatch(name, this.#router.limits.maxMessage);
    if (!(uplink.tunnel.features & FEATURE_POSTS)) return this.#retry({ queue, batch }, OLD_NODE, true);
    lastTry++;
    const id = lastTry, timeout = setTimeout(() => {
      this.#abort(id, `no answer within ${TIMEOUT_MS / 1000} s`);
      this.#sendReady();
    }, TIMEOUT_MS).unref();
    this.#tries.set(id, { queue, batch, timeout });
    uplink.send({ type: POST, seq: id, room: sender, epoch, payload: encodePostRequest(batch[0].target, { sender, name, posts: batch }) });
  }

  /** @param {number} id */
  #takeTry(id) {
    const attempt = this.#tries.get(id);
    this.#tries.delete(id);
    clearTimeout(attempt?.timeout);
    return attempt;
  }

  /** @param {number} id @param {string} cause */
  #abort(id, cause) {
    const attempt = this.#takeTry(id);
    if (attempt) this.#retry(attempt, cause, false);
  }

  /** @param {string} cause */
  #abortAll(cause) {
    for (const id of [...this.#tries.keys()]) this.#abort(id, cause);
  }

  /** @param {Try} attempt @param {Answer} answer */
  #answered({ queue, batch }, { finished, outcome, detail }) {
    const { stored } = this.#room, handled = queue.posts.splice(0, outcome === HANDLED ? finished : finished - 1);
    for (const post of handled) stored?.outbox.remove(post);
    if (handled.length && (!stored?.closed || this.outlivesRoom)) stored?.changed();
    if (finished) queue.succeeded();
    if (outcome !== HANDLED) this.#giveUp(queue, [{ post: queue.posts[0], reason: REASONS[outcome - 1], detail }]);
    else if (finished < batch.length) this.#retry({ queue, batch: batch.slice(finished) }, detail || "the target asks for a later try", true);
    else this.#continue(queue);
  }

  /** Handles a batch that the target's load or a node has refused for good. @param {Try} attempt @param {Result} result */
  #refused({ queue, batch }, result) {
    queue.succeeded();
    if (result.code === TOO_BIG && batch.length > 1) {
      queue.singly = true;
      return this.#continue(queue);
    }
    const detail = String(result.body) || explain(result);
    this.#giveUp(queue, batch.map((post) => ({ post, reason: queue.mayBeHandled(post, this.#room.epoch) ? "unreachable" : "refused", detail })));
  }

  /** Pauses a queue after a failed try, or gives up its old posts. @param {Omit<Try, "timeout">} attempt @param {string} cause @param {boolean} hadResponse */
  #retry({ queue, batch }, cause, hadResponse) {
    if (!hadResponse) queue.noteUnanswered(batch);
    const firstYoung = batch.findIndex((post) => Date.now() - post.time <= GIVE_UP_MS), old = firstYoung < 0 ? batch : batch.slice(0, firstYoung);
    queue.failed();
    if (old.length) return this.#giveUp(queue, old.map((post) => ({ post, reason: "unreachable", detail: cause })));
    this.#warn(batch[0], cause);
    this.#continue(queue);
  }

  /** The target remembers only its last outcome, so the next batch waits for the commit. @param {PostQueue} queue @param {FailedPost[]} failures its first posts */
  #giveUp(queue, failures) {
    const { stored } = this.#room;
    if (!stored) return;
    this.#failures.report(failures, stored, () => {
      queue.posts.splice(0, failures.length);
      this.#continue(queue);
    });
  }

  /** Lets a queue go on, after a pause if its last try has failed. A deleted room makes no retries. @param {PostQueue} queue */
  #continue(queue) {
    if (!queue.posts.length) return void this.#queues.delete(queue.id);
    if (!queue.pause) return this.#makeReady(queue);
    const timer = setTimeout(() => {
      this.#pauses.delete(timer);
      if (!this.draining) this.#makeReady(queue);
    }, queue.pause).unref();
    this.#pauses.add(timer);
  }

  /** @param {PostQueue} queue */
  #makeReady(queue) {
    this.#ready.add(queue);
    this.#sendReady();
  }

  /** @param {Post} post @param {string} cause */
  #warn({ target }, cause) {
    const { postWarnings, log } = this.#router;
    const line = `trunkline: room ${this.#room.api.id} cannot post to ${JSON.stringify(target)}, retrying: ${JSON.stringify(cause)}`;
    postWarnings.write((skipped) => log.warn(skipped ? `${line} (and ${skipped} similar warnings)` : line), `${target} ${cause}`);
  }
}
