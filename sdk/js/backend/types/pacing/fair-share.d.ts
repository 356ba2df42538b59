/**
 * Limits each user to half of the thread while others need it, and to a twelfth while ticks are late. Time that a user's handlers block the
 * thread is a debt, which is paid off in spare time, when no user's handler runs. Several greedy users thus cannot fill each other's pauses.
 */
export declare class FairShare {
    #private;
    /** The size of the messages that all rooms hold back without using their flow control credit. */
    heldBytes: number;
    /** Notes that a task is about to run, which counts as contention unless a greedy user has caused it. @param {string} user */
    noteTask(user: string): void;
    /** Notes that a tick has run. @param {boolean} isLate */
    noteTick(isLate: boolean): void;
    /**
     * Charges a user from now until the next task, or until the thread returns to the event loop. That includes the microtasks of a handler,
     * in which an async schema does its work.
     * @param {string} user
     */
    charge(user: string): void;
    /** Charges a user until the call of `end`, which takes the result. @param {string} user */
    begin(user: string): string | undefined;
    /** @param {string | undefined} outer the user whom `begin` has interrupted */
    end(outer: string | undefined): void;
    /** Reports whether a user has used up the burst. @param {string} user */
    isGreedy(user: string): boolean;
    /** Delayed messages keep a debt near the burst, so only a user's costly inputs can double it. @param {string} user */
    isFarBeyond(user: string): boolean;
    /** Returns the milliseconds for which a user's next handler must wait. @param {string} user */
    delayFor(user: string): number;
}
