import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
import type { SessionState } from "../sessions/session.js";
import type { StoredRoom } from "./stored.js";
/**
 * Writes a stored room's checkpoints in the background, one at a time. Its async methods block the room, and must run in its tasks.
 * sdk/internal/commit/commits.go is its twin.
 */
export declare class Committer {
    #private;
    /** @param {RoomState} room @param {StoredRoom} stored @param {Router} router */
    constructor(room: RoomState, stored: StoredRoom, router: Router);
    /**
     * Calls `finish` with true when the room's changes so far are committed, which may be at once, or with false when they never will be.
     * @param {(saved: boolean) => void} finish
     */
    after(finish: (saved: boolean) => void): void;
    /** Makes the next commit urgent and schedules it, so that it is queued as soon as none is in flight. */
    hurry(): void;
    /** Counts a change, and commits it within SAVE_INTERVAL_MS despite `saveEvery`. */
    requireSoon(): void;
    get isHurried(): boolean;
    /**
     * Adds a reliable message, whose acknowledgement waits for a commit, to its client's unsaved bytes, and schedules that commit.
     * @param {string} client @param {number} size @param {boolean} isExempt whether the message itself needs no commit
     */
    received(client: string, size: number, isExempt: boolean): void;
    /**
     * Schedules the next commit without regard to `saveEvery` if a client that waits for its acknowledgement has unsaved messages.
     * @param {string} client
     */
    expectAck(client: string): void;
    /**
     * Adds how late a tick has started to the schedule's average. The commits of a room with late ticks are spaced further apart.
     * @param {number} late
     */
    ticked(late: number): void;
    /** Schedules the next commit at the end of a session, as an urgent one if the client has unsaved messages. @param {string} client */
    left(client: string): void;
    /**
     * Schedules the next commit: one that is due is queued behind the room's waiting tasks, so that it covers their changes too, and a later
     * one gets a timer. It does nothing while a commit is queued or in flight, and clears the schedule if nothing is uncommitted.
     */
    advance(): void;
    /** Whether the room is running, and its commits have hung or failed for longer than the option `pauseAfter`. */
    get overdue(): boolean;
    /**
     * Whether the room must call `catchUp` before its next task, because its commits are overdue, or because a queued commit has waited for
     * longer than MAX_COMMIT_DELAY_MS while the room is not paused.
     */
    get behind(): boolean;
    /** Starts a commit that has waited behind too many tasks, or pauses an overdue room until a commit succeeds. */
    catchUp(): Promise<void>;
    /**
     * Whether a client has so many uncommitted bytes that the room must call `shortenLead` to commit before the client's next message. It is
     * always false for a room with ticks.
     * @param {SessionState} session @param {number} size
     */
    exceedsLead(session: SessionState, size: number): boolean;
    /** Pauses the room until it has committed enough of a client's messages, and has a lease. @param {SessionState} session @param {number} size */
    shortenLead(session: SessionState, size: number): Promise<void>;
    /**
     * Takes a checkpoint of the room as it is now, and begins to commit it in the background. It rejects only if the checkpoint fails. No
     * commit may be in flight.
     */
    start(): Promise<void>;
    /**
     * Waits for the commit in flight, and then makes one attempt to commit the room's remaining changes or its deletion. It rejects if that
     * fails, or if the room is abandoned.
     */
    save(): Promise<void>;
    /** Commits the room, and retries every second after a failure. It resolves once that succeeds, or the room is abandoned or gone. */
    saveWithRetries(): Promise<void>;
    /**
     * Commits a room that is being released, with retries, and marks its stored state as closed. For an abandoned room, it instead tries once
     * to commit the last checkpoint. If that abandoned room has been opened several times without a commit, it then waits with a backoff of
     * up to MAX_RELEASE_DELAY_MS, unless the room is gone or the backend is stopping.
     */
    saveForRelease(): Promise<void>;
    /**
     * Tries once to commit the changes of an evicted room, or its last checkpoint if it is abandoned, and only logs a failure. The commit
     * fails if the next backend has opened the room. In a stopping backend, it also waits for the deletion of the room's obsolete files.
     */
    saveLast(): Promise<void>;
    /**
     * Waits for the commit in flight, replaces the room and its alarm in the store with a tombstone, and then confirms the waiters. The
     * tombstone keeps the unsent posts, the recent senders and the recent keys, and also fences a backend that has yet to make the room's
     * first commit. It makes one try, and rejects if that fails.
     */
    delete(): Promise<void>;
    /**
     * Waits while a deleted room sends its posts, and then tries once to rewrite its tombstone without them. If that fails, it only logs a
     * warning, and the room's reminder makes the cluster load the room again.
     */
    sendLastPosts(): Promise<void>;
}
