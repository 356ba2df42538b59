import type { Outcome } from "../../shared/protocol.js";
export type CallIdentity = {
    key?: string;
    client?: string;
    n?: number;
    /**
     * the client needs no outcome from this room up to this number any more
     */
    settled?: number;
    /**
     * the milliseconds for which the client may still retry
     */
    within?: number;
};
export type Kept = Outcome & {
    applied?: true;
};
export type KeyReceipt = [key: string, outcome: Kept, args: string, unixSeconds: number];
export type NumberReceipt = [n: number, outcome: Kept];
export type ClientReceipts = {
    client: string;
    expires: number;
    settled: number;
    receipts: NumberReceipt[];
};
export type SavedReceipts = {
    keys: KeyReceipt[];
    clients: ClientReceipts[];
};
/** A room takes no further keys, because its commits write them all. */
export declare const MAX_KEYS = 16384;
/** The longest time for which a client retries a call. */
export declare const RETRY_WINDOW_MS = 600000;
/**
 * The outcomes of servers' calls, which are saved with the state so that a retry gets the first outcome. Calls without a key are tracked
 * apart, so that they cannot evict a payment's key, and leave as soon as their client has the outcome.
 */
export declare class Receipts {
    #private;
    /** @param {SavedReceipts} [saved] */
    constructor({ keys, clients }?: SavedReceipts);
    /**
     * Returns the first outcome of a repeated call, "mismatch" if its key was used with other arguments, and undefined for a new call.
     * @param {CallIdentity} identity @param {string} method @param {unknown[]} args @returns {Kept | "mismatch" | undefined}
     */
    find({ key, client, n }: CallIdentity, method: string, args: unknown[]): Kept | "mismatch" | undefined;
    /** Reports whether another key can be added, after it has dropped the expired ones. */
    hasSpaceForKey(): boolean;
    /** @param {CallIdentity} identity @param {string} method @param {unknown[]} args as they arrived @param {Outcome} outcome */
    add({ key, client, n, settled, within }: CallIdentity, method: string, args: unknown[], outcome: Outcome): void;
    /** Drops the expired receipts, and returns the others, or undefined if none is left. The result never changes. @returns {SavedReceipts | undefined} */
    save(): SavedReceipts | undefined;
}
