import type { Frame } from "../codec.js";
import type { Channel } from "../sessions/session.js";
import type { Tunnel } from "./tunnel.js";
export type Outgoing = {
    bytes: Uint8Array;
    cost: number;
    messageSize: number;
    instead?: Frame;
};
/**
 * An encoded frame with its cost in credit. `messageSize` is 0 except in a first fragment. `instead` is sent if the queue is dropped.
 * @typedef {{ bytes: Uint8Array, cost: number, messageSize: number, instead?: Frame }} Outgoing
 */
/** One room's share of one tunnel. It orders the room's frames, tracks credit in both directions, and handles fragments. */
export declare class Uplink {
    #private;
    tunnel: Tunnel;
    ended: boolean;
    /** @type {Set<Channel>} */
    channels: Set<Channel>;
    /** What the room's responses have in flight because their windows have grown. The room may overdraw its credit by as much. */
    overdraft: number;
    /** It is false once a test steps the room's ticks, because the result must not depend on the machine's load. */
    dropsStale: boolean;
    /** Whether the tunnel takes the room's unreliable messages in the batch with that number. */
    verdict: {
        batch: number;
        admits: boolean;
    };
    /** @param {Tunnel} tunnel @param {bigint} room @param {{ count: number, at: number }} [dropped] counts the dropped messages */
    constructor(tunnel: Tunnel, room: bigint, dropped?: {
        count: number;
        at: number;
    });
    get congested(): boolean;
    /** Resolves when the queue is empty. @returns {Promise<void>} */
    drained(): Promise<void>;
    /** Throws if the queue has no space for a message. @param {number} size */
    checkSpace(size: number): void;
    /** Sends a frame in order with the room's messages. @param {Frame} frame */
    send(frame: Frame, cost?: number, messageSize?: number): void;
    /** Sends a Close frame. It gets another code if the messages before it are dropped. @param {Frame} frame @param {number} codeIfDropped */
    sendClose(frame: Frame, codeIfDropped: number): void;
    /** Sends a message, and returns false if it was unreliable and dropped. @param {Frame & { flags: number, payload: Uint8Array }} frame */
    sendMessage(frame: Frame & {
        flags: number;
        payload: Uint8Array;
    }): boolean;
    /** Writes the first queued frame if the credit allows, and moves this uplink to the end of the round robin. */
    sendQueuedFrame(): void;
    /** @param {number} size */
    addCredit(size: number): void;
    /**
     * Returns a copy of the message that a frame completes, if any. Call `consume` after handling a reliable message.
     * @param {Required<Frame>} frame
     * @param {number} limit
     */
    assemble({ flags, size, payload }: Required<Frame>, limit: number): Buffer | undefined;
    /** Gives the node back the credit for a reliable message. @param {number} size */
    consume(size: number): void;
    /** Drops the queued frames and ignores further frames. Queued Close frames are still sent, because they free their channels. */
    end(): void;
}
