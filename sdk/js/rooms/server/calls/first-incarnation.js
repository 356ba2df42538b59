// A room that awaits its first `create` is not stored, so a crash forgets which calls it has refused. A client's transport may resend
// such a call, which must not succeed after the client has seen its refusal. The client's next sync says which calls are still open.

import { MAX_CALL } from "../../shared/protocol.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Up } from "../../shared/protocol.js" */
/** @import { Host } from "../host/host.js" */

/** Marks an incarnation that began in memory, under a name that had never had content. A deleted room's successor never has it. */
const PREFIX = "new.";
/** The bytes held for one session. Further calls are dropped, and their outcome is "unknown". */
const MAX_HELD = 2 * MAX_CALL;

/** @type {WeakMap<Session, { calls: Up[], size: number, hasSynced: boolean }>} */
const resent = new WeakMap();

/** @param {unknown} id */
export const isFirstIncarnation = (id) => typeof id === "string" && id.startsWith(PREFIX);

/**
 * Keeps a room out of the store until it is created and used, and reports whether it may succeed a deleted one. Call it during the load.
 * @param {Host} host
 */
export function storeOnceCreated(host) {
  const { room, record } = host;
  if (room.saved) return false;
  const isFirst = room.storeWhen(() => record.phase !== "missing" && host.isUsed);
  if (isFirst && record.phase === "missing") record.incarnation = PREFIX + record.incarnation;
  return !isFirst;
}

/**
 * Takes a message that was meant for an earlier, unstored load of the room, and returns the messages to handle now. Calls are held
 * until the session's sync.
 * @param {Session} session @param {Up} message @param {number} size
 */
export function resumeFirstIncarnation(session, message, size) {
  const held = resent.get(session) ?? { calls: [], size: 0, hasSynced: false };
  resent.set(session, held);

  if (message.call !== undefined && !held.hasSynced) {
    held.size += size;
    if (held.size <= MAX_HELD) held.calls.push(message);
    return [];
  }
  if (message.n === undefined) return [message];
  held.hasSynced = true;
  return [...held.calls.splice(0).filter(({ n = 0 }) => n > message.settled), message];
}
