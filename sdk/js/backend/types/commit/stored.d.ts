import { KeyedRequests } from "../requests/keyed.js";
import { Outbox } from "../posts/outbox.js";
import { RoomWriter } from "./room-writer.js";
import { SenderList } from "../posts/senders.js";
import type { Session } from "../api.js";
import type { StoreMonitor } from "./monitor.js";
import type { Alarm } from "../store/record.js";
import type { Reply } from "../requests/reply.js";
import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
import type { SessionState } from "../sessions/session.js";
import type { NewState as State } from "../store/store.js";
export type Checkpoint = {
    state: State;
    change: number;
};
export type Commit = Checkpoint & {
    writes: boolean;
};
/** @param {Alarm} [a] @param {Alarm} [b] */
export declare const sameAlarm: (a?: Alarm, b?: Alarm) => boolean;
/**
 * The part of a room that exists only with the option `store`. It numbers the room's changes and copies them into checkpoints, which
 * a Committer writes. Its async methods must run in tasks of the room.
 */
export declare class StoredRoom {
    #private;
    writer: RoomWriter;
    /** The numbers of the last change, and of the last one that is committed. */
    changes: number;
    saved: number;
    /** What the store has. @type {State} */
    committed: State;
    /** Whether a handler that throws must not undo the changes so far. */
    checkpointDue: boolean;
    /** Whether a handler threw or the room was fenced. The content must then never be saved again. */
    abandoned: boolean;
    /** Whether the room's next backend will not fail in the same way: the failure was a request's, or `save` has succeeded here. */
    skipsBackoff: boolean;
    /** Whether the room's last commit has begun, so that no later change is stored. */
    closed: boolean;
    keyed: KeyedRequests;
    outbox: Outbox;
    senders: SenderList;
    /** @param {RoomState} room @param {Router} router @param {StoreMonitor} bucket */
    constructor(room: RoomState, router: Router, bucket: StoreMonitor);
    /** Reads the room from the store, and returns a copy of its content. @param {boolean} clientsWait */
    open(clientsWait: boolean): Promise<Buffer | undefined>;
    /** @type {ReadonlyMap<string, number>} */
    get lastHandled(): ReadonlyMap<string, number>;
    get uncommitted(): boolean;
    /** Whether `room.storeWhen` is keeping the room out of the store. */
    get isDeferred(): boolean;
    /** Whether a new room fails the condition of `room.storeWhen`, although it is not deferred. */
    get isUnwanted(): boolean;
    /** @param {() => boolean} condition */
    storeWhen(condition: () => boolean): boolean;
    /** @param {(session: Session, data: Buffer) => boolean} condition */
    skipCommitWhen(condition: (session: Session, data: Buffer) => boolean): void;
    get hasUnsavedPosts(): boolean;
    /** Whether the store's alarm is known for good: earlier backends are fenced, and the room's last commit has succeeded. */
    get settled(): boolean;
    /** Whether the store lacks a part of the newest checkpoint. */
    get checkpointUnsaved(): boolean;
    /** Reports whether an error of `open` means that a few more assignments give the room a high enough epoch. @param {unknown} error */
    needsHigherEpoch(error: unknown): boolean;
    /** Records that a handler is about to run, or that the room differs from its last checkpoint in another way. */
    changed(): void;
    /** Makes the next commit write even the same content. */
    requireWrite(): void;
    /** Drops the changes since the last checkpoint. */
    abandon(): void;
    /**
     * Records a message for the next commit, and reports whether its handler should run.
     * @param {SessionState} session @param {Buffer} data @param {number} [seq]
     */
    recordMessage(session: SessionState, data: Buffer, seq?: number): boolean;
    /** @param {SessionState} session */
    forgetHandled(session: SessionState): void;
    /** Reports whether a message has made its handler throw on an earlier backend. @param {{ key: string }} session @param {number} seq */
    hasFailed(session: {
        key: string;
    }, seq: number): boolean;
    /** Records a keyed request for the next commit. @param {Buffer} identity @param {Reply} reply */
    addKeyed(identity: Buffer, reply: Reply): void;
    /** Makes the next backend skip a message when it repeats the uncommitted messages. @param {{ key: string }} session @param {number} seq */
    recordFailure(session: {
        key: string;
    }, seq: number): void;
    /** Changes the outbox that an abandoned room leaves to its next backend. @param {(outbox: Outbox) => void} change */
    amendOutbox(change: (outbox: Outbox) => void): void;
    /** Returns what a checkpoint or a tombstone has of the room's posts. */
    postSections(): {
        outbox: import("../posts/posts.js").StoredOutbox | undefined;
        senders: import("../posts/posts.js").StoredSenders | undefined;
    };
    /** Changes the state that an abandoned room leaves to its next backend. @param {State} part */
    amend(part: State): void;
    /** Calls `save`, unless the last checkpoint is current. */
    takeCheckpoint(): Promise<void>;
    /** Takes a checkpoint ahead of a handler, and returns it. It returns undefined if that fails, and the next commit reports why. */
    tryCheckpoint(): Promise<State | undefined>;
    /** Compares the room with a result of `tryCheckpoint`. It returns false if it cannot tell. @param {State | undefined} before */
    isUnchangedSince(before: State | undefined): Promise<boolean>;
    /** Returns the commit of the newest checkpoint. @param {boolean} afterFailure the store may have any earlier one @returns {Commit} */
    nextCommit(afterFailure: boolean): Commit;
    /** Call it when a commit has succeeded. @param {Commit} commit */
    recordCommit({ state, change, writes }: Commit): void;
}
