/** The delay of a commit that nothing waits for, and the pause after a failed commit. */
export declare const SAVE_INTERVAL_MS = 1000;
/** Decides when a stored room starts its next commit, and when it pauses. It has no clock and no I/O. */
export declare class CommitSchedule {
    #private;
    /** Whether a change since the start of the last commit needs the next one at once. */
    urgent: boolean;
    /** When a failed commit is retried, or undefined unless the last commit has failed. @type {number | undefined} */
    retryAt: number | undefined;
    /** When the room must pause, because no commit has succeeded within `pauseAfter` of a commit's start. */
    pauseAt: number;
    /** @param {{ saveEvery?: number, pauseAfter?: number }} options */
    constructor({ saveEvery, pauseAfter }: {
        saveEvery?: number;
        pauseAfter?: number;
    });
    /** Returns the time of the next commit for a room that has uncommitted changes. @param {number} now */
    due(now: number): number;
    /** Records how late a tick has started. @param {number} late */
    ticked(late: number): void;
    /** Records a reliable message, whose acknowledgement waits for a commit. @param {string} client @param {number} size */
    received(client: string, size: number): void;
    /** Records that a client waits for the acknowledgement of its messages. @param {string} client */
    expectAck(client: string): void;
    /**
     * Records the end of a session. Its unsaved messages make a commit urgent, because nobody would resend them after a crash.
     * @param {string} client
     */
    left(client: string): void;
    /**
     * Reports whether the reply to one more message could make its client send more than it can keep. A single message always fits.
     * @param {string} client @param {number} size @param {string} transport
     */
    exceedsLead(client: string, size: number, transport: string): boolean;
    /** @param {number} now */
    started(now: number): void;
    /** Forgets the reasons for a commit. */
    clear(): void;
    /** @param {number} now */
    failed(now: number): void;
    succeeded(): void;
}
