import type { Log } from "../backend.js";
import type { StoreMonitor } from "./monitor.js";
import type { Bucket } from "../store/store.js";
export type DueRoom = {
    id: bigint;
    alarm: number;
    retry: boolean;
};
export type ScannedRoom = DueRoom & {
    epoch?: bigint;
    isForeign?: boolean;
    isLarge?: boolean;
    error?: unknown;
};
export type Page = {
    rooms: number;
    skipped: number;
    epoch: bigint;
    due: DueRoom[];
};
/** @import { Log } from "../backend.js" */
/** @import { StoreMonitor } from "./monitor.js" */
/** @import { Bucket } from "../store/store.js" */
/** @typedef {{ id: bigint, alarm: number, retry: boolean }} DueRoom */
/** @typedef {DueRoom & { epoch?: bigint, isForeign?: boolean, isLarge?: boolean, error?: unknown }} ScannedRoom the result of reading one room, without its content */
/** @typedef {{ rooms: number, skipped: number, epoch: bigint, due: DueRoom[] }} Page */
export declare const CHECK_STORE = 8, CHECK_SCAN = 9;
/** Scans a backend's store, one page at a time. Between pages it keeps only the room IDs. */
export declare class StoreScanner {
    #private;
    /** @param {Bucket} bucket @param {StoreMonitor} store its monitor @param {Log} log @param {() => boolean} hasRooms */
    constructor(bucket: Bucket, store: StoreMonitor, log: Log, hasRooms: () => boolean);
    /** Returns the response to CHECK_STORE. */
    describe(): {
        code: number;
        user: Buffer;
    };
    /**
     * Returns the response to CHECK_SCAN. It reports a store that is unreachable or has been replaced, so that an outage never looks like a
     * range without alarms.
     * @param {Buffer | undefined} app @param {bigint} from @returns {Promise<{ code: number, user?: Buffer }>}
     */
    scan(app: Buffer | undefined, from: bigint): Promise<{
        code: number;
        user?: Buffer;
    }>;
}
