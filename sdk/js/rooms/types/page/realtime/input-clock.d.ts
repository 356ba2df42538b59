import { Backlog } from "./backlog.js";
import type { StreamStart } from "../../shared/realtime/protocol.js";
import type { InputSender } from "./input-sender.js";
/** Combines a client's inputs into one set per tick. A render loop drives it, or else a timer. */
export declare class InputClock {
    #private;
    /** When the next tick's inputs are due, on the clock of `performance.now`. */
    dueAt: number;
    /** Counts the clock's ticks. */
    ticks: number;
    /** Whether the last tick had to wait for the room. */
    isBlocked: boolean;
    backlog: Backlog;
    /** @param {InputSender} inputs @param {() => void} send sends a packet */
    constructor(inputs: InputSender, send: () => void);
    /** Adds inputs to the next tick. A later value replaces one until then. @param {StreamStart} settings @param {Record<string, unknown>} values */
    stage(settings: StreamStart, values: Record<string, unknown>): void;
    /** @param {StreamStart} settings @param {number} now @param {Record<string, unknown>} [held] */
    runLoop(settings: StreamStart, now: number, held?: Record<string, unknown>): void;
    stop(): void;
}
