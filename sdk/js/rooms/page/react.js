// The React hook `useRoom`, which keeps a component in a typed room. Only this file imports React, which is an optional peer dependency.

import { useInsertionEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { pools, withAnyName } from "./game.js";
/** @import { Entrance, Snapshot } from "../shared/types.js" */
/** @import { LinkPool } from "./pool.js" */

/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */

/** @type {Snapshot} */
const CONNECTING = { state: undefined, status: "connecting", waiting: undefined, error: undefined };

/**
 * A hook's use of a shared link, with its own listeners and calls. It acquires the link when React subscribes or a call is made, so
 * rendering has no effects, and releases it when the component unmounts.
 */
class Membership {
  #pool;
  #id;
  /** @type {ReturnType<LinkPool["acquire"]> | undefined} */
  #held;
  /** What the component shows until its link has anything to report. */
  #placeholder = CONNECTING;
  /** @type {(() => void) | undefined} */
  #notify;
  /** @type {Set<{ event: string, original: unknown, listener(data: unknown): void, detach?: () => void }>} */
  #listeners = new Set();
  /** Caches the function for each call of the room by name, so that it stays the same across renders. @type {Map<string, unknown>} */
  #calls = new Map();

  /** @param {LinkPool} pool @param {string} id @param {Membership} [previous] the one that the same hook has used so far */
  constructor(pool, id, previous) {
    this.#pool = pool;
    this.#id = id;
    this.#on("", () => this.#notify?.());

    // A hot reload that reruns `connect` needs a new link. Keep the last view until it has joined.
    if (previous && previous.#id === id && pool.isEquivalent(previous.#pool)) {
      const { state, status } = previous.snapshot(), { version } = pool.expected;
      const isCompatible = version === undefined || version === previous.#pool.expected.version;
      const isLive = status === "connected" || status === "reconnecting";
      if (isCompatible && isLive) this.#placeholder = { ...CONNECTING, state, status: "reconnecting" };
    }
  }

  /** @returns {Snapshot} */
  snapshot = () => {
    const snapshot = (this.#held?.link ?? this.#pool.peek(this.#id))?.snapshot ?? CONNECTING;
    const keepsPlaceholder = this.#placeholder === CONNECTING ? !snapshot.waiting : snapshot.waiting !== "view-failed";
    return snapshot.status === "connecting" && keepsPlaceholder ? this.#placeholder : snapshot;
  };

  /** @param {() => void} notify */
  subscribe = (notify) => {
    this.#notify = notify;
    this.#acquire();
    return () => {
      this.#notify = undefined;
      // Leave in a microtask, as another effect's cleanup may still call the room. Stay if React resubscribes, as StrictMode does.
      queueMicrotask(this.#leaveUnlessMounted);
    };
  };

  /** @param {string} event @param {(data: unknown) => void} listener */
  #on = (event, listener) => {
    const own = (/** @type {unknown} */ data) => listener(data); // other hooks may add the same function to the link
    const entry = [...this.#listeners].find((each) => each.event === event && each.original === listener)
      ?? { event, original: listener, listener: own, detach: this.#held?.link.on(event, own) };
    this.#listeners.add(entry);
    return () => {
      entry.detach?.();
      this.#listeners.delete(entry);
    };
  };

  /** @param {object} snapshot */
  offer(snapshot) {
    return withAnyName({ ...snapshot, on: this.#on }, (name) => (/** @type {unknown} */ input) => this.#call(name, input), this.#calls);
  }

  /** Makes a call. While the component is not mounted, it joins the room just for that call. @param {string} name @param {unknown} input */
  #call(name, input) {
    return this.#acquire().call(name, input).finally(this.#leaveUnlessMounted);
  }

  #acquire() {
    if (!this.#held) {
      this.#held = this.#pool.acquire(this.#id);
      for (const entry of this.#listeners) entry.detach = this.#held.link.on(entry.event, entry.listener);
    }
    return this.#held.link;
  }

  /** Detaches the listeners but keeps them, because a hidden component may be shown again. */
  #leaveUnlessMounted = () => {
    if (this.#notify) return;
    for (const { detach } of this.#listeners) detach?.();
    this.#held?.release();
    this.#held = undefined;
    this.#placeholder = CONNECTING;
  };
}

/**
 * Keeps a component in a room while it is mounted, and renders it again when the room changes. It returns the room's state, status and
 * calls. The calls and `on` stay the same functions until the ID changes. All hooks of a room share one connection.
 * Destructure the calls by name: spreading the result copies none of them.
 * @template R
 * @param {Entrance<R>} kind such as `game.match`
 * @param {string} [id]
 * @returns {UsedRoom<R>}
 */
export function useRoom(kind, id = "") {
  const committed = useRef(/** @type {Membership | undefined} */ (undefined));
  const membership = useMemo(() => {
    const pool = pools.get(kind);
    if (!pool) throw new TypeError("invalid kind: write useRoom(game.match, id), without calling game.match");
    return new Membership(pool, id, committed.current);
  }, [kind, id]);
  useInsertionEffect(() => void (committed.current = membership), [membership]);

  const snapshot = useSyncExternalStore(membership.subscribe, membership.snapshot, () => CONNECTING);
  return useMemo(() => membership.offer(snapshot), [membership, snapshot]);
}
