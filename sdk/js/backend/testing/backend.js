// A real backend that a test can crash. This file wraps the backend's connection, store and handlers, so only manual ticks and the wait
// for posts need a hook in the SDK.

import { serve } from "../backend.js";
import { HANDLER_NAMES, traitsOf } from "../handlers.js";
import { Kinds } from "../room/kinds.js";
import { Relay } from "./relay.js";
import { GameLoops } from "./ticks.js";
import { realSleep } from "./timers.js";
/** @import { Room, Session } from "../api.js" */
/** @import { Backend, Handlers, Options } from "../backend.js" */
/** @import { Journal } from "./journal.js" */
/** @import { PostWatch } from "./posts.js" */
/** @import { Roster } from "./player.js" */
/** @import { Bucket } from "../store/store.js" */

/** @typedef {Map<string, (room: Room) => Promise<void>>} Actions functions that run in a room when a request names them */
/**
 * @typedef {{ port: number, journal: Journal, roster: Roster, actions: Actions, posts: PostWatch, manualTicks: boolean,
 *   onAlarm: (room: Room) => void }} Test
 */

export const ACTION_HEADER = "x-test-action";
/** The grace period of a test's backend, after which the node gives a crashed backend's rooms away. It is the shortest possible one. */
const GRACE_MS = 200;
/** How long `dispose` waits for the backend to stop. A crashed backend stops sooner, unless it waits for a fake timer. */
const STOP_MS = 3000;

/** @returns {Bucket} */
export function memoryBucket() {
  /** @type {Map<string, Map<string, Buffer>>} */
  const folders = new Map();
  return {
    async create(folder, name, data) {
      const files = folders.get(folder) ?? new Map();
      if (files.has(name)) return false;
      folders.set(folder, files.set(name, Buffer.from(data)));
      return true;
    },
    read: async (folder, name) => folders.get(folder)?.get(name),
    list: async (folder) => [...folders.get(folder)?.keys() ?? []],
    delete: async (folder, name) => void folders.get(folder)?.delete(name),
  };
}

/** One real backend of a test, from its start to its crash, with wrapped handlers that tell the test what has run. */
export class TestBackend {
  /** Under `manualTicks`, the game loops of each room that the user's code has seen. @type {WeakMap<Room, GameLoops>} */
  loops = new WeakMap();
  /** The rooms whose handler `release` has ended. @type {WeakSet<Room>} */
  released = new WeakSet();
  /** The sessions that the handlers know to be connected, each with its room. @type {Map<Session, Room>} */
  #connected = new Map();
  /**
   * The rooms that were lost in the crash, with their handlers. Their handler `release` is put off until `dispose`.
   * @type {{ room: Room, handlers: Handlers }[]}
   */
  #lostRooms = [];
  #crashed = false;
  /** @type {Backend | undefined} */
  #backend;
  #relay;
  #kinds;
  #journal;
  #roster;
  #actions;
  #posts;
  #manualTicks;
  #onAlarm;

  /** @param {Handlers} handlers @param {Test} test */
  constructor(handlers, { port, journal, roster, actions, posts, manualTicks, onAlarm }) {
    if (typeof handlers !== "object" || !handlers) throw new TypeError("missing handlers: call startApp(t, { load, join, message, save })");
    this.#kinds = new Kinds(handlers);
    this.#journal = journal;
    this.#roster = roster;
    this.#actions = actions;
    this.#posts = posts;
    this.#manualTicks = manualTicks;
    this.#onAlarm = onAlarm;
    this.#relay = new Relay(port, roster.regions, () => journal.changed());
  }

  /** Whether at least one set of handlers has `save`. One suffices, so that `serve` gets a store, and its error names a kind without it. */
  get hasSave() {
    const { declared, others } = this.#kinds;
    return [...declared.values(), others].some((handlers) => handlers?.save);
  }

  get connectedUsers() {
    return [...this.#connected.keys()].map((session) => session.user);
  }

  /** @param {Omit<Options, "nodes">} options */
  async start(options) {
    const nodes = await this.#relay.listen();
    /** @param {"info" | "warn" | "error"} level @returns {(...parts: unknown[]) => void} */
    const logAt = (level) => (...parts) => {
      if (this.#crashed) return;
      if (level !== "info") this.#journal.log(...parts);
      options.log?.[level](...parts);
    };
    const log = { info: logAt("info"), warn: logAt("warn"), error: logAt("error") };

    const store = options.store && this.#untilCrash(options.store);
    // The watchdog would end the test runner.
    this.#backend = serve({ ...options, functionTimeout: Infinity, nodes, fixedNodes: true, stayAtNode: true, plain: true, grace: GRACE_MS, store, log }, this.#observedHandlers());
    this.#backend.closed.catch((error) => log.error(error));
    await this.#journal.result("the backend to attach", this.#backend.ready);
  }

  /**
   * Waits, within the test's timeout, until the relay has passed on all that the finished handlers have sent. The node would otherwise
   * blame those handlers for repeated crashes, and refuse their players. It waits for two reads, because the first may carry older data.
   */
  async flush() {
    const reads = this.#relay.reads + 2;
    await this.#journal.until("the backend's heartbeat", () => this.#relay.reads >= reads);
  }

  /** Sends a new marker to each connected player, and waits up to the test's timeout until all have it, and so all earlier messages. */
  async deliver() {
    this.#roster.markers.latest++;
    for (const session of this.#connected.keys()) this.#sendMarker(session);
    await this.#journal.until("a tick's messages to reach the players", () => this.#roster.hasMarker);
  }

  /**
   * Sends the latest marker, if there is one yet, to one of the kit's players. Clients that the test has connected itself get none.
   * @param {Session} session
   */
  #sendMarker(session) {
    const { markers } = this.#roster;
    if (markers.latest && this.#roster.has(session.user)) session.send(markers.encode());
  }

  /** Simulates a crash: it cuts the backend off from its node, its store and its handlers, and then begins to close it. */
  crash() {
    this.#crashed = true;
    this.#posts.rooms.clear();
    this.#relay.cut();
    this.#backend?.close().catch(() => {}); // `closed` has the same error
  }

  /**
   * Crashes the backend, waits up to STOP_MS for it to stop, and closes its relay. It then calls the handler `release` of each lost room,
   * so that this stops the timers that the end of a process would have stopped.
   */
  async dispose() {
    this.crash();
    await Promise.race([this.#backend?.close().catch(() => {}), realSleep(STOP_MS)]);
    this.#relay.close();
    for (const { room, handlers } of this.#lostRooms.splice(0)) await this.#release(room, handlers);
  }

  /** @param {Bucket} bucket @returns {Bucket} */
  #untilCrash(bucket) {
    const live = () => {
      if (this.#crashed) throw new Error("the backend has crashed");
      return bucket;
    };
    return {
      location: bucket.location,
      create: (folder, name, data) => this.#posts.watch(folder, name, data, () => live().create(folder, name, data)),
      read: async (folder, name) => live().read(folder, name),
      list: async (folder) => live().list(folder),
      delete: async (folder, name) => live().delete(folder, name),
    };
  }

  /** Returns the user's handlers of all kinds for `serve`, wrapped so that they tell the test what has run. @returns {Handlers} */
  #observedHandlers() {
    const { declared, others } = this.#kinds;
    const kinds = Object.fromEntries([...declared].map(([name, handlers]) => [name, this.#observe(handlers)]));
    return { ...others && this.#observe(others), kinds };
  }

  /**
   * Wraps one set of the user's handlers. The wrappers report sessions, alarms, exceptions and releases to the test, hide the kit's
   * markers, run the functions of `app.do`, and call none of the user's handlers after the crash.
   * @param {Handlers} set @returns {Handlers}
   */
  #observe(set) {
    const handlers = /** @type {Record<string, (...args: unknown[]) => unknown>} */ (set);
    const guarded = HANDLER_NAMES.filter((name) => handlers[name]).map((name) => {
      return [name, (/** @type {Room} */ room, /** @type {unknown[]} */ ...args) => {
        this.#watch(room);
        return this.#crashed ? undefined : handlers[name](room, ...args);
      }];
    });
    /** @type {Handlers} */
    const own = Object.fromEntries(guarded);

    /** @param {"leave" | "disconnect" | "reconnect"} name @param {boolean} connected @returns {(room: Room, session: Session, ...details: unknown[]) => unknown} */
    const track = (name, connected) => async (room, session, ...details) => {
      await /** @type {typeof handlers} */ (own)[name]?.(room, session, ...details);
      if (connected) this.#connected.set(session, room);
      else this.#connected.delete(session);
      this.#journal.changed();
    };

    return {
      ...own,
      join: async (room, session) => {
        await own.join?.(room, session);
        this.#confirmJoin(room, session);
      },
      message: own.message && ((room, session, message) => {
        if (this.#roster.markers.decode(message) === undefined) return own.message?.(room, session, message);
      }),
      reconnect: track("reconnect", true),
      disconnect: track("disconnect", false),
      leave: track("leave", false),
      alarm: own.alarm && (async (room, info) => {
        try {
          await own.alarm?.(room, info);
        } finally {
          this.#onAlarm(room);
        }
      }),
      request: async (room, request, caller) => {
        const action = this.#actions.get(request.headers.get(ACTION_HEADER) ?? "");
        if (!action) return own.request ? own.request(room, request, caller) : new Response("add the handler request", { status: 501 });
        this.#watch(room);
        await action(room);
        return new Response(null, { status: 204 });
      },
      error: async (room, error, failure) => {
        const recovery = await this.#recover(own, room, error, failure);
        if (failure.session && !failure.session.connected) this.#connected.delete(failure.session);
        else if (failure.session) this.#connected.set(failure.session, room);
        this.#journal.changed();
        return recovery;
      },
      release: (room) => this.#crashed ? this.#lostRooms.push({ room, handlers: set }) : this.#release(room, set),
    };
  }

  /** Adds a room to the PostWatch, and under `manualTicks` gives it GameLoops. Call it before any handler gets it. @param {Room} room */
  #watch(room) {
    if (room.epoch === 0n) return; // a dry run steps its copy's ticks, and sends no posts
    if (!this.#crashed) this.#posts.rooms.add(room);
    if (this.#manualTicks && !this.loops.has(room)) this.loops.set(room, new GameLoops(room));
  }

  /**
   * Counts a session as connected in a later task of its room, and sends it the latest marker. If `join` has closed the session, it has
   * left by then, and is not counted.
   * @param {Room} room @param {Session} session
   */
  #confirmJoin(room, session) {
    void room.do(() => {
      if (session.connected) this.#connected.set(session, room);
      this.#sendMarker(session); // `deliver` may be waiting for a player whose room a tick has released
      this.#journal.changed();
    });
  }

  /**
   * Calls the user's handler `error`, and returns its answer. It records the exception as a failure of the test, unless that answer lets
   * the room go on or the backend has crashed.
   * @param {Handlers} own @param {Parameters<Required<Handlers>["error"]>} args
   */
  async #recover(own, ...args) {
    const [room, error, { handler }] = args;
    let recovery;
    try {
      recovery = await own.error?.(...args);
      return recovery;
    } finally {
      const goesOn = recovery === "continue" && !traitsOf(handler).isUnrecoverable;
      if (!goesOn && !this.#crashed) this.#journal.handlerFailed({ handler, room: room.name, error });
    }
  }

  /** @param {Room} room @param {Handlers} handlers */
  async #release(room, handlers) {
    for (const [session, itsRoom] of this.#connected) if (itsRoom === room) this.#connected.delete(session);
    try {
      await handlers.release?.(room);
    } catch (error) {
      this.#journal.handlerFailed({ handler: "release", room: room.name, error });
    }
    this.released.add(room);
    this.#journal.changed();
  }
}
