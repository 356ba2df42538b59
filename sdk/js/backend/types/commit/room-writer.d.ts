import { Cleaner } from "./cleaner.js";
import type { StoreMonitor } from "./monitor.js";
import type { NewState, Remains, State } from "../store/store.js";
/** Makes a room's calls to the store, which open, commit and delete it, one write at a time. */
export declare class RoomWriter {
    #private;
    cleaner: Cleaner;
    /** Whether another backend has opened or stored the room, so that no write of this one can succeed any more. */
    fenced: boolean;
    /** @param {StoreMonitor} bucket @param {string} id @param {bigint} epoch */
    constructor(bucket: StoreMonitor, id: string, epoch: bigint);
    /** Whether the room has a folder in the store. */
    get opened(): boolean;
    /**
     * For a room without content, whether it may have had some. That takes a seal, a state and a tombstone before this writer's seal.
     * Fewer records are left by crashes during the first commit.
     */
    get mayBeDeleted(): boolean;
    get opensSinceCommit(): number;
    /**
     * Confirms the store's ID and generation, fences the room's earlier backends, and returns its state. For a room that the store lacks,
     * it writes nothing and returns an empty state: any client can make up a room, so it gets a folder only at the first commit.
     * @returns {Promise<State>}
     */
    open(): Promise<State>;
    /**
     * Calls `open` for a room whose clients are waiting. It retries a failure of the bucket every second, up to
     * MAX_OPEN_ATTEMPTS tries. The store may be failing for all backends, and a refusal would disconnect the clients.
     * If another backend works, the node moves the room once this one reports FAILED.
     * @param {AbortSignal} signal aborts when the room leaves
     */
    openWithRetries(signal: AbortSignal): Promise<State>;
    /** Fences the earlier backends of a room that the store lacks, which its first commit would do otherwise. */
    seal(): Promise<void>;
    /** @param {NewState} state */
    commit(state: NewState): Promise<void>;
    /**
     * Replaces the room in the store with a tombstone that keeps the given keys and posts, and opens the room again if an earlier tombstone
     * has other posts. It resolves only when the room's other files are gone, because they contain the room's data.
     * @param {Remains} remains
     */
    delete({ requests, ...posts }: Remains): Promise<void>;
}
