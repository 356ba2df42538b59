import type { StreamStart } from "../../shared/realtime/protocol.js";
import type { InputSender } from "./input-sender.js";
/** Combines a client's inputs into one set per tick. A render loop drives it, or else a timer. */
export declare class InputClock {
    #private;
    /** When the next tick's inputs are due, on the clock of `performance.now`. */
    dueAt: number;
    /** The time from the last tick's inputs to the next. */
    interval: number;
    /** @param {InputSender} inputs @param {() => void} send sends a packet */
    constructor(inputs: InputSender, send: () => void);
    /** Adds an input to the next tick. A later value replaces it until then. @param {StreamStart} settings @param {string} name @param {unknown} value */
    stage(settings: StreamStart, name: string, value: unknown): void;
    /** @param {StreamStart} settings @param {number} now @param {Record<string, unknown>} [held] */
    runLoop(settings: StreamStart, now: number, held?: Record<string, unknown>): void;
    stop(): void;
}
