import { SurvivedErrors } from "./activity.js";
import type { Session } from "../api.js";
import type { RoomState, Task } from "./room.js";
import type { Router } from "../router.js";
import type { Handler } from "../handlers.js";
export type Failure<SessionData = any> = {
    handler: Exclude<Handler, "error" | "release">;
    /**
     * the session for which the handler ran
     */
    session?: Session<SessionData>;
};
/** Decides what a room does after an exception. Its async methods must run in tasks of the room. */
export declare class Failures {
    #private;
    survived: SurvivedErrors;
    /** Whether the last handler has thrown after an interruption. Its work then does not count as failed, and runs again after the reload. */
    excused: boolean;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /**
     * Calls the application. A promise that the call starts, and that rejects unhandled, counts as an exception of the handler.
     * @template T @param {Handler} handler @param {() => T} call @param {Session} [session]
     */
    call<T>(handler: Handler, call: () => T, session?: Session): T;
    /**
     * Records that a fetch of the running handler was interrupted, so that its exception does not count as a failure. Without a store, a
     * reload loses the state, so the handler `error` still decides if there is one.
     */
    noteInterruption(): void;
    /**
     * Runs a handler of an active room, and reports whether it succeeded.
     * @param {Failure["handler"]} handler @param {Task} call @param {Session} [session]
     */
    run(handler: Failure["handler"], call: Task, session?: Session): Promise<boolean>;
    /**
     * Runs a handler from whose exceptions the room cannot recover. The handler `error` sees them, but its answer is ignored.
     * @param {"create" | "load" | "save"} handler @param {Task} call
     */
    callWithoutRecovery(handler: "create" | "load" | "save", call: Task): Promise<void>;
    /**
     * Reports whether the room goes on after an exception. Otherwise the room is released.
     * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
     */
    recover(handler: Failure["handler"], error: unknown, session?: Session): Promise<boolean>;
    /**
     * Passes an exception to the handler `error`, and reports whether that handler wants the room to keep running.
     * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
     */
    report(handler: Failure["handler"], error: unknown, session?: Session): Promise<boolean>;
    /** Logs an exception and releases the room, because its state may be inconsistent. @param {Failure["handler"]} handler @param {unknown} error */
    giveUp(handler: Failure["handler"], error: unknown): void;
    /** @param {string} handler @param {unknown} error */
    log(handler: string, error: unknown): void;
}
