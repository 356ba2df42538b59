import type { Message, State } from "./store.js";
export type Alarm = {
    time: number;
    retries: number;
};
/** @import { Message, State } from "./store.js" */
/** @typedef {{ time: number, retries: number }} Alarm a time in Unix milliseconds, and the number of failed runs of its handler */
export declare const MAX_RECORD: number;
/** The latest time of an alarm, in Unix milliseconds: the end of the year 9999. */
export declare const MAX_ALARM_TIME = 253402300799999;
/** The maximum length of the name of a room's kind. */
export declare const MAX_KIND = 32;
/** The kinds of a room's records: a seal, which may point to an earlier state record, and a state, which has the room's content. */
export declare const SEAL = 1, STATE = 2;
/** @param {string} text */
export declare const isKindName: (text: string) => boolean;
/** @param {number} kind @param {bigint} epoch @param {number} base the number of the newest state before this record @param {State} state */
export declare function encodeRecord(kind: number, epoch: bigint, base: number, state: State): Buffer;
/**
 * Decodes a record into its kind, epoch, base and state, or returns undefined if it is damaged. It throws for a record of a newer format,
 * whose unknown parts the next commit would lose.
 * @param {Buffer} data @param {string} folder
 */
export declare function decodeRecord(data: Buffer, folder: string): {
    kind: number;
    epoch: bigint;
    base: number;
    state: {
        requests?: Buffer;
        alarm?: Alarm;
        kind?: string;
        outbox?: import("../posts/posts.js").StoredOutbox;
        senders?: import("../posts/posts.js").StoredSenders;
        connected?: string[];
        name?: string;
        content: Buffer;
        handled: Message[];
        failed: Message[];
    };
} | undefined;
