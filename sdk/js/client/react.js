// The React hook. Only this file imports React, which is an optional peer of the package.

import { useCallback, useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { connect } from "./client.js";
/** @import { App, Events, Room, RoomOptions, Status, WaitReason, Why } from "./client.js" */

/**
 * @typedef {object} HookOptions
 * @property {string | null | undefined} room the name or the id of the room. Without one, the hook does not connect
 * @property {Events["message"]} [onMessage]
 * @property {Events["gap"]} [onGap]
 * @property {Events["lost"]} [onLost]
 */

/** The options of `connect`, and callbacks for its events. @typedef {App & Omit<RoomOptions, "room"> & HookOptions} UseRoomOptions */

/**
 * @typedef {object} RoomState
 * @property {Status} status "closed" also while there is no room
 * @property {string} user the player's user ID, or "" until it is known
 * @property {Why} [why] why the last connection ended or failed
 * @property {WaitReason} [waiting] why the room handles no messages
 */

const MAX_EARLY = 1000; // messages

/** A component's session for one set of options. It is connected while React subscribes to it, so rendering has no effects. */
class Session {
  /** @type {RoomState} */
  #state;
  /** @type {Room | undefined} */
  #room;
  /** React's callback for a change of state, or undefined while React is not subscribed. @type {(() => void) | undefined} */
  #notify;
  /** Up to MAX_EARLY messages sent before React subscribed, as by a child's effect. @type {(string | ArrayBufferView)[]} */
  #early = [];

  /** @param {UseRoomOptions} options */
  constructor(options) {
    this.options = options;
    this.#state = { status: options.room ? "connecting" : "closed", user: "" };
  }

  state = () => this.#state;

  /** @param {() => void} notify */
  subscribe = (notify) => {
    this.#notify = notify;
    if (!this.#room) this.#open();
    return () => {
      this.#notify = undefined;
      // Close the room in a microtask, unless React has subscribed again, as StrictMode does. Another effect's cleanup may still send.
      queueMicrotask(() => {
        if (this.#notify) return;
        const room = this.#room;
        this.#room = undefined;
        room?.close();
      });
    };
  };

  /** @type {Room["send"]} */
  send(data, how) {
    if (this.#room && this.#room.status !== "closed") return this.#room.send(data, how);
    if (!this.#room && this.options.room && this.#early.length < MAX_EARLY) return this.#early.push(data); // a new room counts from 1
    console.warn("Trunkline: useRoom drops a message, because the room is closed"); // an exception in an effect would unmount the app
    return 0;
  }

  #open() {
    const { onMessage, onGap, onLost, room: name, token, ...options } = this.options; // eslint-disable-line no-unused-vars
    if (!name) return;

    const latestToken = (/** @type {boolean} */ renew) => /** @type {(renew: boolean) => string} */ (this.options.token)(renew);
    const room = this.#room = connect({ ...options, room: name, token: typeof token === "function" ? latestToken : token });

    const isCurrent = () => this.#room === room; // a closing room still has events
    const update = (/** @type {Why | undefined} */ why) => {
      if (!isCurrent()) return;
      this.#state = { status: room.status, user: room.user, why, waiting: room.waiting };
      this.#notify?.();
    };

    room.on("status", (_, why) => update(why));
    room.on("waiting", () => update(this.#state.why));
    room.on("message", (message, info) => isCurrent() && this.options.onMessage?.(message, info));
    room.on("gap", (gap) => isCurrent() && this.options.onGap?.(gap));
    room.on("lost", (lost) => isCurrent() && this.options.onLost?.(lost));

    if (this.#state.status !== room.status) update(undefined); // a hidden component is shown again
    for (const data of this.#early.splice(0)) room.send(data);
  }
}

/**
 * Keeps a component in a room while it is mounted, and returns the connection's state and `send`. It joins anew when the value of an
 * option changes; functions may change freely. `send` never changes, and sends to the current room, also before that is connected.
 * @param {UseRoomOptions} options
 * @returns {RoomState & { send: Room["send"] }}
 */
export function useRoom(options) {
  const nodes = useMemo(() => String(options.nodes), [options.nodes]); // `auto` adds to its list later, which is no change
  const values = Object.entries({ ...options, nodes }).filter(([, value]) => value !== undefined && typeof value !== "function");
  const session = useMemo(() => new Session(options), [JSON.stringify(values.sort()), typeof options.token]);

  const current = useRef(session);
  useInsertionEffect(() => { // runs before all other effects, and only for a render that React commits
    session.options = options;
    current.current = session;
  });

  /** @type {Room["send"]} */
  const send = useCallback((data, how) => current.current.send(data, how), []);
  return { ...useSyncExternalStore(session.subscribe, session.state, session.state), send };
}
