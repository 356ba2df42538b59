import type { Frame } from "../codec.js";
import type { RoomState } from "./room.js";
import type { Tunnel } from "../tunnel/tunnel.js";
import type { TracedHandler } from "../handlers.js";
/** @import { Frame } from "../codec.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Tunnel } from "../tunnel/tunnel.js" */
/** @import { TracedHandler } from "../handlers.js" */
/** The kinds of the Trace frames in which the node asks for a room's activity, and the backend answers. */
export declare const ASK_ACTIVITY = 12;
/** Counts the ticks of one call of `room.every`, and sums their running time, in the current time window and the one before it. */
export declare class TickMeter {
    #private;
    interval: number;
    /** @param {number} interval @param {number} now */
    constructor(interval: number, now: number);
    /** @param {number} start @param {number} end */
    ticked(start: number, end: number): void;
    /**
     * Returns four numbers: the tick interval, the count of recent ticks, the time that they span, and their running time. The times are in
     * microseconds.
     * @param {number} now
     */
    measure(now: number): number[];
}
/** Counts the exceptions after which a room has kept running, and keeps the handler and the time of the last one. */
export declare class SurvivedErrors {
    #private;
    /** The tracked function that threw the last exception, or "". */
    lastFunction: string;
    /** @param {TracedHandler} handler @param {string} [source] */
    add(handler: TracedHandler, source?: string): void;
    /** Returns the number of exceptions, the handler of the last one, and its age in microseconds. @param {number} now */
    measure(now: number): number[];
}
/**
 * Answers the node's request for a room's activity with a Trace frame, which has the measurements of the room's fastest ticker, its
 * survived exceptions, its dropped messages and its kind. The body is empty if the backend does not have the room.
 * @param {Tunnel} tunnel @param {Required<Frame>} question @param {RoomState} [room]
 */
export declare function reportActivity(tunnel: Tunnel, question: Required<Frame>, room?: RoomState): void;
