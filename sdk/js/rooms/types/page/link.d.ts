import type { WaitReason } from "@trunkline/client";
import type { Down, Up } from "../shared/protocol.js";
import type { Snapshot } from "../shared/types.js";
export type Connection = {
    send: (data: string | Uint8Array, how?: {
        unreliable: boolean;
    }) => unknown;
    close: () => Promise<void>;
    status?: string;
    buffered?: number;
    /**
     * is set if it can decode a real-time room's frames
     */
    frames?: Up["frames"];
    /**
     * sends an input, or returns false if the name is not one
     */
    input?: (name: string, value: unknown) => boolean;
};
export type Listener = Pick<Link, "receive" | "handle" | "sync" | "noteConnection" | "end" | "snapshot" | "isClosing">;
export type Dial = (link: Link) => Connection;
export type Expectation = {
    version?: number;
    onNewVersion?: (version: number) => void;
};
export type OpenCall = {
    n: number;
    call: string;
    json: string;
    resolve(value: unknown): void;
    reject(error: Error): void;
    next?: OpenCall;
};
/** A page's side of one session in a typed room. It sends calls, matches their replies, patches the view, and passes on events. */
export declare class Link {
    #private;
    /** The room as the page sees it. Each change replaces the whole object. @type {Snapshot} */
    snapshot: Snapshot;
    joined: Promise<any>;
    /** @param {Dial} dial @param {Expectation} expected */
    constructor(dial: Dial, expected: Expectation);
    get isClosing(): boolean;
    open(): void;
    /** @param {string} event @param {(data?: any) => void} listener */
    on(event: string, listener: (data?: any) => void): () => undefined;
    /** @param {string} call @param {unknown} value @returns {Promise<unknown>} */
    call(call: string, value: unknown): Promise<unknown>;
    close(): Promise<void>;
    /** Asks the room for the whole view and the stored replies, and ignores patches until they come. Call it when messages may be missing. */
    sync(): void;
    /** @param {string | Uint8Array} text a message of the room, which converts to a string */
    receive(text: string | Uint8Array): void;
    /** @param {Down} message @param {number} [size] of its text */
    handle({ sync, version, latest, life, deleted, viewFailed, view, patches, events, replies }: Down, size?: number): void;
    /** @param {boolean} isConnected @param {WaitReason | undefined} waiting @param {{ code: number, reason: string }} [why] the connection closed */
    noteConnection(isConnected: boolean, waiting: WaitReason | undefined, why?: {
        code: number;
        reason: string;
    }): void;
    /**
     * Rejects the open calls and an unfinished join, and sets the status "closed" with the error, if any. Call it when the session has ended.
     * @param {number} code @param {string} reason
     */
    end(code: number, reason: string): void;
}
