import type { Alarm } from "../store/record.js";
import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
/** A room's alarm in memory, and the timer that runs its handler. StoredRoom commits it with the room's content. */
export declare class RoomAlarm {
    #private;
    /** The alarm that the next commit stores, or undefined if none is set. A change replaces the object. @type {Alarm | undefined} */
    current: Alarm | undefined;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Whether the alarm is due within NEAR_MS, so that the room stays loaded instead of resting. */
    get near(): boolean;
    /** Whether the alarm's time and any pause after a failure have passed, and the room has a handler `alarm`. */
    get due(): boolean;
    /**
     * Returns when this process may run an alarm: at its time, or after the pause that follows a failed run. Without an alarm, it returns
     * Infinity.
     * @param {Alarm | undefined} alarm
     */
    dueAt(alarm: Alarm | undefined): number;
    /** @param {number | Date | null} when */
    set(when: number | Date | null): void;
    /**
     * Restarts the timer that queues `fire` as a task of the room when the alarm is due. It only clears the timer if there is no alarm or
     * handler, a run is already queued, or the room has left.
     */
    schedule(): void;
    /**
     * Starts the alarm of a loaded room, and runs it if it is due. If the alarm has crashed backends, those runs count as failed, and the
     * room first commits a later time for the alarm, or its removal. Only a task of the room may call it.
     */
    start(): Promise<void>;
    /**
     * Runs the handler `alarm`, after a checkpoint and under the lease, if the alarm is due and committed. It restarts the timer for an alarm
     * that is not due, hurries the commit of a due one, and logs an error if the handler is missing. Only a task of the room may call it.
     */
    fire(): Promise<void>;
}
