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
    /** Calls `finish` when the room's changes so far are committed, or when they never will be. @param {(saved: boolean) => void} finish */
    after(finish: (saved: boolean) => void): void;
    /** Lets the next commit start as soon as none is in flight. */
    hurry(): void;
    /** Tells the commit schedule of a reliable message, whose acknowledgement waits for a commit. @param {string} client @param {number} size */
    received(client: string, size: number): void;
    /** Records that a client waits for the acknowledgement of its messages. @param {string} client */
    expectAck(client: string): void;
    /** Records how late a tick has started. The commits of a room with late ticks are spaced further apart. @param {number} late */
    ticked(late: number): void;
    /** Records the end of a session, whose unsaved messages make the next commit urgent. @param {string} client */
    left(client: string): void;
    /** Schedules the next commit. A commit that is due is queued behind the room's waiting tasks, so that it covers their changes too. */
    advance(): void;
    /** Whether the room's commits have hung or failed for too long. */
    get overdue(): boolean;
    /** Whether the room must call `catchUp` before its next task. */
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
    /** Begins to commit the room as it is now. No commit may be in flight. */
    start(): Promise<void>;
    /** Makes one attempt to commit the room's changes or its deletion. */
    save(): Promise<void>;
    /** Resolves when the room's changes are committed, or when the room must end. */
    saveWithRetries(): Promise<void>;
    /** Commits a room that is being released. If the room has failed on several backends without a commit, it waits with backoff. */
    saveForRelease(): Promise<void>;
    /** Tries once to commit the changes of an evicted room. The commit fails if the next backend has opened the room. */
    saveLast(): Promise<void>;
    /** Removes the room and its alarm from the store. It also fences a backend that has yet to make the room's first commit. */
    delete(): Promise<void>;
    /**
     * Lets a deleted room send its posts, and tries once to remove them from its tombstone. If they stay there, the reminder loads the room
     * again.
     */
    sendLastPosts(): Promise<void>;
}
