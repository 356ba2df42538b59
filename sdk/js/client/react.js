// The React hook. Only this file imports React, which is an optional peer of the package.

import { useCallback, useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { Session } from "./react-session.js";
/** @import { App, Events, Room, RoomOptions, Status, WaitReason, Why } from "./client.js" */

/**
 * @typedef {object} HookOptions
 * @property {string | null | undefined} room the name or the id of the room. Without one, the hook does not connect
 * @property {Events["message"]} [onMessage]
 * @property {Events["gap"]} [onGap]
 * @property {Events["lost"]} [onLost]
 * @property {boolean} [keepSession] whether to take over the session of a component that this one replaces. By default it does, unless
 *   it has `onMessage` and that session has already received messages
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

/** The memberships that React has unsubscribed in the current commit. @type {Set<Membership>} */
const leaving = new Set();
/** The memberships of the current commit that may take over one of those sessions. @type {Set<Membership>} */
const arriving = new Set();
/** The first value of each list of nodes. `auto` extends its list later, which does not count as a change. @type {WeakMap<string[], string>} */
const firstNodes = new WeakMap();

/** A hook's state for one set of options. It has a session while React subscribes to it, so rendering has no effects. */
class Membership {
  /** @type {RoomState} */
  #state;
  /** @type {Session | undefined} */
  #session;
  /** React's callback for a change of state, or undefined while React is not subscribed. @type {(() => void) | undefined} */
  #notify;
  /** Up to MAX_EARLY messages sent before there is a session, as by a child's effect. @type {(string | ArrayBufferView)[]} */
  #early = [];

  /** @param {UseRoomOptions} options @param {string} key */
  constructor(options, key) {
    this.options = options;
    this.key = key;
    this.#state = { status: options.room ? "connecting" : "closed", user: "" };
  }

  state = () => this.#state;

  /** @param {() => void} notify */
  subscribe = (notify) => {
    this.#notify = notify;
    leaving.delete(this);
    if (!this.#session && !arriving.has(this)) this.#arrive();
    return () => {
      this.#notify = undefined;
      // Leave in a microtask, unless React resubscribes, as StrictMode and Fast Refresh do. Another effect's cleanup may still send.
      leaving.add(this);
      queueMicrotask(() => leaving.delete(this) && this.#leave());
    };
  };

  /** @type {Room["send"]} */
  send(data, how) {
    const session = this.#session?.isTransferring ? undefined : this.#session;
    if (session && session.room.status !== "closed") return session.send(data, how);
    if (!session && this.options.room && this.#early.length < MAX_EARLY) return this.#early.push(data); // a session counts from 1
    console.warn("Trunkline: useRoom drops a message, because the room is closed"); // an exception in an effect would unmount the app
    return 0;
  }

  update() {
    if (!this.#session) return;
    const { room: { status, user, waiting }, why } = this.#session;
    this.#state = { status, user, why, waiting };
    this.#notify?.();
  }

  #arrive() {
    if (![...leaving].some(({ key }) => key === this.key)) return this.#open();
    arriving.add(this);
    queueMicrotask(() => arriving.delete(this) && this.#open()); // runs after their `#leave`
  }

  #leave() {
    const session = this.#session;
    if (!session) return;
    this.#session = undefined;
    const successor = [...arriving].find((other) => other.#notify && other.key === this.key && session.suits(other.options));
    if (successor) void successor.#takeOver(session);
    else session.close();
  }

  /** @param {Session} session */
  async #takeOver(session) {
    arriving.delete(this);
    this.#session = session;
    const canContinue = await session.prepareTransfer(this.options);
    if (this.#session !== session || !session.isTransferring) return; // unmounted in the meantime
    if (!canContinue) {
      session.close();
      return this.#open();
    }
    session.completeTransfer(this);
    this.#sendEarly();
    this.update();
  }

  #open() {
    if (!this.options.room) return;
    this.#session = new Session(this, this.options.room);
    if (this.#state.status !== "connecting") this.update(); // a hidden component is shown again
    this.#sendEarly();
  }

  #sendEarly() {
    for (const data of this.#early.splice(0)) this.send(data);
  }
}

/** Returns a string that is equal for options that can use the same session. @param {UseRoomOptions} options */
function keyOf({ nodes, ...options }) {
  if (Array.isArray(nodes) && !firstNodes.has(nodes)) firstNodes.set(nodes, String(nodes));
  const values = Object.entries(options).filter(([name, value]) => name !== "keepSession" && value !== undefined && typeof value !== "function");
  return JSON.stringify([Array.isArray(nodes) ? firstNodes.get(nodes) : nodes, typeof options.token, values.sort()]);
}

/**
 * Keeps a component in a room while it is mounted, and returns the connection's state and `send`. It joins anew when the value of an
 * option changes; functions may change freely. `send` never changes, and sends to the current room, also before that is connected.
 * @param {UseRoomOptions} options
 * @returns {RoomState & { send: Room["send"] }}
 */
export function useRoom(options) {
  const key = keyOf(options), committed = useRef(/** @type {Membership | undefined} */ (undefined));
  const membership = useMemo(() => { // Fast Refresh discards memos, but keeps refs
    const last = committed.current;
    return last?.key === key && last.state().status !== "closed" ? last : new Membership(options, key);
  }, [key]);

  useInsertionEffect(() => { // runs before all other effects, and only for a render that React commits
    membership.options = options;
    committed.current = membership;
  });

  /** @type {Room["send"]} */
  const send = useCallback((data, how) => (committed.current ?? membership).send(data, how), []);
  return { ...useSyncExternalStore(membership.subscribe, membership.state, membership.state), send };
}
