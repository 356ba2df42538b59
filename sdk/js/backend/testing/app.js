// The entry to the test kit. docs/build/plain/testing.md is its manual, and sdk/sdktest its twin.

import { randomUUID } from "node:crypto";
import { checkInteger, checkKeys, checkRegion, checkText } from "../checks.js";
import { TOKEN_SECONDS, fetchRoom, roomURL } from "../requests/fetch.js";
import { ACTION_HEADER, TestBackend, memoryBucket } from "./backend.js";
import { Journal, quote } from "./journal.js";
import { HOST, awaitNoTunnel, checkBackend, sharedNode } from "./node.js";
import { DECODERS, Player, Roster } from "./player.js";
import { PostWatch } from "./posts.js";
import { checkDate, checkTimersForStart, mockTimersUndo } from "./timers.js";
import { appOf } from "../secret.js";
import { issueToken } from "../token.js";
/** @import { Room } from "../api.js" */
/** @import { Handlers, Options } from "../backend.js" */
/** @import { Actions } from "./backend.js" */
/** @import { Ports } from "./node.js" */

const USER_TOKEN_SECONDS = 3600;

/** @typedef {{ url: string, secret: string }} Access */
/** A user's ID, which is also the name, or the claims of the user's token. @typedef {string | { user: string, name?: string, data?: unknown }} User */

/**
 * What the kit needs of a test's context in node:test, or else in Vitest.
 * @typedef {{ after(hook: () => Promise<void>): void, diagnostic?(message: string): void, passed?: boolean }
 *   | { onTestFinished(hook: () => Promise<void>): void, onTestFailed(hook: () => void): void }} TestContext
 */

/**
 * @typedef {object} KitOptions
 * @property {"text" | "json" | "bytes"} [messages] the form in which players return messages, "text" by default
 * @property {number} [timeout] the milliseconds after which each wait fails, 3,000 by default
 * @property {boolean} [allowFailures] whether the test goes on after an exception in a handler
 * @property {boolean} [manualTicks] whether the functions of `room.every` run only in `app.tick`
 */
/**
 * The options of `startApp`: the kit's own, and those of `serve`. The kit replaces the options of `serve` that lead to a node.
 * @typedef {KitOptions & Partial<Options>} TestOptions
 */

/**
 * Runs handlers as the backend of a new app on a real node, until the test ends, and resolves with the TestApp once the backend is ready.
 * If there is a handler `save`, the default store is in memory. It rejects if fake timers are on, or the backend is not ready in time.
 * @template [RoomData=any]
 * @param {TestContext} t the argument of the test's function
 * @param {Handlers<RoomData> | ((access: Access) => Handlers<RoomData>)} handlers a function is called again after each crash
 * @param {TestOptions} [options]
 * @returns {Promise<TestApp<RoomData>>}
 */
export async function startApp(t, handlers, options = {}) {
  if (!t || !("after" in t || "onTestFinished" in t)) {
    throw new TypeError('missing test context: write test("name", async (t) => { const app = await startApp(t, handlers); })');
  }
  const { messages = "text", timeout = 3000, allowFailures = false, ...serveOptions } = options;
  if (!Object.hasOwn(DECODERS, messages)) throw new TypeError(`invalid messages ${messages}: use ${Object.keys(DECODERS).join(", ")}`);
  checkInteger("timeout", timeout, 1, 2 ** 31 - 1);

  const started = checkTimersForStart().then(sharedNode).then((ports) => new Stage(ports, new Journal(timeout, allowFailures), handlers, serveOptions));
  closeAfterTest(t, started);
  const stage = await started;
  await stage.startBackend();
  return new TestApp(stage, messages);
}

/**
 * Registers a hook for the test's end, which stops the backends and players, and fails the test if a handler has failed. The transcript
 * is printed for a failed test. Under node:test, the hook first turns mock timers off.
 * @param {TestContext} t @param {Promise<Stage>} started
 */
function closeAfterTest(t, started) {
  /** @type {Journal | undefined} */
  let journal;
  const close = async () => {
    const stage = await started.catch(() => undefined); // startApp has thrown that error
    journal = stage?.journal;
    await stage?.close();
    journal?.throwIfFailed();
  };

  if ("onTestFinished" in t) {
    t.onTestFinished(close);
    t.onTestFailed(() => journal && console.error(journal.transcript()));
    return;
  }

  const undoMockTimers = mockTimersUndo(t);
  t.after(async () => {
    let passed = false;
    try {
      await undoMockTimers();
      await close();
      passed = t.passed === true;
    } finally {
      if (!passed) journal?.transcript().split("\n").forEach((line) => t.diagnostic?.(line));
    }
  });
}

/** The state of one test: its app's secret, store and players, and its backends, which it starts, crashes and closes. */
export class Stage {
  /** @type {Actions} */
  actions = new Map();
  /** A list that gets a room appended each time that its handler `alarm` ends. @type {Room[]} */
  alarmRuns = [];
  posts = new PostWatch();
  /** @type {TestBackend[]} */
  #backends = [];
  #closed = false;
  #memory = memoryBucket();
  #handlers;
  #options;

  /** @param {Ports} ports @param {Journal} journal @param {Handlers | ((access: Access) => Handlers)} handlers @param {TestOptions} options */
  constructor(ports, journal, handlers, { manualTicks = false, ...options }) {
    this.ports = ports;
    this.journal = journal;
    this.manualTicks = manualTicks;
    this.#handlers = handlers;
    this.#options = options;
    /** @type {Access} */
    this.access = { url: `http://${HOST}:${ports.client}`, secret: randomUUID() };
    this.roster = new Roster(() => this.#backends.at(-1)?.connectedUsers ?? []);
  }

  get backend() {
    return /** @type {TestBackend} */ (this.#backends.at(-1));
  }

  checkOpen() {
    if (this.#closed) throw new Error("the test has ended; await each step, and call startApp in each test");
  }

  async startBackend() {
    this.checkOpen();
    const { journal, roster, actions, posts, manualTicks, access } = this;
    const handlers = typeof this.#handlers === "function" ? this.#handlers(access) : this.#handlers;
    const onAlarm = (/** @type {Room} */ room) => {
      this.alarmRuns.push(room);
      journal.changed();
    };

    const backend = new TestBackend(handlers, { port: this.ports.tunnel, journal, roster, actions, posts, manualTicks, onAlarm });
    this.#backends.push(backend);
    await backend.start({ ...this.#options, secret: access.secret, store: this.#options.store ?? (backend.hasSave ? this.#memory : undefined) });
  }

  async crashBackend() {
    await checkTimersForStart();
    await this.backend.flush();
    this.backend.crash();
    this.journal.log("crashed");
    // Wait until the node has noticed the crash, because it would otherwise send requests into the dead tunnel.
    await this.journal.result("the node to notice the crash", awaitNoTunnel(this.ports, appOf(this.access.secret)));
  }

  async close() {
    this.#closed = true;
    const disposed = this.#backends.map((backend) => backend.dispose()); // first, so that no handler sees the players go
    this.roster.dropAll();
    await Promise.all(disposed);
  }
}

/**
 * An app with one backend, as returned by `startApp`.
 * @template [RoomData=any]
 */
export class TestApp {
  #stage;
  #journal;
  #format;

  /** @param {Stage} stage @param {import("./player.js").Format} format */
  constructor(stage, format) {
    this.#stage = stage;
    this.#journal = stage.journal;
    this.#format = format;
    /** The node's URL and the app's secret, for `fetchRoom` and `issueToken`. */
    this.access = stage.access;
    /** The exceptions of the handlers so far, except those after which the handler `error` has let the room go on. */
    this.failures = stage.journal.failures;
  }

  /** The posts that the app's rooms have committed so far, oldest first. Call `awaitPosts` first, to include all that were made. */
  get posts() {
    return this.#stage.posts.committed.map(({ target, data, region = "" }) => ({ target, data: Buffer.from(data), region }));
  }

  /**
   * Connects a player to a room, waits for the handler `join`, and returns the Player. A refusal rejects with a CloseError.
   * @param {string} room @param {User} user
   * @param {{ region?: string, version?: string }} [options] `region` becomes the `session.info.region`, as if the player's node were there.
   *   The default is "local". `version` becomes the `session.info.version`
   */
  async join(room, user, options = {}) {
    const { ports, roster } = this.#stage;
    checkText("room", room, 1, 64);
    checkKeys("option", options, ["region", "version"]);
    const { region, version = "" } = options;
    checkText("version", version, 0, 64);
    if (region !== undefined) checkRegion("region", region);
    const address = { port: ports.tcp, app: appOf(this.access.secret), room, token: this.#token(user), region, version };
    const player = new Player(typeof user === "string" ? user : user.user, address, { journal: this.#journal, roster, format: this.#format });
    await player.reconnect();
    return player;
  }

  /** Creates a room as a user, and returns its ID. @param {User} user @param {RequestInit["body"]} [data] for the handler `create` @returns {Promise<string>} */
  async create(user, data = "") {
    const { url, secret } = this.access;
    const request = { method: "POST", headers: { authorization: this.#token(user) }, body: data };
    const response = await this.#journal.result("a new room", fetch(`${url}/${appOf(secret)}/create`, request));
    const { stateId, message } = await response.json();
    if (!response.ok) throw new Error(`create a room: status ${response.status}: ${message}`);
    return stateId;
  }

  /**
   * Sends an HTTP request to a room, as `user` if that is given, and returns the response. It follows no redirect. Without `user`, the
   * handler sees `caller.server`.
   * @param {string} room @param {string} [path] @param {RequestInit & { user?: User }} [init] as for `fetch`
   */
  async request(room, path = "", { user, ...init } = {}) {
    this.#stage.checkOpen();
    /** @type {RequestInit} */
    const request = { redirect: "manual", ...init };
    const what = `the response to ${init.method ?? "GET"} ${quote(path)}`;
    if (user === undefined) return this.#journal.result(what, this.#fetchAsServer(room, path, request));

    const url = roomURL(this.access.url, room, path);
    url.search += `${url.search && "&"}token=${this.#token(user)}`;
    return this.#journal.result(what, fetch(url, request));
  }

  /**
   * Runs a function between two handlers of a room, which is loaded if necessary. It commits the room, and returns the function's result.
   * If the function throws, the call rejects with that exception, and the room goes on.
   * @template T @param {string} room @param {(room: Room<RoomData>) => T} action @returns {Promise<Awaited<T>>}
   */
  async do(room, action) {
    this.#stage.checkOpen();
    const id = randomUUID();
    /** @type {Promise<Awaited<T>> | undefined} */
    let result;
    this.#stage.actions.set(id, async (loaded) => {
      result = /** @type {Promise<Awaited<T>>} */ (Promise.resolve(loaded).then(action));
      await result.catch(() => {}); // the test gets the exception, and the room goes on
    });

    const sent = this.#fetchAsServer(room, "", { method: "POST", headers: { [ACTION_HEADER]: id } });
    const response = await this.#journal.result(`a function to run in room ${quote(room)}`, sent);
    if (!response.ok || !result) throw new Error(`run a function in room ${quote(room)}: status ${response.status}: ${await response.text()}`);
    return result;
  }

  /**
   * Makes a room's alarm due, and waits for the handler `alarm` and its commit. The clock does not move. It rejects if no alarm is set.
   * @param {string} room
   */
  async fireAlarm(room) {
    const { alarmRuns } = this.#stage;
    const { loaded, earlierRuns } = await this.do(room, (loaded) => {
      if (loaded.alarm === null) throw new Error(`fire the alarm: room ${quote(room)} has none`);
      loaded.setAlarm(Date.now());
      return { loaded, earlierRuns: alarmRuns.length };
    });
    await this.#journal.until(`the alarm of room ${quote(room)}`, () => alarmRuns.includes(loaded, earlierRuns));
    if (!loaded.signal.aborted) await this.do(room, () => {}); // skipped if the room has left: it would bring a deleted room back
  }

  /**
   * Runs ticks of a room's fastest `room.every`, and its slower ones when they are due. Each gets exactly its interval as `elapsed`. It
   * needs the option `manualTicks`. The players' earlier messages are handled first, and it waits for the ticks' messages and their commit.
   * @param {string} room @param {number} [count]
   * @returns {Promise<number>} the number of ticks, which is below `count` if the room has stopped its loops or left the backend
   */
  async tick(room, count = 1) {
    const { roster, backend, manualTicks } = this.#stage;
    if (!manualTicks) throw new Error("tick: the ticks run by themselves; call startApp(t, handlers, { manualTicks: true })");
    checkInteger("number of ticks", count, 0, Number.MAX_SAFE_INTEGER);

    roster.flush();
    await this.#journal.until("the backend to handle the players' messages", () => roster.isFlushed);
    const { loaded, loops } = await this.do(room, (loaded) => ({ loaded, loops: backend.loops.get(loaded) }));
    if (!loops?.isRunning) throw new Error(`tick: room ${quote(room)} has no game loop; call room.every in a handler, such as load`);

    let ticks = 0;
    for (; ticks < count && loops.isRunning; ticks++) {
      await this.#journal.result(`a tick of room ${quote(room)}`, loops.tick());
      await backend.deliver(); // after each tick, because a burst of unreliable messages would be dropped
    }

    if (loaded.signal.aborted) await this.#journal.until(`room ${quote(room)} to leave`, () => backend.released.has(loaded));
    else await this.do(room, () => {});
    return ticks;
  }

  /**
   * Dry-runs a copy of a stored room as a rollout does, and returns the tracked functions or else the handlers that have failed. It rejects
   * if the store lacks the room, or if the room is loaded and has no handler `dryRun`.
   * @param {string} room
   */
  async dryRun(room) {
    this.#stage.checkOpen();
    const checked = checkBackend(this.#stage.ports, appOf(this.access.secret), { room, dryRun: true });
    const { outcome, failures = [] } = await this.#journal.result(`the dry run of room ${quote(room)}`, checked);
    if (outcome === "running" || outcome === "leaving") throw new Error(`dry run: room ${quote(room)} is loaded; add the handler dryRun`);
    if (outcome === "nothing" || outcome === "unreadable") throw new Error(`dry run: cannot read room ${quote(room)} from the store; create it first`);
    return failures.map((failure) => failure.function ?? failure.handler);
  }

  /**
   * Waits until each post of the app's rooms has been handled or given up, and that is committed. This includes the posts of resting and
   * deleted rooms, and those that the handlers make meanwhile. It rejects after the option `timeout`.
   */
  async awaitPosts() {
    this.#stage.checkOpen();
    await this.#stage.posts.settle(this.#journal);
  }

  /**
   * Ends the backend without a save or a goodbye, so that uncommitted changes are lost, and starts another. It waits until the connected
   * players have joined again.
   */
  async crash() {
    await this.#stage.crashBackend();
    await this.#stage.startBackend();
    await this.#journal.until("the players to join the next backend", () => this.#stage.roster.isSettled());
  }

  /** @param {string} room @param {string} path @param {RequestInit} init */
  #fetchAsServer(room, path, init) {
    checkDate(TOKEN_SECONDS);
    return fetchRoom(this.access, room, path, init);
  }

  /** @param {User} user */
  #token(user) {
    this.#stage.checkOpen();
    if (!user) throw new TypeError('missing user: pass an ID, such as "ann"');
    const claims = { lifetime: USER_TOKEN_SECONDS, ...typeof user === "string" ? { user, name: user } : { name: user.user, ...user } };
    checkDate(claims.lifetime);
    return issueToken(this.access.secret, claims);
  }
}
