// The stored form of a recording. Every later release must be able to read it.

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { splitName } from "../../shared/protocol.js";
/** @import { Access, Caller } from "../host/run.js" */

/**
 * What a listing shows of a recording. Times are Unix milliseconds.
 * @typedef {object} Summary
 * @property {number} format
 * @property {string} id
 * @property {string} room such as "match:42"
 * @property {number} startedAt
 * @property {number} endedAt
 * @property {number} expiresAt
 * @property {string[]} users the first few hundred
 * @property {string[]} [names] their nicknames when they connected
 * @property {number} errors how many functions and views threw
 * @property {number} gaps how often recording stopped
 * @property {string[]} [functions] the names of those that succeeded, such as "move"
 */
/** A whole recording. It is JSON, so it can be saved as a test's fixture. @typedef {Summary & { data: string }} Recording */
/** How a replay runs a function again. @typedef {"call" | "method" | "join" | "hook" | "task" | "inputs" | "tick"} FunctionType */
/** What a function has read from outside the room, in order, by source. @typedef {Record<string, any[]>} Reads */
/**
 * The room before a function.
 * @typedef {object} Keyframe
 * @property {string} saved
 * @property {Reads} [constructed] what the room's constructor has read
 * @property {string} [versions] of the game's kinds
 * @property {boolean} [restarts] whether the previous entry does not lead to it
 * @property {boolean} [followsGap]
 */
/**
 * One run of one function. An entry that lacks `online`, `alarmAt` or `steps` has that of the previous one.
 * @typedef {object} Entry
 * @property {number} at
 * @property {FunctionType} type
 * @property {string} name
 * @property {Keyframe} [keyframe]
 * @property {Caller[]} [callers] extends the table of callers, which each keyframe empties
 * @property {number} [caller] an index into that table
 * @property {string} [input] as JSON
 * @property {object[]} [inputs] for each input of a real-time batch, all that its client has sent for the tick
 * @property {number[]} [senders] their callers
 * @property {string[]} [names] their names, unless all have the entry's
 * @property {readonly string[]} [online]
 * @property {number | null} [alarmAt]
 * @property {number} [steps] how many steps a room with lag compensation has begun since its load
 * @property {Reads} [reads] ticks and inputs without a seed continue the random numbers of the previous ones
 * @property {Access} [access]
 * @property {boolean} [returns]
 * @property {boolean} [lacksCaller]
 * @property {number} [checksum] of the outcome, unless the function threw
 * @property {string} [error] the message, if it did
 */

export const FORMAT = 1;
/** The hidden kinds. */
export const ARCHIVE = "trunkline-recording", CATALOG = "trunkline-recordings";
export const isRecordingRoom = (/** @type {string} */ name) => [ARCHIVE, CATALOG].includes(splitName(name).kind);
export const HOUR_MS = 3_600_000, DAY_MS = 24 * HOUR_MS;

/** A summary must fit into a post. */
const MAX_USERS_SIZE = 8 << 10;

/**
 * Adds users and nicknames to those of a summary, as far as they fit.
 * @param {Pick<Summary, "users" | "names">} summary @param {(string | undefined)[]} newUsers @param {(string | undefined)[]} newNames
 */
export function withUsers({ users, names = [] }, newUsers, newNames) {
  const including = (/** @type {string[]} */ list, /** @type {string | undefined} */ item) => !item || list.includes(item) ? list : [...list, item];
  let all = { users, names };
  for (let i = 0; i < Math.max(newUsers.length, newNames.length); i++) {
    const next = { users: including(all.users, newUsers[i]), names: including(all.names, newNames[i]) };
    if ((next.users !== all.users || next.names !== all.names) && Buffer.byteLength(JSON.stringify(next)) <= MAX_USERS_SIZE) all = next;
  }
  return all;
}

/** @param {FunctionType | undefined} type */
export const isRealtime = (type) => type === "tick" || type === "inputs";

/** Returns one line of a recording's data. @param {string[]} entries each as JSON */
export const encodeChunk = (entries) => `${deflateRawSync(`[${entries}]`).toString("base64")}\n`;

/** Ignores a last chunk that has not fully arrived. @param {Recording} recording @returns {Entry[]} */
export function decodeEntries({ format, id, data }) {
  if (format !== FORMAT) throw new Error(`cannot read the recording ${id}, which has format ${format}; upgrade @trunkline/rooms`);
  return data.split("\n").slice(0, -1).flatMap((chunk) => JSON.parse(String(inflateRawSync(Buffer.from(chunk, "base64")))));
}
