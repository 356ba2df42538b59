import type { Log } from "../backend.js";
import type { Frame } from "../codec.js";
import type { RoomState } from "./room.js";
import type { TracedHandler } from "../handlers.js";
export type Call = {
    sender?: string;
    index?: number;
};
/**
 * Logs a warning if a Trace frame has the kind POSTPONED, with which the node says that it holds back a call that was running in a crash.
 * It reports whether the frame had that kind, which belongs to no room's trace.
 * @param {Required<Frame>} frame @param {Log} log @param {string} [label] of the room, if this backend has it
 */
export declare function logPostponement({ size: kind, room, code, index }: Required<Frame>, log: Log, label?: string): boolean;
/** Announces the calls of one room's handlers to the node, within a time budget, while the node looks for the cause of crashes. */
export declare class RoomTrace {
    #private;
    /** Whether the room must call `begin` before each handler. An alarm needs the call in any case. */
    on: boolean;
    /** The tracked function whose exception has made the load fail, or "". */
    failedFunction: string;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** @param {Required<Frame>} frame */
    receive({ size: kind, index, code, client, user }: Required<Frame>): void;
    /**
     * Ends the previous announced call, and tells the node that a handler is about to start, unless that would cost too much. Alarms and a
     * returning sender's first messages are announced at any cost. It returns a promise only if it announces. A caller that awaits the
     * result must then check that the room is still its own.
     * @param {TracedHandler} handler
     * @param {Call} [call]
     * @param {boolean} [mayBeResent] whether a message's sender was in the room before its session began
     * @returns {Promise<void> | undefined}
     */
    begin(handler: TracedHandler, call?: Call, mayBeResent?: boolean): Promise<void> | undefined;
    /** Tells the node that the announced call has ended, or has not been made. It does nothing without such a call. */
    end(): void;
    /**
     * Tells the node which handler's failure is about to end the room. It reports only the first failure, since later ones follow from it.
     * @param {TracedHandler} handler
     */
    reportFailure(handler: TracedHandler): void;
    /** Reports whether a message has crashed backends, and must not reach the handler. @param {string} sender @param {number} [seq] */
    skips(sender: string, seq?: number): boolean;
    /** Returns how many backends the alarm with the given time has crashed. @param {number} time */
    crashesOf(time: number): number;
}
