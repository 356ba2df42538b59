import type { Log } from "../backend.js";
import type { Lease } from "../tunnel/lease.js";
import type { RoomState } from "./room.js";
import type { Tunnel } from "../tunnel/tunnel.js";
/** The code that clients get for each reason why their room is stalled. */
declare const REASONS: {
    moving: number;
    loading: number;
    "slow-store": number;
    "no-lease": number;
    congested: number;
    "slow-handler": number;
};
export type Cause = {
    reason: keyof typeof REASONS;
    text: string;
    detail?: string;
    isHandler?: boolean;
};
/**
 * Something that can stop a room. `text` is for the log. The node gets `detail`, or else `text`, in at most 123 bytes.
 * @typedef {{ reason: keyof typeof REASONS, text: string, detail?: string, isHandler?: boolean }} Cause
 */
/** @satisfies {Record<string, Cause>} */
export declare const CAUSES: {
    overdueCommit: {
        reason: "slow-store";
        text: string;
    };
    lead: {
        reason: "slow-store";
        text: string;
    };
    save: {
        reason: "slow-store";
        text: string;
    };
    open: {
        reason: "loading";
        text: string;
    };
    previous: {
        reason: "loading";
        text: string;
    };
    search: {
        reason: "loading";
        text: string;
    };
    release: {
        reason: "moving";
        text: string;
    };
    lease: {
        reason: "no-lease";
        text: string;
    };
    congestion: {
        reason: "congested";
        text: string;
    };
};
export type Stall = {
    since: number;
    causes: Cause[];
    told?: Cause;
    toldOn?: Tunnel;
};
/**
 * A period in which a room waits for at least one cause. `causes` has the oldest first. `told` is the cause that was last reported, and
 * `toldOn` the tunnel that carried the report.
 * @typedef {{ since: number, causes: Cause[], told?: Cause, toldOn?: Tunnel }} Stall
 */
/**
 * Tracks which rooms are stalled by the SDK or their own code, and reports long stalls to the log and the node. Every wait in a room's
 * tasks, except in a handler's own code, must be wrapped in `during`.
 */
export declare class Stalls {
    #private;
    /** @param {Log} log */
    constructor(log: Log);
    /**
     * Counts a room as stalled for a cause until a promise settles, and returns the promise's result.
     * @template T
     * @param {RoomState} room @param {Cause} cause @param {Promise<T>} promise
     */
    during<T>(room: RoomState, cause: Cause, promise: Promise<T>): Promise<T>;
    /**
     * Waits until the room is no longer paused for lack of a lease, and counts that time as one stall. A renewal that arrives too late to
     * unpause the room does not end the stall.
     * @param {RoomState} room @param {Lease} lease
     */
    untilLease(room: RoomState, lease: Lease): Promise<void>;
    /** Starts a stall that lasts until a leaving room is gone. A room without sessions gets none, as nobody waits. @param {RoomState} room */
    beginRelease(room: RoomState): void;
}
export {};
