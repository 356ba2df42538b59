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
    /** Whether the alarm is due too soon for the room to rest. */
    get near(): boolean;
    /** Whether the alarm would run now in a room that is active. */
    get due(): boolean;
    /** Returns when this process may run an alarm, or Infinity for none. @param {Alarm | undefined} alarm */
    dueAt(alarm: Alarm | undefined): number;
    /** @param {number | Date | null} when */
    set(when: number | Date | null): void;
    /** Restarts the alarm's timer. The timer is not renewed once the room leaves. */
    schedule(): void;
    /** Takes over the stored alarm. Its runs that have crashed backends count as failed. Only a task of the room may call it. */
    start(): Promise<void>;
    /** Runs the handler if the alarm is due. Only a task of the room may call it. */
    fire(): Promise<void>;
}
