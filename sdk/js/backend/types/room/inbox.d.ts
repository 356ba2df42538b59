import type { RoomState, Task } from "./room.js";
import type { Router } from "../router.js";
export type Entry = {
    task: Task;
    /**
     * the user who has caused the task, or "". A user's tasks keep their order, except for unreliable messages
     */
    payer: string;
    /**
     * a barrier runs after all earlier tasks, even those that are held back
     */
    type: "tick" | "unreliable" | "barrier" | undefined;
    /**
     * frees what the task would otherwise keep from other users while it is held back
     */
    onHold: (() => void) | undefined;
};
/** The waiting tasks of one room. */
export declare class Inbox {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** The number of tasks that are not held back. */
    get length(): number;
    /** The number of a user's tasks that are held back. @param {string} user */
    countHeld(user: string): number;
    /** The milliseconds until a task that is held back may run, or Infinity if there is none. */
    get delay(): number;
    /** @param {Entry} entry */
    push(entry: Entry): void;
    /** Removes a task other than a tick, unless it has started. @param {Task} task */
    remove(task: Task): void;
    /** Removes and returns the next task, or returns undefined if none may run yet. */
    take(): Entry | undefined;
    /** Records how long a task has run. @param {Entry} entry @param {number} ms */
    ran({ type }: Entry, ms: number): void;
    /** Reports whether to skip work that a tick would do for a user, and logs that. @param {string} user */
    skipsWorkOf(user: string): boolean;
}
