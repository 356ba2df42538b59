import type { Alarm } from "../store/record.js";
import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
/** A room's alarm in memory, and the timer that runs its handler. StoredRoom commits it with the room's content. */
export declare class RoomAlarm {
    #private;
    /** What the next commit stores. A change replaces the object. @type {Alarm | undefined} */
    current: Alarm | undefined;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Whether the alarm is due within NEAR_MS, so that the room stays loaded instead of resting. */
    get near(): boolean;
    /** Whether the alarm would run now in a room that is active. */
    get due(): boolean;
    /**
     * Returns when this process may run an alarm: at its time, or after the pause that follows a failed run. Without an alarm, it returns
     * Infinity.
     * @param {Alarm | undefined} alarm
     */
    dueAt(alarm: Alarm | undefined): number;
    /** @param {number | Date | null} when */
    set(when: number | Date | null): void;
    /** Restarts the alarm's timer. The timer is not renewed once the room leaves. */
    schedule(): void;
    /**
     * Starts the alarm of a loaded room, and runs it if it is due. If the alarm has crashed backends, those runs count as failed, and the
     * room first commits the alarm's delay or end. Only a task of the room may call it.
     */
    start(): Promise<void>;
    /** Runs the handler if the alarm is due. Only a task of the room may call it. */
    fire(): Promise<void>;
}
