// A room that awaits its first `create` is not stored, so a crash forgets which calls it has refused. A client's transport may resend
// such a call, which must not succeed after the client has seen its refusal. The client's next sync says which calls are still open.

import { isDeepStrictEqual } from "node:util";
import { MAX_CALL } from "../../shared/protocol.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Up } from "../../shared/protocol.js" */
/** @import { Host } from "../host/host.js" */
/** @import { Kind } from "../host/kind.js" */

/** Marks an incarnation that began in memory, under a name that had never had content. A deleted room's successor never has it. */
const PREFIX = "new.";
/** The bytes held for one session. Further calls are dropped, and their outcome is "unknown". */
const MAX_HELD = 2 * MAX_CALL;
/** How often a kind's first check constructs it, so that the check also detects a coin flip. */
const FIRST_SAMPLES = 20;

/** Whether each checked kind has produced different initial states for one ID. @type {WeakMap<Kind, boolean>} */
const varies = new WeakMap();
/** The unstored rooms whose initial state has been checked. @type {WeakSet<Host>} */
const checked = new WeakSet();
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
 * Call it when a room has been read. It stores a new room if another load could give it a different initial state, such as a random code.
 * @param {Host} host
 */
export function storeIfRandom(host) {
  const { kind, instance, record } = host;
  if (host.isUsed || record.phase !== "present" || checked.has(host)) return;
  if (!varies.get(kind)) varies.set(kind, constructsDifferently(kind, instance.object.id, instance.firstState));
  checked.add(host);
  host.isUsed = Boolean(varies.get(kind));
}

/** @param {Kind} kind @param {string} id @param {unknown} firstState */
function constructsDifferently(kind, id, firstState) {
  // Two constructions in a row may read the same time, but the kind's sample is as old as the backend.
  if (!isDeepStrictEqual(kind.initialState(""), kind.sampleState)) return true;

  const samples = varies.has(kind) ? 1 : FIRST_SAMPLES;
  for (let i = 0; i < samples; i++) {
    if (!isDeepStrictEqual(kind.initialState(id), firstState)) return true;
  }
  return false;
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
