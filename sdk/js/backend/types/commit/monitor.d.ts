import { GenerationGuard } from "./generation.js";
import type { Log } from "../backend.js";
import type { CallKind } from "./health.js";
import type { Bucket } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { CallKind } from "./health.js" */
/** @import { CheckedBucket } from "./identity.js" */
/** @import { Extras } from "../store/peek.js" */
/** @import { Bucket } from "../store/store.js" */
export { DEGRADED, FAILED } from "./health.js";
export type CheckCall = {
    kind: CallKind;
    start: number;
    progressAt: number;
    silentMs: number;
};
export type Hold = {
    ended: Promise<void>;
    end(): void;
    fail(error: Error): void;
};
/**
 * Wraps the bucket of a backend's rooms. Only the monitor's own checks can mark the store as failed, because a room's call may fail for
 * a reason that is specific to that room. A room's successful call does count as evidence that the store works.
 *
 * A check reads the store's ID. It also writes a file if a room's call has failed or is slow, so a store that works is not charged for
 * writes. A healthy backend without rooms makes no checks, so that its database can sleep.
 * @implements {Bucket}
 */
export declare class StoreMonitor implements Bucket {
    #private;
    location: string | undefined;
    /** @type {Bucket["create"]} */
    create: Bucket["create"];
    read: (folder: string, name: string) => Promise<Buffer | undefined>;
    list: (folder: string) => Promise<string[]>;
    delete: (folder: string, name: string) => Promise<void>;
    folders: (() => Promise<string[]>) | undefined;
    generation: GenerationGuard;
    /** The last time at which a room's commit succeeded after the bucket had rejected it. The rooms set this field. */
    retryWorkedAt: number;
    /** Whether a room has written, or tried to, since StoreOwnership cleared this. */
    hasCommitted: boolean;
    /** Whether the store is foreign or outdated. StoreOwnership sets this field. */
    isRejected: boolean;
    /** @param {Bucket} bucket @param {Log} log */
    constructor(bucket: Bucket, log: Log);
    /** The special load that the backend reports to its node: DEGRADED or FAILED, or 0 while the store counts as healthy. */
    get health(): number;
    /**
     * Checks the store about every second until the signal aborts, and updates the health with each conclusive result. A check also writes a
     * file after a room's failed call, or while the store is unhealthy. Other checks are skipped while the backend has no rooms.
     * @param {number} id the store's ID at the start @param {AbortSignal} signal @param {() => boolean} hasRooms
     */
    run(id: number, signal: AbortSignal, hasRooms?: () => boolean): Promise<void>;
    /** Makes the rooms' calls wait until `release`, because the backend may not use the store. */
    hold(): void;
    release(): void;
    /** During a hold, makes the waiting calls and all later ones fail. @param {Error} error */
    failHeldCalls(error: Error): void;
    /** Reports whether this monitor has seen the bucket throw an error, which a room's content has then not caused. @param {unknown} error */
    hasThrown(error: unknown): boolean;
    /**
     * Throws if the bucket is no longer the store with which the backend started, or cannot be read, and then also requests an early check
     * that writes a file. Call it before opening a room.
     * @param {string} [room] @param {Buffer} [storeID] the file store/id, if it was just read
     */
    confirmID(room?: string, storeID?: Buffer): Promise<void>;
    /** Checks the store's ID and its generation concurrently, for a room that is being loaded. @param {string} room */
    confirmLoad(room: string): Promise<void>;
    /**
     * Adds a room that the backend has opened after `confirmID` to the rooms by which it recognizes its store.
     * @param {string} room @param {bigint} epoch
     */
    remember(room: string, epoch: bigint): void;
    /**
     * Confirms the store's ID before a room's first state is written, and throws a failure as an error of the bucket. Below a mount that was
     * lost during the load, that state would look like an intact room.
     * @param {string} room @param {Buffer} [storeID] as for `confirmID`
     */
    confirmNewRoom(room: string, storeID?: Buffer): Promise<void>;
    /**
     * Answers a node that asks which rooms the store has. It returns a copy of the list with each room's stored epoch, or 0 for a missing
     * room, and returns undefined if the store fails. An empty list, which a node of 0.8.0 may send, gets no answer.
     * WRITE_PROBE_ROOM gets the epoch 1 once the backend has written to the store.
     * @param {Uint8Array} list the payload of a Hold frame
     */
    findRooms(list: Uint8Array): Promise<Buffer | undefined>;
}
