// The React hook `useRoom`, which keeps a component in a typed room. Only this file imports React, which is an optional peer dependency.

import { useCallback, useInsertionEffect, useMemo, useReducer, useRef, useSyncExternalStore } from "react";
import { CONNECTING, Membership } from "./membership.js";
/** @import { Entrance } from "../shared/types.js" */

/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */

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
  const membership = useMemo(() => new Membership(kind, id, committed.current), [kind, id]);
  useInsertionEffect(() => void (committed.current = membership), [membership]);

  // React batches state updates, but renders each notification of a store synchronously. A backlog of views would starve the updates
  // that effects make, and exceed React's limit on nested updates.
  const [, rerender] = useReducer((count) => count + 1, 0);
  const subscribe = useCallback(() => membership.subscribe(rerender), [membership]);
  const snapshot = useSyncExternalStore(subscribe, membership.snapshot, () => CONNECTING);
  return useMemo(() => membership.offer(snapshot), [membership, snapshot]);
}
