import { FailureLog } from "./room/failure-log.js";
import { Lease } from "./tunnel/lease.js";
import { LimitedWarning } from "./pacing/limited-warning.js";
import { StoreMonitor } from "./commit/monitor.js";
import { StoreScanner } from "./commit/scan.js";
import { Retries } from "./room/retries.js";
import { RoomState } from "./room/room.js";
import { FairShare } from "./pacing/fair-share.js";
import { SlowCalls } from "./room/slow-calls.js";
import { Stalls } from "./room/stalls.js";
import type { Frame } from "./codec.js";
import type { Log } from "./backend.js";
import type { Kinds } from "./room/kinds.js";
import type { Bucket } from "./store/store.js";
import type { Tunnel } from "./tunnel/tunnel.js";
export type Limits = {
    maxMessage: number;
    keep: number;
    rejoinWait: number;
    finishWithin: number;
    grace?: number;
    releaseAfter?: number;
    saveEvery?: number;
    pauseAfter?: number;
};
/** Has the backend's rooms, and passes each frame to its room. */
export declare class Router {
    #private;
    store: StoreMonitor | undefined;
    /** The store without its monitor, for reads that say nothing about its health. */
    bucket: Bucket | undefined;
    scanner: StoreScanner | undefined;
    kinds: Kinds;
    log: Log;
    limits: Limits;
    /** Handlers start only while the lease is held. */
    lease: Lease;
    stalls: Stalls;
    slowCalls: SlowCalls;
    fairShare: FairShare;
    /** A greedy user is delayed again and again. */
    shareWarnings: LimitedWarning;
    /** A store that fails does so for all rooms. */
    rejectedCommits: LimitedWarning;
    /** Many rooms may post to a target that fails. */
    postWarnings: LimitedWarning;
    /** A room without space for another idempotency key rejects every retry. */
    keyWarnings: LimitedWarning;
    /** @type {Map<bigint, RoomState>} */
    rooms: Map<bigint, RoomState>;
    /** Whether the backend is shutting down. The node then resends unhandled messages to the next backend. */
    stopping: boolean;
    /** Whether requests may begin, must wait, or go back to the node. @type {"open" | "paused" | "refused"} */
    intake: "open" | "paused" | "refused";
    /** The app's ID, once a node has told it. @type {Buffer | undefined} */
    app: Buffer | undefined;
    /** The rooms that this backend has lately failed to save, by their ID. @type {Map<string, import("./commit/unsavable.js").Candidates>} */
    unsavableRooms: Map<string, import("./commit/unsavable.js").Candidates>;
    retries: Retries;
    failureLog: FailureLog;
    startedAt: number;
    /** @param {Kinds} kinds @param {Log} log @param {Limits} limits @param {Bucket} [store] */
    constructor(kinds: Kinds, log: Log, limits: Limits, store?: Bucket);
    get sessionCount(): number;
    /** @param {Tunnel} tunnel @param {Required<Frame>} frame */
    handle(tunnel: Tunnel, frame: Required<Frame>): void;
    /** Moves the rooms to a new tunnel. @param {Tunnel} tunnel */
    resume(tunnel: Tunnel): void;
    /**
     * Releases the empty rooms that have reminders, and resolves when they have left. The cluster would otherwise load them all again
     * when this backend stops.
     */
    restEmptyRooms(): Promise<void>;
    /** Prepares the end of the tunnel: lets the requests that have begun finish, and the node repeat all others. @param {number} ms */
    settleRequests(ms: number): Promise<void>;
    /** @param {RoomState} room */
    remove(room: RoomState): void;
    /** Makes a room's next load wait for handlers that still run under its ID. @param {bigint} id @param {Promise<unknown>} handlers */
    delayLoad(id: bigint, handlers: Promise<unknown>): void;
    /** Reports whether handlers may run under a room's ID. @param {bigint} id */
    hasHandlersOf(id: bigint): boolean;
    /** Returns a router with the same handlers and options, for a copy of a room. @param {Log} log */
    withoutRooms(log: Log): Router;
    /** Waits until the tasks queued so far have finished, and their output has left the rooms' queues. */
    flush(): Promise<void>;
    /** Commits the changes of all stored rooms, after the tasks queued so far. Call it when the backend has stopped its rooms. */
    commitRooms(): Promise<void>;
    /** Evicts all rooms and waits for their handlers. */
    evictAll(): Promise<void>;
}
