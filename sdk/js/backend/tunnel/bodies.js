// Encodes and decodes the bodies of the frames that only backends use. See `go doc ./wire` for the layouts.

import { FRAGMENT, HEARTBEAT, HELLO, HOLD, REGISTER, encode } from "../codec.js";
import { RequestHead } from "../requests/heads.js";

/** The frame types of a move. They are defined here to keep them out of the client's bundle. */
export const ROOM_STORE = 29, HANDLED = 30;

/** The frame that states the number of a session's next message, and the feature that allows the frame. */
export const SEQUENCE = 31, FEATURE_RESUME = 16;

/** The frame with the addresses of the nodes, and the feature that allows the frame. */
export const NODES = 32, FEATURE_NODES = 128;

/** The frame about a room's alarm, and the feature that allows the frame and wakes. */
export const ALARM = 33, FEATURE_ALARMS = 2048;

/** The feature that lets a backend send Lost for a message, and a node RoomRefuse for a new room, that it has given up. */
export const FEATURE_OUTCOMES = 16384;

/** The frame that tells which handler runs, and the feature that allows the frame. */
export const TRACE = 34, FEATURE_TRACE = 4096;
/** The kinds of that frame with which a backend reports blocking code. */
export const TRACE_BLOCKING_CALL = 22, TRACE_BLOCKING = 23, TRACE_WATCHDOG = 24;

/** The feature of a node that shortens the grace period if the backend asks for that. */
export const FEATURE_GRACE = 1 << 17;

/** The frame with a client's round trip in microseconds, that of a client that waits for an acknowledgement, and their feature. */
export const ROUND_TRIP = 35, ACK_NOW = 36, FEATURE_ROUND_TRIPS = 1 << 18;
/** The round trip of a client that has stopped answering. */
export const SILENT = 2 ** 32 - 1;

/** The frame with which a backend lets its requests finish, two values of its index, and its feature. */
export const FINISH = 37, FINISH_TIME = 0, FINISH_ASK = 1, FEATURE_FINISH = 1 << 20;

/** The values of that index with which a backend changes its tunnel between requests, and their feature. */
export const FINISH_PAUSE = 3, FINISH_PAUSED = 4, FINISH_BUSY = 5, FEATURE_PAUSE = 1 << 25;

/** The frame that says why a room stands still, and its feature. */
export const STALL = 38, FEATURE_STALLS = 1 << 22;

/** The frame that changes the grace period of an open tunnel, and its feature. */
export const GRACE = 39, FEATURE_GRACE_CHANGES = 1 << 23;

/** The feature that lets the node ask for a room's ticks and errors. */
const FEATURE_ACTIVITY = 1 << 27;

/** The frame that asks a node to carry posts to their target and reports the result, and its feature. */
export const POST = 40, FEATURE_POSTS = 1 << 26;

/** The feature that lets the window of a response grow, and the later fragments of a message overdraw their room's credit. */
export const FEATURE_WINDOWS = 1 << 28;

/** The frame in which each end offers the features for which its hello has no space, and the feature that allows the frame. */
export const OFFER = 41;
const FEATURE_MORE = 2 ** 31;

/** The further feature that lets a post describe its sender, and a resting room name the time of its next retry. */
export const MORE_RETRIES = 1;

/** The frame that carries a request to another room and its response, and the further feature that allows the frame. */
export const FETCH = 42, MORE_FETCH = 2;

/** The further feature that lets a post name the region in which it opens its target. */
export const MORE_POST_REGIONS = 4;

/** The further feature that lets a backend report on its store, and get the cluster's terms. */
export const MORE_STORE_TERMS = 8;

/** The further features that the backend offers. They all fit into the first byte of an Offer. */
export const MORE_FEATURES = MORE_RETRIES | MORE_FETCH | MORE_POST_REGIONS | MORE_STORE_TERMS;

/** Returns the cluster's incarnation in a node's Offer, in hexadecimal. Older nodes send none. @param {Uint8Array} payload */
export const clusterOfOffer = (payload) => payload.length >= 24 ? Buffer.from(payload.subarray(8, 24)).toString("hex") : undefined;

/** The credit in bytes that the backend grants each room. */
export const WINDOW = 1 << 20;

/** The protocol features that the backend offers: clients' regions (2), leases (4), moves on command (8), resuming, the list of nodes, requests (512), and those above. */
const FEATURES = 2 | 4 | 8 | FEATURE_RESUME | FEATURE_NODES | 512 | FEATURE_ALARMS | FEATURE_TRACE | FEATURE_OUTCOMES | FEATURE_GRACE
  | FEATURE_ROUND_TRIPS | FEATURE_FINISH | FEATURE_STALLS | FEATURE_GRACE_CHANGES | FEATURE_PAUSE | FEATURE_POSTS | FEATURE_WINDOWS | FEATURE_ACTIVITY;
/** The feature of a backend with a `save` handler. */
const FEATURE_SAVE = 32;
/** The feature that asks the node to reject an app that does not exist yet. */
const FEATURE_EXISTING_APP = 64;
/** The feature of a backend that tells the node which rooms its store has. */
const FEATURE_FIND_ROOMS = 1 << 24;
/** The feature of a backend that asks for its node's region. */
const FEATURE_NODE_REGION = 1 << 30;
/** The backend probes the next node if a GoAway asks for that. */
const FEATURE_LEAVE = 1024;

/**
 * @typedef {object} Registration
 * @property {Buffer} incarnation 16 random bytes that identify this backend process
 * @property {number} capacity
 * @property {number} maxMessage
 * @property {boolean} savesRooms
 * @property {{ owner: number, generation: number }} [hint] what the backend has last read in its store
 * @property {number} storeID 0 without a store
 * @property {number} [grace] in milliseconds
 * @property {boolean} [existingApp]
 * @property {boolean} [takesNodeRegion]
 * @property {Buffer[]} texts the secret, name, region, login configuration and version
 */

/** The last Hold entry has this room ID, and numbers the registration. The cluster then rejects an abandoned registration. */
const ATTEMPT_ROOM = 2n ** 64n - 1n;
/** The entry before it has this room ID if the backend has a store, and its epoch is the store's ID. */
const STORE_ROOM = ATTEMPT_ROOM - 1n;
/** The entry before those has this room ID if the backend asks for a grace period, and its epoch is that time in milliseconds. */
const GRACE_ROOM = STORE_ROOM - 1n;
/** These entries have the store's generation plus 1, and the start of its cluster's incarnation. */
const GENERATION_ROOM = GRACE_ROOM - 1n, OWNER_ROOM = GENERATION_ROOM - 1n;
/** Backends can share this counter, because the numbers only need to increase. */
let attempts = 0n;

/** @param {number} features */
function encodeHello(features) {
  const hello = Buffer.from(HELLO);
  hello.writeUInt32BE((features | FEATURE_LEAVE) + FEATURE_MORE, hello.length - 4);
  return hello;
}

/** Returns the bytes that ask a node whether it can register a backend at once. They have no effect on the node. */
export const encodeProbe = () => Buffer.concat([encodeHello(FEATURES), encode({ type: HEARTBEAT })]);

/**
 * Returns the first bytes of a tunnel: the hello, the Register frame, and the Hold frames for the rooms in memory.
 * @param {Registration} registration
 * @param {{ id: bigint, epoch: bigint }[]} rooms
 */
export function encodeRegistration({ incarnation, capacity, maxMessage, savesRooms, storeID, hint, grace, existingApp, takesNodeRegion, texts }, rooms) {
  const numbers = Buffer.alloc(16);
  const extra = (/** @type {bigint} */ id, value = 0) => value ? [{ id, epoch: BigInt(value) }] : [];
  attempts++;
  if (hint) rooms = [...rooms, ...extra(OWNER_ROOM, hint.owner), ...extra(GENERATION_ROOM, hint.generation + 1)];
  rooms = [...rooms, ...extra(GRACE_ROOM, grace), ...extra(STORE_ROOM, storeID), { id: ATTEMPT_ROOM, epoch: attempts }];
  [capacity, rooms.length, WINDOW, maxMessage].forEach((n, i) => numbers.writeUInt32BE(n, 4 * i));
  const prefixed = texts.flatMap((text) => [Uint8Array.of(text.length >> 8, text.length), text]);
  const hello = encodeHello(FEATURES | (savesRooms ? FEATURE_SAVE : 0) | (existingApp ? FEATURE_EXISTING_APP : 0) | (storeID ? FEATURE_FIND_ROOMS : 0)
    | (takesNodeRegion ? FEATURE_NODE_REGION : 0));
  const parts = [hello, encode({ type: REGISTER, payload: Buffer.concat([incarnation, numbers, ...prefixed]) })];

  const entries = Buffer.alloc(16 * rooms.length);
  rooms.forEach(({ id, epoch }, i) => {
    entries.writeBigUInt64BE(id, 16 * i);
    entries.writeBigUInt64BE(epoch, 16 * i + 8);
  });
  for (let at = 0; at < entries.length; at += FRAGMENT) parts.push(encode({ type: HOLD, payload: entries.subarray(at, at + FRAGMENT) }));
  return Buffer.concat(parts);
}

/** @param {Uint8Array} payload */
export function decodeRegistered(payload) {
  const body = Buffer.from(payload), regionEnd = body.length > 26 ? 26 + body.readUInt16BE(24) : body.length;
  const region = body.subarray(26, regionEnd), app = body.length > regionEnd ? body.subarray(regionEnd) : undefined;
  return { backendID: body.readBigUInt64BE(0), heartbeatMs: body.readUInt32BE(12), window: body.readUInt32BE(16), leaseMs: body.readUInt32BE(20), region, app };
}

/**
 * Details of a client's most recent connection.
 * @typedef {object} Info
 * @property {any} data the `data` of the client's token, if any
 * @property {string} address the client's IP address
 * @property {string} region the region of the client's node, or "" if it is unknown
 * @property {string} transport such as "websocket" or "quic"
 * @property {number} rtt the round-trip time to the client's node in milliseconds, measured at connect time, or 0
 * @property {string} version the version of the client's program
 */

/** @typedef {{ roomName: string, userName: string, info: Info, head?: RequestHead }} Join */

/** @param {Uint8Array} payload @returns {Join} */
export function decodeJoin(payload) {
  const body = Buffer.from(payload);
  let at = 0;
  const readField = () => {
    const start = at + 2;
    at = start + body.readUInt16BE(at);
    return body.subarray(start, at);
  };
  const readText = () => String(readField());
  const [roomName, userName, data, address, transport] = Array.from({ length: 5 }, readText);
  const rtt = body.readUInt32BE(at);
  at += 4;
  const version = readText();
  const [region, request] = Array.from({ length: 2 }, () => at < body.length ? readField() : undefined);
  const info = { data: data ? JSON.parse(data) : undefined, address, region: String(region ?? ""), transport, rtt, version };
  return { roomName, userName, info, head: request?.length ? new RequestHead(request) : undefined };
}
