/** The delay of a commit that nothing waits for, and the pause after a failed commit. */
export declare const SAVE_INTERVAL_MS = 1000;
/** Decides when a stored room starts its next commit, and when it pauses. It has no clock and no I/O. */
export declare class CommitSchedule {
    #private;
    /** Whether a change since the start of the last commit needs the next one at once. */
    urgent: boolean;
    /** When a failed commit is retried, or undefined unless the last commit has failed. @type {number | undefined} */
    retryAt: number | undefined;
    /** When the room must pause: `pauseAfter` after the start of the first commit since the last success, or Infinity if none has started. */
    pauseAt: number;
    /** @param {{ saveEvery?: number, pauseAfter?: number }} options */
    constructor({ saveEvery, pauseAfter }: {
        saveEvery?: number;
        pauseAfter?: number;
    });
    /**
     * Returns the time of the next commit for a room that has uncommitted changes. The first rule that applies decides:
     * - After a failure, it is the time of the retry.
     * - An urgent commit is due now.
     * - If `saveEvery` is set and no client waits, it is `saveEvery` after the last commit's start.
     * - With unsaved reliable messages, the commit is due at once, or up to MAX_SPACING_MS after the last start if ticks are late.
     * - Otherwise, it is SAVE_INTERVAL_MS after the first call of `due` for these changes.
     * @param {number} now
     */
    due(now: number): number;
    /** Adds a tick's delay, up to a cap, to the moving average of lateness. A high average spaces commits apart. @param {number} late */
    ticked(late: number): void;
    /**
     * Adds a reliable message, whose acknowledgement waits for a commit, to its client's unsaved bytes. The commit becomes urgent once those
     * reach MAX_UNSAVED.
     * @param {string} client @param {number} size
     */
    received(client: string, size: number): void;
    /** Lets the next commit ignore `saveEvery` if a client that waits for its acknowledgement has unsaved messages. @param {string} client */
    expectAck(client: string): void;
    /**
     * Makes the next commit urgent if a client whose session has ended has unsaved messages, because nobody would resend them after a crash.
     * @param {string} client
     */
    left(client: string): void;
    /**
     * Reports whether one more message would take a client's uncommitted bytes beyond MAX_LEAD, or MAX_LEAD_OVER_UDP over UDP, so that the
     * client's send buffer could overflow. It is false for a client without uncommitted messages, whatever the size.
     * @param {string} client @param {number} size @param {string} transport
     */
    exceedsLead(client: string, size: number, transport: string): boolean;
    /** @param {number} now */
    started(now: number): void;
    /** Resets all that has made a commit due: the urgency, a client's wait, the time of the first change, and the clients' unsaved bytes. */
    clear(): void;
    /** @param {number} now */
    failed(now: number): void;
    succeeded(): void;
}
