import { Cleaner } from "./cleaner.js";
import type { StoreMonitor } from "./monitor.js";
import type { Remains, State } from "../store/store.js";
/** Makes a room's calls to the store, one write at a time. */
export declare class RoomWriter {
    #private;
    cleaner: Cleaner;
    /** Whether no write can succeed any more. */
    fenced: boolean;
    /** @param {StoreMonitor} bucket @param {string} id @param {bigint} epoch */
    constructor(bucket: StoreMonitor, id: string, epoch: bigint);
    /** Whether the room has a folder in the store. */
    get opened(): boolean;
    get opensSinceCommit(): number;
    /**
     * Fences the room's earlier backends, and returns its state. Any client can make up a room, so the store gets a folder only at the
     * first commit.
     * @returns {Promise<State>}
     */
    open(): Promise<State>;
    /**
     * Calls `open` with retries, for a room whose clients are waiting. A store that has only just begun to fail may be failing for all
     * backends, and a refusal would disconnect the clients. If another backend works, the node moves the room once this one reports FAILED.
     * @param {AbortSignal} signal aborts when the room leaves
     */
    openWithRetries(signal: AbortSignal): Promise<State>;
    /** @param {State} state */
    commit(state: State): Promise<void>;
    /** Deletes the room. It resolves only when the room's files are gone, because they contain the room's data. @param {Remains} remains */
    delete({ requests, ...posts }: Remains): Promise<void>;
}
