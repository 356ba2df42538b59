import { SurvivedErrors } from "./activity.js";
import { FailureStreaks } from "./streaks.js";
import { TrackedFunctions } from "./tracked.js";
import type { Session } from "../api.js";
import type { RoomState, Task } from "./room.js";
import type { Router } from "../router.js";
import type { Handler } from "../handlers.js";
import type { Origin } from "./blocking.js";
import type { Call } from "./trace.js";
export type Failure<SessionData = any> = {
    handler: Exclude<Handler, "error" | "release" | "dryRun" | "work">;
    /**
     * the session for which the handler ran
     */
    session?: Session<SessionData>;
    /**
     * the name passed to `room.track`, if a tracked function caused the exception
     */
    function?: string;
};
/**
 * Calls a room's handlers, and decides after an exception or an unhandled rejection whether the room goes on or is released. Its async
 * methods must run in tasks of the room.
 */
export declare class Failures {
    #private;
    /** @type {FailureStreaks} */
    streaks: FailureStreaks;
    /** @type {TrackedFunctions} */
    functions: TrackedFunctions;
    survived: SurvivedErrors;
    /** Whether the last handler has thrown after an interruption. Its work then does not count as failed, and runs again after the reload. */
    excused: boolean;
    /** The last handler that the room's current task has called. @type {Origin | undefined} */
    running: Origin | undefined;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /**
     * Calls one of the application's handlers, and returns its result. A promise that the call starts, and that rejects unhandled within
     * CERTAIN_MS, counts as an exception of the handler. A later rejection is only logged.
     * @template T @param {Handler} handler @param {() => T} call @param {Session} [session] @param {Call} [input] as for a trace
     */
    call<T>(handler: Handler, call: () => T, session?: Session, input?: Call): T;
    /** Counts an exception after which the room keeps running. @param {Failure["handler"]} handler @param {unknown} error */
    countSurvived(handler: Failure["handler"], error: unknown, isUnawaited?: boolean): void;
    /**
     * Sets `#interrupted` after a fetch of the running handler was interrupted, so that its exception does not count as a failure. Without a
     * store, a reload loses the state, so the flag stays unset if there is a handler `error` to decide.
     */
    noteInterruption(): void;
    /**
     * Marks an active room as changed, runs one of its handlers, and reports whether that succeeded. An exception goes to `recover`, which
     * releases the room unless the handler `error` lets it go on.
     * @param {Failure["handler"]} handler @param {Task} call @param {Session} [session]
     */
    run(handler: Failure["handler"], call: Task, session?: Session): Promise<boolean>;
    /**
     * Runs a handler from whose exceptions the room cannot recover, and rethrows them. The handler `error` sees each except a CloseError, but
     * its answer is ignored.
     * @param {"create" | "load" | "save"} handler @param {Task} call
     */
    callWithoutRecovery(handler: "create" | "load" | "save", call: Task): Promise<void>;
    /**
     * Passes an exception to the handler `error`, if there is one, and returns true if that lets the room go on. Otherwise it logs the
     * exception, abandons the room's state, releases the room and returns false. After a timer's handler, it delays the release until the
     * room is MIN_ROOM_AGE_MS old.
     * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
     */
    recover(handler: Failure["handler"], error: unknown, session?: Session): Promise<boolean>;
    /**
     * Passes an exception to the handler `error`, and reports whether that wants the room to keep running. If so, and the room can recover
     * from the failed handler, it counts and logs the exception as survived. After an interrupted fetch, it returns false without asking.
     * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
     */
    report(handler: Failure["handler"], error: unknown, session?: Session): Promise<boolean>;
    /**
     * Logs an exception, abandons the room's state, which may be inconsistent, and releases the room. After an interrupted fetch it sets
     * `excused`, and otherwise it tells the node which handler has failed.
     * @param {Failure["handler"]} handler @param {unknown} error
     */
    giveUp(handler: Failure["handler"], error: unknown): void;
    /** @param {string} handler @param {unknown} error */
    log(handler: string, error: unknown): void;
    /**
     * Returns the error for a change that no commit can include. The caller may be a stray timer, which must not stop the other rooms.
     * @param {string} operation
     */
    lateChangeError(operation: string): Error;
}
