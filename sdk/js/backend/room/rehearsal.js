// Runs a copy of a stored room for a rollout. sdk/rehearsal.go is the twin of this file.

import { setImmediate as nextTurn } from "node:timers/promises";
import { FEATURE_TRACE } from "../tunnel/bodies.js";
import { CloseError } from "../checks.js";
import { Failures } from "./failures.js";
import { now } from "../tunnel/lease.js";
import { catchRejections } from "./rejections.js";
import { RoomState } from "./room.js";
import { steppedRooms } from "./ticker.js";
/** @import { RoomSnapshot } from "../store/inspect.js" */
/** @import { Router } from "../router.js" */
/** @import { Handler, TracedHandler } from "../handlers.js" */
/** @import { Tunnel } from "../tunnel/tunnel.js" */

/** @typedef {{ handler: TracedHandler, outcome: "stored" | "refused" | "hindered" }} Failure wire/check.go describes the outcomes */
/** @typedef {(handler: Handler, error: unknown) => void} OnFailure */

/** In a rehearsal, each game loop runs as many ticks as fit into REHEARSED_MS, without pauses, but at least one and at most MAX_TICKS. */
const REHEARSED_MS = 1000, MAX_TICKS = 60;
/** The length of a copy's lease, which outlasts any rehearsal. A copy needs no real lease, because it has no external effects. */
const LEASE_MS = 24 * 3_600_000;

/** Reports every exception of a copy to its Rehearsal, so that the handler `error` cannot hide one. */
class RehearsedFailures extends Failures {
  #onFailure;

  /** @param {RoomState} room @param {Router} router @param {OnFailure} onFailure */
  constructor(room, router, onFailure) {
    super(room, router);
    this.#onFailure = onFailure;
  }

  /** @override @param {Handler} handler @param {() => any} call @returns {any} */
  call(handler, call) {
    const fail = (/** @type {unknown} */ error) => this.#onFailure(handler, error);
    return catchRejections(fail, async () => call()).catch(fail);
  }
}

/** Returns a fake tunnel that drops all frames. It has the features of the given one, except tracing. @param {Tunnel} tunnel */
function deadEnd({ features, alarms, window }) {
  const drop = () => {};
  const tunnel = { features: features & ~FEATURE_TRACE, alarms, window, waiting: new Set(), send: drop, write: drop, scheduleFlush: drop };
  return /** @type {Tunnel} */ (/** @type {unknown} */ ({ ...tunnel, unfinishedBytes: 0, wouldBeStale: () => false }));
}

/**
 * Runs `load`, some ticks, `save` and `release` on a copy of a stored room. The copy has the epoch 0 and a router of its own, and is
 * like a room whose tunnel is down. It commits nothing, and its alarm, posts and messages stay in memory. It may read other rooms.
 */
export class Rehearsal {
  #room;
  #log;
  #loaded = false;
  /** The copy's first failure: which handler has thrown, and the outcome to report. @type {Failure | undefined} */
  #failed;

  /** @param {Router} original @param {Tunnel} tunnel @param {bigint} id @param {RoomSnapshot} snapshot */
  constructor(original, tunnel, id, { name, kind, content, alarm }) {
    const router = original.withoutRooms();
    router.lease.extend(now(), LEASE_MS);
    this.#log = router.log;

    const room = new RoomState(router, deadEnd(tunnel), id, 0n);
    room.uplink.end();
    room.copiedOn = tunnel;
    room.commits = undefined;
    room.failures = new RehearsedFailures(room, router, (handler, error) => this.#fail(handler, error));
    steppedRooms.set(room.api, () => {});

    if (room.stored) room.stored.committed = { name, kind, content }; // without a committed alarm, none runs
    if (name) room.setName(name);
    room.wasStored = true;
    room.alarm.current = alarm;
    room.api.saved = content && Buffer.from(content);
    this.#room = room;
  }

  /**
   * Loads the copy, runs some ticks of each game loop, saves it and releases it. A failure skips the remaining ticks and the save. It
   * resolves with the first failure before the release, or with undefined.
   */
  async run() {
    const room = this.#room;
    await this.#step("load", () => this.#load());

    for (const ticker of [...room.tickers]) {
      const ticks = Math.min(Math.max(Math.floor(REHEARSED_MS / ticker.interval), 1), MAX_TICKS);
      for (let i = 0; i < ticks && !this.#failed; i++) await ticker.step();
    }

    await this.#step("save", () => this.#save());
    await nextTurn(); // an unhandled rejection is reported only in the next turn of the event loop

    const failed = this.#failed;
    room.evict();
    await this.#step("release", () => this.#loaded && room.failures.call("release", () => room.handlers.release?.(room.api)));
    return failed;
  }

  /**
   * Runs a task of the copied room, and waits until the room is idle. An exception counts as a failure of `handler`.
   * @param {TracedHandler} handler @param {() => unknown} task
   */
  async #step(handler, task) {
    this.#room.enqueue(async () => {
      try {
        await task();
      } catch (error) {
        this.#fail(handler, error);
      }
    });
    await this.#room.idle();
  }

  async #load() {
    const room = this.#room;
    await room.failures.call("load", room.kind.select());
    room.api.saved = undefined;
    this.#loaded = !this.#failed;
    if (this.#loaded) room.phase = "active";
  }

  async #save() {
    const { stored, runsHandlers } = this.#room;
    if (this.#failed || !runsHandlers) return;
    stored?.changed();
    await stored?.takeCheckpoint();
  }

  /** @type {OnFailure} */
  #fail(handler, error) {
    if (this.#failed || handler === "error") return;

    this.#failed = { handler, outcome: "stored" };
    if (this.#room.isHindered) this.#failed.outcome = "hindered";
    else if (handler === "load" && error instanceof CloseError) this.#failed.outcome = "refused";
    this.#log.error(`trunkline: the handler ${handler} has failed in a copy of the stored room ${this.#room.label}:`, error);
  }
}
