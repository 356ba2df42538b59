import type { Reader, Writer } from "./bytes.js";
/** @import { Reader, Writer } from "./bytes.js" */
/** A binary message's first byte. A JSON message begins with "{". */
export declare const FRAME = 1, PACKET = 2;
/** The size limit of an unreliable message from a backend, and of one that fits into a datagram. */
export declare const MAX_UNRELIABLE: number, MAX_PACKET = 1000;
/** The size limit of one tick's inputs as JSON, in bytes. */
export declare const MAX_INPUT = 500;
/** A room uses only its last this many frames as the base of a delta, so a client need keep no more. */
export declare const MAX_HISTORY = 256;
/** Returns how many ticks of inputs a client may be ahead of the room, which is about a second. @param {number} tickEvery */
export declare const maxPending: (tickEvery: number) => number;
/** Returns the key that holds the time of the view on which the player made an input: its tick, times `tickEvery`. @param {string} name the input's */
export declare const timeKeyOf: (name: string) => string;
export type StreamStart = {
    /**
     * the number of the client's sync. Frames and packets repeat it, so that late ones are ignored
     */
    stream: number;
    tick: number;
    applied: number;
    tickEvery: number;
    inputsPerPacket: number;
    inputs: string[];
    /**
     * the inputs that take no value
     */
    valueless: string[];
    decimals: Record<string, number>;
    /**
     * whether the room wants each input's time
     */
    lagCompensation?: true;
};
export type FrameHeader = {
    stream: number;
    number: number;
    /**
     * the frame to which the delta applies
     */
    base: number;
    /**
     * counts the ticks since the room was loaded
     */
    tick: number;
    /**
     * the last of the client's inputs whose effect the view shows
     */
    applied: number;
    /**
     * the last input that the room has and can use as a base, or 0
     */
    received: number;
};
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
export declare function writeFrameHeader(writer: Writer, { stream, number, base, tick, applied, received }: FrameHeader): void;
/** @param {Reader} reader @returns {FrameHeader} */
export declare function readFrameHeader(reader: Reader): FrameHeader;
export type PacketHeader = {
    stream: number;
    /**
     * the newest frame that the client has
     */
    frame: number;
    /**
     * the number of the first input
     */
    first: number;
    /**
     * whether the first input is a delta too
     */
    hasBase: boolean;
};
/**
 * Precedes a client's inputs, each of which is a delta from the one before.
 * @typedef {object} PacketHeader
 * @property {number} stream
 * @property {number} frame the newest frame that the client has
 * @property {number} first the number of the first input
 * @property {boolean} hasBase whether the first input is a delta too
 */
/** @param {Writer} writer @param {PacketHeader} header */
export declare function writePacketHeader(writer: Writer, { stream, frame, first, hasBase }: PacketHeader): void;
/** @param {Reader} reader @returns {PacketHeader} */
export declare function readPacketHeader(reader: Reader): PacketHeader;
