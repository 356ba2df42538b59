/** The delay of a commit that nothing waits for, and the pause after a failed commit. */
export declare const SAVE_INTERVAL_MS = 1000;
/** Decides when a stored room starts its next commit, and when it pauses. It has no clock and no I/O. */
export declare class CommitSchedule {
    #private;
    /** Whether a change since the start of the last commit needs the next one at once. */
    urgent: boolean;
    /** When a failed commit is retried, or undefined unless the last commit has failed. @type {number | undefined} */
    retryAt: number | undefined;
    /** When the room must pause unless a commit succeeds: `pauseAfter` after the first start since the last success, or else Infinity. */
    pauseAt: number;
    /** @param {{ saveEvery?: number, pauseAfter?: number }} options */
    constructor({ saveEvery, pauseAfter }: {
        saveEvery?: number;
        pauseAfter?: number;
    });
    /**
     * Returns the time of the next commit for a room that has uncommitted changes. The first rule that applies decides: the retry time after
     * a failure, now if it is urgent, `saveEvery` after the last start unless a client waits, at once for reliable messages or somewhat later
     * if ticks are late, and otherwise SAVE_INTERVAL_MS after the first call for these changes.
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
     * Reports whether one more message would take a client's uncommitted bytes beyond its transport's limit, so that a reply could make the
     * client send more than it can keep. A single message always fits.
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
