export type Status = "connecting" | "connected" | "reconnecting" | "closed";
export type WaitReason = "no-backend" | "silent-backend" | "moving" | "no-quorum" | "no-link" | "loading" | "slow-store" | "no-lease" | "congested" | "slow-handler" | "unknown";
/** @typedef {"connecting" | "connected" | "reconnecting" | "closed"} Status */
/**
 * Why a room handles no messages. "unknown" stands for a reason of a later version.
 * @typedef {"no-backend" | "silent-backend" | "moving" | "no-quorum" | "no-link" | "loading" | "slow-store" | "no-lease" | "congested" | "slow-handler" | "unknown"} WaitReason
 */
/** The reasons by their numbers in a heartbeat, starting at 1. @type {WaitReason[]} */
export declare const WAIT_REASONS: WaitReason[];
export type Why = {
    code: number;
    reason: string;
    final: boolean;
};
export type Events = {
    message: (message: Message, info: {
        unreliable: boolean;
    }) => void;
    status: (status: Status, why?: Why) => void;
    /**
     * the room has started to wait, waits for another reason, or runs again
     */
    waiting: (reason: WaitReason | undefined) => void;
    /**
     * messages from the backend are missing, or may be if
     * `certain` is false: reload the room. `from` and `to` are the first and last sequence numbers, or 0 if unknown
     */
    gap: (gap: {
        from: number;
        to: number;
        certain: boolean;
    }) => void;
    /**
     * the backend may not have handled the messages with these numbers,
     * which `send` returned
     */
    lost: (lost: {
        from: number;
        to: number;
    }) => void;
    /**
     * the client switched to another node or transport
     */
    moved: (to: {
        node: string;
        transport: string;
    }) => void;
};
/**
 * The reason a connection ended or failed. If `final` is true, the client does not reconnect.
 * @typedef {{ code: number, reason: string, final: boolean }} Why
 */
/**
 * @typedef {object} Events
 * @property {(message: Message, info: { unreliable: boolean }) => void} message
 * @property {(status: Status, why?: Why) => void} status
 * @property {(reason: WaitReason | undefined) => void} waiting the room has started to wait, waits for another reason, or runs again
 * @property {(gap: { from: number, to: number, certain: boolean }) => void} gap messages from the backend are missing, or may be if
 *   `certain` is false: reload the room. `from` and `to` are the first and last sequence numbers, or 0 if unknown
 * @property {(lost: { from: number, to: number }) => void} lost the backend may not have handled the messages with these numbers,
 *   which `send` returned
 * @property {(to: { node: string, transport: string }) => void} moved the client switched to another node or transport
 */
/** The bytes of a message. `String(message)` is its text. */
export declare class Message extends Uint8Array {
    toString(): string;
}
/** A permanent failure to join or stay in a room. See docs/reference/close-codes.md for the codes. */
export declare class RoomError extends Error {
    code: number;
    /** @param {Why} why */
    constructor({ code, reason }: Why);
}
export type Reconnect = "now" | "elsewhere" | "later" | "never";
/**
 * A reconnect policy: immediately to the same node ("now"), immediately to another node ("elsewhere"), after a backoff
 * ("later"), or "never".
 * @typedef {"now" | "elsewhere" | "later" | "never"} Reconnect
 */
/**
 * Returns the reconnect policy for a close code, including codes defined by backends. See docs/reference/close-codes.md.
 * @param {number} code
 * @returns {Reconnect}
 */
export declare const reconnect: (code: number) => Reconnect;
/**
 * Maps an HTTP status to a close code.
 * @param {number} status
 */
export declare const codeOfStatus: (status: number) => 1006 | 1013 | 4002;
/**
 * Maps the failure of a login or a token function to a close code.
 * @param {any} error
 * @param {boolean} hasJoined a client that has joined waits for its login method to return
 */
export declare function codeOfError(error: any, hasJoined: boolean): 1006 | 1013 | 4002 | 4403;
