// @trunkline/backend hosts rooms in a Node process. This file checks the options and keeps the backend attached to a node.
//
// A frame passes Tunnel (the socket), Router (all rooms) and RoomState (one room's handlers). RoomState and SessionState survive a
// reconnect. Their parts on the current tunnel are Uplink and Channel. An HTTP request is an Exchange in its room's RoomRequests, and
// ends with its tunnel. wire/doc.go describes the frames and epochs.

/// <reference types="node" preserve="true" />

import { randomBytes, randomInt } from "node:crypto";
import { Socket } from "node:net";
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Room, Session } from "./api.js";
import { blockingLimitOf } from "./room/blocking.js";
import { NODES, TRACE, encodeRegistration } from "./tunnel/bodies.js";
import { CloseError, MAX_MESSAGE, checkInteger, checkKeys, checkText } from "./checks.js";
import { HOLD } from "./codec.js";
import { parseAddress } from "./network/dial.js";
import { explain } from "./network/explain.js";
import { Backoff } from "./network/nearer.js";
import { Kinds } from "./room/kinds.js";
import { LimitedWarning } from "./pacing/limited-warning.js";
import { safeLog } from "./log.js";
import { DEGRADED } from "./commit/monitor.js";
import { StoreOwnership, warnIfAppHasStore } from "./commit/ownership.js";
import { NodeDialer, parseFallback, waitAtMost } from "./network/nodes.js";
import { DialError } from "./network/outbound.js";
import { BackendRegion } from "./network/region.js";
import { LAST_WAIT_MS } from "./requests/requests.js";
import { TunnelFetches } from "./requests/room-fetch.js";
import { Router } from "./router.js";
import { warnIfVersioned } from "./store/s3.js";
import { SECRET_WAS_CLEANED, readSecret, trim } from "./secret.js";
import { Seeker, allowManyListeners } from "./network/seeker.js";
import { checkStore } from "./store/store.js";
import { NodeLink, STORE_TERMS } from "./tunnel/store-terms.js";
import { PROBE_MS, Tunnel } from "./tunnel/tunnel.js";
import { WatchdogConnection } from "./tunnel/watchdog-connection.js";
import { nextPause, nthPause } from "./pacing/backoff.js";

export { CloseError, Room, Session };
export { directoryBucket } from "./store/buckets.js";
export { fetchRoom } from "./requests/fetch.js";
export { listRooms, readRoom } from "./store/inspect.js";
export { postgresBucket } from "./store/postgres.js";
export { openPostgresPool } from "./store/postgres-pool.js";
export { Rope } from "./store/rope.js";
export { s3Bucket } from "./store/s3.js";
export { FencedError, openStore } from "./store/store.js";
export { issueToken } from "./token.js";

/** @typedef {Pick<Console, "info" | "warn" | "error">} Log */
/** @typedef {import("./checks.js").Data} Data */
/** @typedef {import("./requests/fetch.js").AppAccess} AppAccess */
/** @typedef {import("./requests/room-fetch.js").FetchOptions} FetchOptions */
/** @typedef {import("./token.js").UserToken} UserToken */
/** @typedef {import("./store/postgres.js").PostgresOptions} PostgresOptions */
/** @typedef {import("./store/postgres.js").PostgresPool} PostgresPool */
/** @typedef {import("./store/s3.js").S3Options} S3Options */
/** @typedef {import("./store/store.js").Bucket} Bucket */
/** @typedef {import("./store/store.js").ReadOnlyBucket} ReadOnlyBucket */
/** @typedef {import("./store/store.js").State} State */
/** @typedef {import("./store/store.js").Writer} Writer */
/** @typedef {import("./store/inspect.js").RoomSnapshot} RoomSnapshot */
/** @typedef {import("./requests/requests.js").Caller} Caller */
/** @template [SessionData=any] @typedef {import("./room/failures.js").Failure<SessionData>} Failure */
/**
 * What a room does after an exception. "continue" keeps the handler's changes, and counts its event as handled. "reload" logs the
 * exception, drops the uncommitted changes and releases the room. So does no result, except that without a store, an exception for a
 * session then closes only that session.
 * @typedef {"continue" | "reload" | void} Recovery
 */
/** @typedef {{ retries: number }} AlarmInfo `retries` counts the failed runs of the handler for this alarm */
/** @typedef {{ from: string, kind?: string }} PostInfo `from` is the sender's name, or its ID if it has none. `kind` is its `room.kind` */
/** @typedef {import("./posts/failures.js").PostFailure} PostFailure */

/**
 * @typedef {object} Options
 * @property {string | string[]} nodes tunnel addresses as "host:port". The backend tries them in turn. A URL such as
 *   "wss://edge.example.com" uses the client port instead, through the proxy in HTTPS_PROXY unless NO_PROXY excludes the host
 * @property {boolean} [fixedNodes] whether to dial only `nodes`. By default, the backend also tries the nodes that its node announces
 * @property {{ url: string, addresses: string[] }} [fallback] other nodes, which replace the announced ones. Once attached, the backend uses
 *   them while `nodes` fail, and then returns. Each address is the "ip:port" of a client port, where TLS verifies the name in `url`
 * @property {boolean} [stayAtNode] whether to stay at a far node. By default, the backend moves to the nearest one once that has been
 *   ready for a while and no request or stream is open
 * @property {string} secret the app's secret. Surrounding white space and a byte order mark are ignored, as on the command line
 * @property {boolean} [exactSecret] whether white space and a byte order mark belong to the secret
 * @property {boolean} [plain] whether to connect to "host:port" without TLS
 * @property {import("node:tls").ConnectionOptions} [tls] TLS options, such as `ca`
 * @property {string} [name] the backend's unique name within its app. The default is the host name with a random suffix
 * @property {string} [region] the backend's region. The default is that of the nearest node that the backend has used
 * @property {string} [version] the version of your program, which clients can require
 * @property {number} [capacity] a soft limit on the number of sessions and of rooms, for placing new rooms
 * @property {object} [login] the login methods that the app allows, such as `{ anonymous: true, nickname: true }`. A new app allows
 *   none, except under `trunkline dev`
 * @property {number} [maxMessage] the size limit for messages in bytes, 15 MiB by default
 * @property {number} [rejoinWait] the milliseconds that a session has to resume after a broken connection, 10,000 by default
 * @property {number} [grace] the milliseconds for which the backend keeps its rooms after its tunnel breaks, if that is less than the
 *   node's `--grace`. It is at least 200. While the round trip to the node exceeds half of it, the backend asks for more
 * @property {number} [finishWithin] the milliseconds that HTTP requests and background tasks may take to finish when the backend closes, or when their room
 *   moves or is released. Event streams are not waited for. It is 20,000 by default, and at most one hour
 * @property {number} [keep] the bytes of unacknowledged messages that each session keeps for resending, 1 MiB by default
 * @property {import("./store/store.js").Bucket | false} [store] the bucket for the content of the app's rooms. It requires the handler `save`.
 *   With that handler, pass a bucket, or false if `save` writes to storage of your own
 * @property {number} [saveEvery] the least milliseconds between two commits of a room. Requests, alarms, moves and stops commit at once. It requires `store`
 * @property {number} [pauseAfter] the milliseconds for which a room goes on while its commit hangs or fails: 5,000 by default, or
 *   60,000 in a real-time room or one that calls `room.every`. It requires `store`
 * @property {number} [releaseAfter] the milliseconds without a session or request after which a room is released. It requires `store`
 * @property {number} [functionTimeout] the milliseconds for which code may block the event loop, as an endless loop does. After that time,
 *   but no sooner than after 5 seconds, the process ends, and the cluster does not retry that input elsewhere. It is 15,000 by default, and
 *   Infinity turns it off. It does not apply under a debugger
 * @property {Log} [log] the logger for connection events and exceptions, `console` by default. Control characters are escaped, and
 *   `%` is doubled in a message that an exception follows
 */

/**
 * A backend's callbacks. All are optional and may be async. The handlers of one room run one at a time and in order.
 * @template [R=any] the type of `room.data`
 * @template [S=any] the type of `session.data`
 * @typedef {object} Handlers
 * @property {(room: Room<R, S>, user: string, data: Buffer) => unknown} [create] initializes a room that a user has created. The default is `load`
 * @property {(room: Room<R, S>) => unknown} [load] initializes any other room, for example after a crash. The default is `create`
 * @property {(room: Room<R, S>, session: Session<S>) => unknown} [join] accepts a session, or throws a CloseError
 * @property {(room: Room<R, S>, session: Session<S>) => unknown} [leave] runs when an accepted session ends
 * @property {(room: Room<R, S>, session: Session<S>) => unknown} [disconnect] runs when a client has lost its connection and may still resume, or has
 *   not answered its node for a few seconds. It also runs, followed by `reconnect`, when a renewed token changes the name or data
 * @property {((room: Room<R, S>, session: Session<S>, info?: any) => unknown)
 *   & ((room: Room<R, S>, session: Session<S>, info: { gap: boolean }) => unknown)} [reconnect] runs when the client is back after
 *   `disconnect`, always with `info`. If `gap` is true, the client may have missed messages for good, and needs the room's state as in `join`
 * @property {(room: Room<R, S>) => unknown} [rejoined] runs once after `load`, when all users who were connected at the room's last commit have
 *   joined again, and at the latest after `rejoinWait`
 * @property {(room: Room<R, S>, session: Session<S>, message: Buffer) => unknown} [message] handles a message, which is then acknowledged
 * @property {(room: Room<R, S>, request: Request, caller: Caller) => Response | Promise<Response>} [request] answers an HTTP request. The
 *   response leaves after the commit, and a streamed body is read while the room continues
 * @property {(room: Room<R, S>, info: AlarmInfo) => unknown} [alarm] runs when the time of `room.setAlarm` has come. Its changes are
 *   committed once. If it throws, they are dropped, and it runs again for a day
 * @property {(room: Room<R, S>, data: Buffer, info: PostInfo) => unknown} [post] handles what another room has passed to `room.post`. Its changes
 *   are committed once. Throw a CloseError to refuse the post, or one with a code from 4100 to 4399 to get it again later. After any other
 *   exception it runs again for a day
 * @property {(room: Room<R, S>, failure: PostFailure) => unknown} [postFailed] runs once for each post of this room that is given up. If it throws,
 *   it runs again for a day. Without it, or if it returns "keep", the post becomes a dead letter
 * @property {(room: Room<R, S>) => unknown} [save] returns the room's content for `store`: a string, bytes or a `Rope`. With `store: false`, it runs
 *   only before a move on command, and must store the content itself. If it throws, the room does not move
 * @property {(room: Room<R, S>, error: unknown, failure: Failure<S>) => Recovery | Promise<Recovery>} [error] gets what another handler, `room.do` or
 *   `room.every` has thrown. For `create`, `load` and `save`, its result has no effect. It is not called for `release` or a response's body
 * @property {(room: Room<R, S>) => unknown} [release] frees the room's resources. Another backend may already have the room
 * @property {(room: Room<R, S>) => unknown} [dryRun] tests a copy of a stored room after `load`, before a rollout moves the room. Throw to
 *   fail the rollout. The copy has the epoch 0n. With this handler, a copy may run while the same process has the real room
 * @property {Record<string, Handlers>} [kinds] the handlers of each kind of room, which may have their own types of data. The text before the
 *   first colon of a room's name, or of a create's data, selects the kind. The handlers beside `kinds`, if any, serve all other rooms
 */

const OPTION_NAMES = [
  "nodes", "fixedNodes", "stayAtNode", "secret", "exactSecret", "plain", "tls", "name", "region", "version", "capacity", "login",
  "maxMessage", "keep", "rejoinWait", "grace", "finishWithin", "store", "saveEvery", "pauseAfter", "releaseAfter", "log",
  "functionTimeout", "fallback",
];
const MIN_BACKOFF_MS = 100, MAX_BACKOFF_MS = 5000;
/** The longest backoff of a backend with rooms, whose clients are waiting. */
const MAX_URGENT_BACKOFF_MS = 500;
// The first timeout is short, because the backend of a failed node loses its rooms after 7.5 seconds.
const MIN_ATTACH_MS = 4000, MAX_ATTACH_MS = 20_000;
const MIN_GRACE_MS = 200;
const FAILURE_LOG_INTERVAL_MS = 60_000;
const DRAIN_MS = 5000, FINISH_MS = 2000, ROUND_TRIP_MS = 1000;
/** The time that begun requests get before a change of tunnel. New requests wait meanwhile. */
const SETTLE_MS = 1000;
/** The close code with which a draining or full node rejects a registration before it has any effect. */
const NODE_IS_DRAINING = 1012;

/** The close codes that reject a backend permanently, with the next step. @type {Record<number, string>} */
const REJECTIONS = {
  4500: "upgrade the node or this package",
  4501: "check the options of serve",
  4502: "check the secret, or create an app with `trunkline apps create`",
};

/**
 * T, which TypeScript does not infer here, so one annotated handler does not type the others. NoInfer would need TypeScript 5.4.
 * @template T
 * @typedef {[T][T extends unknown ? 0 : never]} Given
 */

/**
 * Starts a backend. It connects to a node, and reconnects whenever the tunnel breaks.
 * @template [RoomData=any] the type of `room.data`
 * @template [SessionData=any] the type of `session.data`
 * @overload
 * @param {Options} options
 * @param {Handlers<Given<RoomData>, Given<SessionData>>} handlers
 * @returns {Backend<RoomData, SessionData>}
 */
/**
 * `Parameters` and `ReturnType` see this signature. In the first, they would make the types of the data `unknown`.
 * @overload
 * @param {Options} options
 * @param {Handlers} handlers
 * @returns {Backend}
 */
/** @param {Options} options @param {Handlers} handlers */
export function serve(options, handlers) {
  if (!handlers) throw new TypeError("missing handlers: call serve(options, { load, join, message })");
  if ("retryPosts" in options) throw new TypeError("unknown option retryPosts: remove it, because a post whose target throws is always retried");
  if ("storeGuard" in options) throw new TypeError("unknown option storeGuard: remove it, because a store always records its cluster");
  checkKeys("option", options, OPTION_NAMES);
  if (options.store && !options.store.create) throw new TypeError("invalid store: use directoryBucket(path), postgresBucket(pool) or s3Bucket(options)");
  return new Backend(options, handlers);
}

/**
 * A running backend, as returned by `serve`.
 * @template [RoomData=any]
 * @template [SessionData=any]
 */
export class Backend {
  #router;
  #registration;
  #secret;
  #plain;
  #nodes;
  #fixedNodes;
  #fallback;
  #stayAtNode;
  #region;
  #returnBackoff = new Backoff();
  #stop = new AbortController();
  /** @type {Tunnel | undefined} */
  #tunnel;
  /** The newest connection, which may still be registering. @type {Tunnel | undefined} */
  #newest;
  #failureWarning = new LimitedWarning(FAILURE_LOG_INTERVAL_MS);
  #settling = Promise.resolve();
  /** @type {Promise<void> | undefined} */
  #closing;
  #attempts = 0;
  #onAttached = () => {};
  #blockingLimit;
  #ownership;

  /** @param {Options} options @param {Handlers} handlers */
  constructor(options, handlers) {
    const { nodes, plain, tls = {}, rejoinWait = 10_000, finishWithin = 20_000, keep = 1 << 20, log = console } = options;
    const kinds = new Kinds(handlers);
    const store = options.store || undefined;
    if (store) kinds.requireSave();
    else if (options.store !== false) kinds.forbidSave();
    const targets = [nodes ?? []].flat().map((node) => trim(String(node))).filter(Boolean).map(parseAddress);
    if (!targets.length) throw new TypeError('missing nodes: set a tunnel address, such as "localhost:7147"');
    this.#secret = readSecret(options.secret, options.exactSecret);
    this.#registration = { ...makeRegistration(options), savesRooms: kinds.savesRooms, storeID: 0 };
    this.#plain = Boolean(plain);
    this.#nodes = new NodeDialer(tls, this.#plain);
    this.#fixedNodes = Boolean(options.fixedNodes);
    this.#fallback = options.fallback && !this.#fixedNodes ? parseFallback(options.fallback) : undefined;
    this.#stayAtNode = Boolean(options.stayAtNode);
    this.#region = new BackendRegion(this.#registration.texts[1]);
    this.#router = new Router(kinds, safeLog(log), {
      maxMessage: this.#registration.maxMessage,
      grace: this.#registration.grace,
      keep: checkInteger("keep", keep, 1, 32 << 20),
      rejoinWait: checkInteger("rejoinWait", rejoinWait, 1, 3_600_000),
      finishWithin: checkInteger("finishWithin", finishWithin, 1, 3_600_000),
      saveEvery: checkStoreTime(options, "saveEvery", 0),
      pauseAfter: checkStoreTime(options, "pauseAfter", 1),
      releaseAfter: checkStoreTime(options, "releaseAfter", 1),
    }, store);
    if (this.#secret !== options.secret) this.#router.log.warn(SECRET_WAS_CLEANED);
    this.#ownership = store && this.#router.store && new StoreOwnership(store, this.#router.store, this.#router.log);
    this.#blockingLimit = blockingLimitOf(options.functionTimeout, this.#router.log);
    const ended = new AbortController();
    const running = this.#run(targets, store).finally(() => {
      ended.abort();
      this.#nodes.stop();
      this.#stop.abort();
    });
    /** Resolves when a node has first accepted the backend, and rejects if `closed` rejects before that. @type {Promise<void>} */
    this.ready = new Promise((resolve, reject) => {
      this.#onAttached = resolve;
      running.catch(reject);
    });
    // The limit spares the program's startup. `closed` also reports the error.
    this.ready.then(() => this.#blockingLimit?.start(ended.signal), () => {});
    /** Resolves after `close`. It rejects if the store is unusable at the start or if a node rejects the backend permanently. */
    this.closed = running.finally(() => Promise.all([waitAtMost(FINISH_MS, this.#router.evictAll()), this.#ownership?.leave()]));
  }

  /** The rooms on this backend. @returns {Room<RoomData, SessionData>[]} */
  get rooms() {
    return [...this.#router.rooms.values()].filter((room) => room.phase === "active").map((room) => room.api);
  }

  /**
   * Lets HTTP requests finish within `finishWithin`, while the rooms keep running. It then handles the waiting messages for up to five
   * seconds, and lets the rooms move to other backends.
   */
  async close() {
    this.#closing ??= this.#close();
    await this.#closing;
  }

  async #close() {
    const { finishWithin } = this.#router.limits, stopAt = performance.now() + finishWithin;
    this.#stop.abort();
    if (this.#tunnel && this.#router.kinds.takesRequests) {
      await TunnelFetches.of(this.#tunnel).stopAfter(waitAtMost(finishWithin, this.#tunnel.prepareStop()));
    }
    const flush = () => Promise.race([this.#router.flush(), this.#tunnel?.closed]); // without a tunnel, the rooms stay paused
    await waitAtMost(DRAIN_MS, flush());
    this.#router.stopping = true;
    const committed = waitAtMost(FINISH_MS, Promise.race([this.#router.commitRooms(), this.#tunnel?.closed]));
    this.#router.intake = "paused";
    const lastWait = Math.max(Math.min(LAST_WAIT_MS, stopAt - performance.now()), 0);
    const rested = waitAtMost(FINISH_MS, this.#router.restEmptyRooms()), settled = this.#router.settleRequests(lastWait);
    await Promise.all([committed, settled, rested, waitAtMost(FINISH_MS, settled.then(flush))]);
    if (this.#tunnel) await Promise.race([this.#ownership?.raiseLast(), this.#tunnel.closed]);
    this.#router.intake = "refused";
    this.#router.rooms.forEach((room) => room.requests.closeAll());
    this.#tunnel?.goAway();
    // Requests that are on their way must be refused, so that the node can repeat them.
    if (this.#tunnel && this.#router.kinds.takesRequests) await waitAtMost(ROUND_TRIP_MS, this.#tunnel.roundTrip());
    this.#tunnel?.close();
    this.#newest?.close();
    this.#nodes.stop();
    await this.closed;
  }

  /** @param {ReturnType<typeof parseAddress>[]} targets @param {Bucket | undefined} bucket */
  async #run(targets, bucket) {
    const { signal } = this.#stop, { log, store } = this.#router;
    if (store) {
      // Start the store's timeouts after the caller's synchronous startup, and after the microtask in which typed rooms record constants.
      await Promise.resolve();
      this.#registration.storeID = await checkStore(store);
    }
    await this.#ownership?.start(this.#registration.storeID);
    if (bucket) await warnIfVersioned(bucket, log);
    void store?.run(this.#registration.storeID, signal, () => this.#router.rooms.size > 0);
    for (let failures = 0, timeout = MIN_ATTACH_MS, reachedNode = false; !signal.aborted;) {
      const round = Math.floor(failures / targets.length) + 1;
      const { attached, address, dialed, error } = await this.#attach(targets, timeout);
      if (signal.aborted) return;
      if (error instanceof CloseError && error.code in REJECTIONS) {
        // Another cluster may have a learned address by now, and must not stop the backend.
        if (dialed?.learned && !attached) this.#nodes.forget(dialed);
        else throw new CloseError(error.code, `attach to ${address}: ${error.message}; ${REJECTIONS[error.code]}`);
      }
      reachedNode ||= Boolean(dialed) || "code" in error && error.code === "ECONNRESET" || error instanceof DialError && Boolean(error.status);
      failures = attached ? 0 : failures + 1;
      if (attached) {
        this.#failureWarning.reset();
        log.warn(`trunkline: detached from ${address}, reconnecting: ${error.message}`);
      } else this.#warnOfFailure(address, `cannot attach to ${address}, retrying: ${explain(error, address, this.#plain)}`);
      if (failures % targets.length) continue;
      const urgent = this.#router.rooms.size > 0;
      // After a node was reached, the network is fine, and a dead address must not delay each round for longer.
      if (attached) timeout = MIN_ATTACH_MS;
      else if (!urgent || !reachedNode) timeout = nextPause(timeout, MIN_ATTACH_MS, MAX_ATTACH_MS);
      reachedNode = false;
      const backoff = nthPause(attached ? 1 : round, MIN_BACKOFF_MS, urgent ? MAX_URGENT_BACKOFF_MS : MAX_BACKOFF_MS);
      await sleep(randomInt(backoff / 2, backoff), undefined, { signal }).catch(() => {});
    }
  }

  /** Finds out whether the backend may use its store in the tunnel's cluster. @param {Tunnel} tunnel */
  #askForStoreTerms(tunnel) {
    const link = new NodeLink(tunnel);
    if (this.#ownership) this.#ownership.attach(link);
    else void warnIfAppHasStore(link, this.#router.log);
    return link;
  }

  /** Logs at most one failure per address and minute. @param {string} address @param {string} message */
  #warnOfFailure(address, message) {
    this.#failureWarning.write(() => this.#router.log.warn(`trunkline: ${message}`), address);
  }

  /**
   * Serves a tunnel and its replacements until the last one ends.
   * @param {ReturnType<typeof parseAddress>[]} targets
   * @param {number} timeout
   */
  async #attach(targets, timeout) {
    let current = await this.#open(targets, timeout);
    this.#tunnel = current.tunnel;
    for (;;) {
      const next = await this.#awaitReplacement(current, targets);
      if (!next) break;
      current = next;
    }
    this.#returnBackoff.lost(performance.now());
    const attached = await current.tunnel.opened, error = await current.tunnel.closed;
    if (!attached || current.tunnel.silent) this.#nodes.avoid(current.dialed);
    return { ...current, attached, error };
  }

  /**
   * Returns the tunnel's replacement after a GoAway or at a nearer node, or undefined if the tunnel has ended without one.
   * @param {{ tunnel: Tunnel, address: string, dialed?: import("./network/nodes.js").Dialed }} current
   * @param {ReturnType<typeof parseAddress>[]} targets
   */
  async #awaitReplacement(current, targets) {
    const seeker = new Seeker({
      targets, nodes: this.#nodes, region: this.#region, backoff: this.#returnBackoff, stayAtNode: this.#stayAtNode, stopped: this.#stop.signal,
      log: this.#router.log,
    }, current);
    for (;;) {
      const disturbed = new AbortController(), goAway = current.tunnel.nextGoAway().finally(() => disturbed.abort());
      allowManyListeners(disturbed.signal); // each probe listens
      const nearer = await this.#moveNearer(current.tunnel, seeker, disturbed.signal);
      if (nearer) return nearer;
      if (!await goAway) return undefined;
      this.#nodes.avoid(current.dialed);
      const next = await this.#replace(current.tunnel, targets);
      if (!next) continue;
      this.#returnBackoff.lost(performance.now());
      return next;
    }
  }

  /** Returns a tunnel to a nearer node, or undefined when the seeker gives up. @param {Tunnel} old @param {Seeker} seeker @param {AbortSignal} signal */
  async #moveNearer(old, seeker, signal) {
    for (;;) {
      const node = await seeker.find(signal);
      if (!node) return undefined;
      await this.#settleRequests(old);
      if (this.#stop.signal.aborted) return void node.socket.destroy();
      const next = this.#register(node, node.origin, { timeout: MIN_ATTACH_MS, old, roundTrip: node.roundTrip });
      if (await next.tunnel.opened) {
        this.#returnBackoff.returned(performance.now());
        return next;
      }
      const error = await next.tunnel.closed, isRejected = error instanceof CloseError && error.code in REJECTIONS;
      seeker.failed(next.address, error);
      if (isRejected && node.learned) this.#nodes.forget(node);
      if (old.ignoresGrants && !isRejected && !hadNoEffect(error)) return void old.abandon();
      await this.#keep(old);
    }
  }

  /** Goes on with a tunnel that was about to be replaced. @param {Tunnel} old */
  async #keep(old) {
    old.ignoresGrants = false;
    await this.#settling; // a connection can end while it waits for the requests
    if (!this.#router.stopping) this.#router.intake = "open";
  }

  /**
   * Tries each address once while the rooms keep running on the old tunnel. It keeps that tunnel if no registration had an effect.
   * @param {Tunnel} old
   * @param {ReturnType<typeof parseAddress>[]} targets
   */
  async #replace(old, targets) {
    for (let i = 0; i < targets.length && !this.#stop.signal.aborted; i++) {
      const next = await this.#open(targets, MIN_ATTACH_MS, old, old.mustProbe);
      if (await next.tunnel.opened) return next;
      const error = await next.tunnel.closed;
      this.#nodes.avoid(next.dialed);
      this.#warnOfFailure(next.address, `cannot move the tunnel to ${next.address}: ${error.message}`);
      if (old.ignoresGrants && !hadNoEffect(error)) return void old.abandon();
      await this.#keep(old);
    }
  }

  /** Plain TCP needs none, because its writes are synchronous. @param {Tunnel} tunnel @param {import("./network/nodes.js").Dialed} dialed */
  #openWatchdogConnection(tunnel, { origin, remote, learned }) {
    if (!this.#blockingLimit || this.#plain && !origin.url) return;
    const dial = () => this.#nodes.attempt(origin, MIN_ATTACH_MS, learned || this.#nodes.learned.includes(remote) ? remote : undefined);
    tunnel.watchdog = new WatchdogConnection((frame) => tunnel.send(frame), dial);
    tunnel.watchdog.announce();
  }

  /** Tells the node which of these rooms the store has. @param {Tunnel} tunnel @param {Uint8Array} list */
  async #findRooms(tunnel, list) {
    const payload = await this.#router.store?.findRooms(list);
    if (payload) tunnel.send({ type: HOLD, payload });
  }

  /** The old node must have all responses before it learns of the registration. @param {Tunnel} [old] */
  async #settleRequests(old) {
    if (!old || !this.#router.kinds.takesRequests) return;
    await this.#router.settleRequests(SETTLE_MS);
    await waitAtMost(ROUND_TRIP_MS, old.roundTrip());
  }

  /**
   * Connects to the next address.
   * @param {ReturnType<typeof parseAddress>[]} targets
   * @param {number} timeout
   * @param {Tunnel} [old] the tunnel to replace
   * @param {boolean} [probe] ask the node before registering
   */
  async #open(targets, timeout, old, probe) {
    const target = targets[this.#attempts % targets.length];
    this.#attempts++;
    const result = await this.#nodes.dial(target, probe ? PROBE_MS : timeout);
    if (!(result instanceof Error) && !probe) await this.#settleRequests(old);
    return this.#register(result, target, { timeout, old, probe });
  }

  /**
   * Starts a tunnel on the result of a dial.
   * @param {import("./network/nodes.js").Dialed | Error} result
   * @param {ReturnType<typeof parseAddress>} target
   * @param {{ timeout: number, old?: Tunnel, probe?: boolean, roundTrip?: number }} how `roundTrip` is the distance to the node, if known
   */
  #register(result, target, { timeout, old, probe, roundTrip }) {
    const router = this.#router, { capacity } = this.#registration, dialed = result instanceof Error ? undefined : result;
    const region = this.#region.nameAt(dialed?.remote, roundTrip);
    // A connection can end while the dial waits for a better one. Its socket then has no event left for the tunnel.
    const failure = result instanceof Error ? result : new Error("the node closed the connection");
    const socket = dialed && !dialed.socket.destroyed ? dialed.socket : new Socket().destroy(failure);
    const address = dialed?.learned ? dialed.remote : target.address;
    /** @type {NodeJS.Timeout | undefined} */
    let rejoinTimer;
    /** @type {NodeLink | undefined} */
    let link;
    /** @type {Tunnel} */
    const tunnel = new Tunnel({ socket, timeout, probe }, {
      lease: router.lease,
      dropping: () => router.log.warn(`trunkline: dropping unreliable messages, because the tunnel to ${address} cannot send them in time`),
      probed: () => this.#settling = this.#settleRequests(old),
      connected: () => {
        // Once the table has the new tunnel, the new node decides when the rooms move. The old node may not know that yet.
        if (old) old.ignoresGrants = true;
        const [name, , ...rest] = this.#registration.texts;
        const texts = [Buffer.from(this.#secret), name, region ?? Buffer.alloc(0), ...rest], grace = this.#registration.grace && router.lease.grace;
        const hint = this.#ownership?.hint;
        return encodeRegistration({ ...this.#registration, hint, grace, takesNodeRegion: !region, texts }, [...router.rooms.values()]);
      },
      attached: () => {
        old?.abandon();
        this.#tunnel = tunnel;
        link = this.#askForStoreTerms(tunnel);
        this.#nodes.accepted();
        if (dialed && !region) this.#region.take(tunnel, dialed.remote);
        if (this.#fallback) this.#nodes.fallBackTo(this.#fallback);
        else if (dialed && !this.#fixedNodes) tunnel.send({ type: NODES, payload: Buffer.from(dialed.remote) });
        else this.#nodes.learn(target, []);
        tunnel.setFinishTime(router.limits.finishWithin);
        if (dialed) this.#openWatchdogConnection(tunnel, dialed);
        router.resume(tunnel);
        rejoinTimer = setTimeout(() => router.rooms.forEach((room) => room.sessions.expire()), router.limits.rejoinWait);
        router.log.info(`trunkline: attached to ${address}`);
        if (this.#ownership && tunnel.cluster) void this.#ownership.reported.then(this.#onAttached);
        else this.#onAttached();
      },
      detached: () => {
        clearTimeout(rejoinTimer);
        router.rooms.forEach((room) => room.suspend());
      },
      nodes: (addresses) => this.#nodes.learn(dialed?.origin ?? target, addresses),
      frame: (frame) => {
        if (frame.type === HOLD) return void this.#findRooms(tunnel, frame.payload);
        if (frame.type === TRACE && frame.size === STORE_TERMS) return link?.receive(frame);
        return router.handle(tunnel, frame);
      },
      health: () => Math.max(this.#stop.signal.aborted ? DEGRADED : 0, router.store?.health ?? 0),
      heartbeat: () => {
        const sessions = router.sessionCount;
        return { sessions, permille: capacity && Math.floor(1000 * sessions / capacity) };
      },
    });
    this.#newest = tunnel;
    return { tunnel, address, dialed };
  }
}

/** Reports whether a node has refused a registration because it is draining or full. @param {Error} error */
const hadNoEffect = (error) => error instanceof CloseError && error.code === NODE_IS_DRAINING;

/** @param {Options} options @param {"saveEvery" | "pauseAfter" | "releaseAfter"} name @param {number} min */
function checkStoreTime(options, name, min) {
  const ms = options[name];
  if (ms === undefined) return undefined;
  if (!options.store) throw new TypeError(`the option ${name} is set without the option store: add a store`);
  return checkInteger(name, ms, min, 2 ** 31 - 1);
}

/** @param {Options} options */
function makeRegistration({ name, region = "", version = "", login, grace, capacity = 0, maxMessage = MAX_MESSAGE }) {
  const incarnation = randomBytes(16);
  return {
    incarnation,
    grace: grace === undefined ? undefined : checkInteger("grace", grace, MIN_GRACE_MS, 2 ** 31 - 1),
    capacity: checkInteger("capacity", capacity, 0, 2 ** 31),
    maxMessage: checkInteger("maxMessage", maxMessage, 1, MAX_MESSAGE),
    texts: [
      checkText("name", name ?? `${hostname()}-${incarnation.toString("hex", 0, 4)}`, 1, 256),
      checkText("region", region, 0, 64),
      checkText("login as JSON", login ? JSON.stringify(login) : "", 0, 16 << 10),
      checkText("version", version, 0, 64),
    ],
  };
}
