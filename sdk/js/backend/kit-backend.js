// A real backend that a test can crash. It needs no hook in the SDK: it stands between the backend and its node, store and handlers.

import { serve } from "./backend.js";
import { HANDLER_NAMES, checkKeys } from "./checks.js";
import { Relay } from "./kit-relay.js";
/** @import { Room, Session } from "./api.js" */
/** @import { Backend, Handlers, Options } from "./backend.js" */
/** @import { Journal } from "./kit-journal.js" */
/** @import { Bucket } from "./store.js" */

/** @typedef {Map<string, (room: Room) => Promise<void>>} Actions functions that run in a room when a request names them */

export const ACTION_HEADER = "x-test-action";
/** The shortest time after which a node gives a crashed backend's rooms away. */
const GRACE_MS = 200;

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

/** One life of a test's backend, from its start to its crash. */
export class TestBackend {
  /** The sessions that the handlers know to be connected. @type {Map<Session, Room>} */
  #connected = new Map();
  /** The rooms that were lost in the crash. @type {Room[]} */
  #lostRooms = [];
  #crashed = false;
  /** @type {Backend | undefined} */
  #backend;
  #relay;
  #handlers;
  #journal;
  #actions;
  #onAlarm;

  /** @param {Handlers} handlers @param {{ port: number, journal: Journal, actions: Actions, onAlarm: (room: Room) => void }} test */
  constructor(handlers, { port, journal, actions, onAlarm }) {
    if (typeof handlers !== "object" || !handlers) throw new TypeError("missing handlers: call startApp(t, { load, join, message, save })");
    checkKeys("handler", handlers, HANDLER_NAMES);
    this.#handlers = handlers;
    this.#journal = journal;
    this.#actions = actions;
    this.#onAlarm = onAlarm;
    this.#relay = new Relay(port, () => journal.changed());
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
    this.#backend = serve({ ...options, nodes, fixedNodes: true, stayAtNode: true, plain: true, grace: GRACE_MS, store, log }, this.#observedHandlers());
    this.#backend.closed.catch((error) => log.error(error));
    await this.#journal.result("the backend to attach", this.#backend.ready);
  }

  /**
   * Waits until the node has all that the finished handlers have sent. It would otherwise blame them for repeated crashes, and refuse
   * their players. The first read may be older than this call.
   */
  async flush() {
    const reads = this.#relay.reads + 2;
    await this.#journal.until("the backend's heartbeat", () => this.#relay.reads >= reads);
  }

  /** Cuts the backend off from its node, its store and its handlers. */
  crash() {
    this.#crashed = true;
    this.#relay.cut();
    this.#backend?.close().catch(() => {}); // `closed` has the same error
  }

  /** Crashes the backend, and lets `release` stop the timers that the end of a process would have stopped. */
  async dispose() {
    this.crash();
    await this.#backend?.close().catch(() => {});
    this.#relay.close();
    for (const room of this.#lostRooms.splice(0)) await this.#release(room);
  }

  /** @param {Bucket} bucket @returns {Bucket} */
  #untilCrash(bucket) {
    const live = () => {
      if (this.#crashed) throw new Error("the backend has crashed");
      return bucket;
    };
    return {
      location: bucket.location,
      create: async (folder, name, data) => live().create(folder, name, data),
      read: async (folder, name) => live().read(folder, name),
      list: async (folder) => live().list(folder),
      delete: async (folder, name) => live().delete(folder, name),
    };
  }

  /** Returns the handlers for `serve`. They tell the test what has run, and call none of the user's after the crash. @returns {Handlers} */
  #observedHandlers() {
    const handlers = /** @type {Record<string, (...args: unknown[]) => unknown>} */ (this.#handlers);
    const guarded = HANDLER_NAMES.filter((name) => handlers[name]).map((name) => {
      return [name, (/** @type {unknown[]} */ ...args) => this.#crashed ? undefined : handlers[name](...args)];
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
      release: (room) => this.#crashed ? this.#lostRooms.push(room) : this.#release(room),
    };
  }

  /**
   * Counts a session as connected in a later task of its room. If `join` has closed the session, it has left by then.
   * @param {Room} room @param {Session} session
   */
  #confirmJoin(room, session) {
    void room.do(() => {
      if (session.connected) this.#connected.set(session, room);
      this.#journal.changed();
    });
  }

  /**
   * Records an exception as a failure, unless the user's handler `error` lets the room go on.
   * @param {Handlers} own @param {Parameters<Required<Handlers>["error"]>} args
   */
  async #recover(own, ...args) {
    const [room, error, { handler }] = args;
    let recovery;
    try {
      recovery = await own.error?.(...args);
      return recovery;
    } finally {
      const goesOn = recovery === "continue" && !["create", "load", "save"].includes(handler);
      if (!goesOn && !this.#crashed) this.#journal.handlerFailed({ handler, room: room.name, error });
    }
  }

  /** @param {Room} room */
  async #release(room) {
    for (const [session, itsRoom] of this.#connected) if (itsRoom === room) this.#connected.delete(session);
    try {
      await this.#handlers.release?.(room);
    } catch (error) {
      this.#journal.handlerFailed({ handler: "release", room: room.name, error });
    }
    this.#journal.changed();
  }
}
