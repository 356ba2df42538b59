import type { Session } from "../api.js";
import type { Log } from "../backend.js";
import type { Handler } from "../handlers.js";
import type { RoomState } from "./room.js";
import type { Call } from "./trace.js";
export type Origin = {
    room: RoomState;
    handler: Handler;
    input?: Call;
    isPendingWork?: boolean;
    parent?: Origin;
};
export type Source = {
    origin?: Origin;
    name?: string;
};
/** @template T @param {Session} session @param {() => T} action */
export declare function runFor<T>(session: Session, action: () => T): T;
/**
 * Returns the limit for the option `functionTimeout`, or undefined if that is off or this runtime cannot enforce it.
 * @param {number | undefined} option @param {Log} log
 */
export declare function blockingLimitOf(option: number | undefined, log: Log): BlockingLimit | undefined;
/** Times the code that blocks one backend, tells the node which call it is, and has the watchdog end the process at the limit. */
export declare class BlockingLimit {
    #private;
    /** @param {number} timeout @param {Log} log */
    constructor(timeout: number, log: Log);
    /** @param {AbortSignal} signal ends the watch */
    start(signal: AbortSignal): void;
    /** @param {number} ms */
    sample(ms: number): boolean;
    /** @param {unknown} cause */
    failed(cause: unknown): void;
    recovered(): void;
}
