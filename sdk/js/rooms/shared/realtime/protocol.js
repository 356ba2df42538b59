// The binary messages of a real-time room. docs/reference/protocols.md describes them for the authors of other clients.

/** @import { Reader, Writer } from "./bytes.js" */

/** A binary message's first byte. A JSON message begins with "{". */
export const FRAME = 1, PACKET = 2;
/** The size limit of an unreliable message from a backend, and of one that fits into a datagram. */
export const MAX_UNRELIABLE = 32 << 10, MAX_PACKET = 1000;
/** The size limit of one tick's inputs as JSON, in bytes. */
export const MAX_INPUT = 500;
/** A room uses only its last this many frames as the base of a delta, so a client need keep no more. */
export const MAX_HISTORY = 256;

/** Returns how many ticks of inputs a client may be ahead of the room, which is about a second. @param {number} tickEvery */
export const maxPending = (tickEvery) => Math.min(Math.max(Math.ceil(1000 / tickEvery), 4), 128);

/** Returns the key that holds the time of the view on which the player made an input: its tick, times `tickEvery`. @param {string} name the input's */
export const timeKeyOf = (name) => `@${name}`;

/**
 * The field `realtime` of the JSON message that starts a stream of frames. That message's view is frame 0.
 * @typedef {object} StreamStart
 * @property {number} stream the number of the client's sync. Frames and packets repeat it, so that late ones are ignored
 * @property {number} tick
 * @property {number} applied
 * @property {number} tickEvery
 * @property {number} inputsPerPacket
 * @property {string[]} inputs
 * @property {string[]} valueless the inputs that take no value
 * @property {Record<string, number>} decimals
 * @property {true} [lagCompensation] whether the room wants each input's time
 */

/**
 * Precedes the delta of a view.
 * @typedef {object} FrameHeader
 * @property {number} stream
 * @property {number} number
 * @property {number} base the frame to which the delta applies
 * @property {number} tick counts the ticks since the room was loaded
 * @property {number} applied the last of the client's inputs whose effect the view shows
 * @property {number} received the last input that the room has and can use as a base, or 0
 */

/** @param {Writer} writer @param {FrameHeader} header */
export function writeFrameHeader(writer, { stream, number, base, tick, applied, received }) {
  for (const field of [FRAME, stream, number, number - base, tick, applied, received && received - applied + 1]) writer.uint(field);
}

/** @param {Reader} reader @returns {FrameHeader} */
export function readFrameHeader(reader) {
  const [, stream, number, age, tick, applied, ahead] = Array.from({ length: 7 }, () => reader.uint());
  return { stream, number, base: number - age, tick, applied, received: ahead && applied + ahead - 1 };
}

/**
 * Precedes a client's inputs, each of which is a delta from the one before.
 * @typedef {object} PacketHeader
 * @property {number} stream
 * @property {number} frame the newest frame that the client has
 * @property {number} first the number of the first input
 * @property {boolean} hasBase whether the first input is a delta too
 */

/** @param {Writer} writer @param {PacketHeader} header */
export function writePacketHeader(writer, { stream, frame, first, hasBase }) {
  for (const field of [PACKET, stream, frame, 2 * first + Number(hasBase)]) writer.uint(field);
}

/** @param {Reader} reader @returns {PacketHeader} */
export function readPacketHeader(reader) {
  reader.uint();
  const stream = reader.uint(), frame = reader.uint(), first = reader.uint();
  return { stream, frame, first: Math.floor(first / 2), hasBase: first % 2 === 1 };
}
