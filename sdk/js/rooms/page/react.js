// The React hook `useRoom`, which keeps a component in a typed room. Only this file imports React, which is an optional peer dependency.

import { useMemo, useSyncExternalStore } from "react";
import { linkMakers, withAnyName } from "./game.js";
/** @import { Entrance } from "../shared/types.js" */
/** @import { Link } from "./link.js" */

/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */

/**
 * A component's link to one room, with its listeners and calls. It connects when React subscribes or a call is made, so rendering has no
 * effects, and leaves the room when the component unmounts.
 */
class Membership {
  #makeLink;
  #link;
  /** @type {(() => void) | undefined} */
  #notify;
  /**
   * Maps each function that attaches a listener to a link to the function that detaches it again.
   * @type {Map<(link: Link) => () => void, () => void>}
   */
  #listeners = new Map();
  /** Caches the function for each call of the room by name, so that it stays the same across renders. @type {Map<string, unknown>} */
  #calls = new Map();

  /** @param {() => Link} makeLink */
  constructor(makeLink) {
    this.#makeLink = makeLink;
    this.#link = makeLink();
    this.#listen((link) => link.on("", () => this.#notify?.()));
  }

  snapshot = () => this.#link.snapshot;

  /** @param {() => void} notify */
  subscribe = (notify) => {
    this.#notify = notify;
    this.#link.open();
    return () => {
      this.#notify = undefined;
      // Leave in a microtask, as another effect's cleanup may still call the room. Stay if React resubscribes, as StrictMode does.
      queueMicrotask(this.#leaveUnlessMounted);
    };
  };

  /** @param {string} event @param {(data: unknown) => void} listener */
  #on = (event, listener) => this.#listen((link) => link.on(event, listener));

  /** @param {object} snapshot */
  offer(snapshot) {
    return withAnyName({ ...snapshot, on: this.#on }, (name) => (/** @type {unknown} */ input) => this.#call(name, input), this.#calls);
  }

  /** Makes a call. While the component is not mounted, it joins the room just for that call. @param {string} name @param {unknown} input */
  #call(name, input) {
    this.#link.open();
    return this.#link.call(name, input).finally(this.#leaveUnlessMounted);
  }

  /** @param {(link: Link) => () => void} attach */
  #listen(attach) {
    this.#listeners.set(attach, attach(this.#link));
    return () => {
      this.#listeners.get(attach)?.();
      this.#listeners.delete(attach);
    };
  }

  /**
   * Closes the link unless the component is mounted. It then moves the listeners to a new, unopened link, because a hidden component may be
   * shown again.
   */
  #leaveUnlessMounted = () => {
    if (this.#notify) return;
    void this.#link.close();
    this.#link = this.#makeLink();
    for (const [attach, stop] of this.#listeners) {
      stop();
      this.#listeners.set(attach, attach(this.#link));
    }
  };
}

/**
 * Keeps a component in a room while it is mounted, and renders it again when the room changes. It returns the room's state, status and
 * calls. The calls and `on` stay the same functions until the ID changes.
 * @template R
 * @param {Entrance<R>} kind such as `game.match`
 * @param {string} [id]
 * @returns {UsedRoom<R>}
 */
export function useRoom(kind, id = "") {
  const membership = useMemo(() => {
    const makeLink = linkMakers.get(kind);
    if (!makeLink) throw new TypeError("invalid kind: write useRoom(game.match, id), without calling game.match");
    return new Membership(() => makeLink(id));
  }, [kind, id]);
  const snapshot = useSyncExternalStore(membership.subscribe, membership.snapshot, membership.snapshot);
  return useMemo(() => membership.offer(snapshot), [membership, snapshot]);
}
