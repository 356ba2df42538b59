import type { NewState, State } from "./store.js";
export type Alarm = {
    time: number;
    retries: number;
};
export type Delta = {
    base: number;
    checksum: Buffer;
    steps: Buffer;
};
export type StoredRecord = {
    kind: number;
    epoch: bigint;
    /**
     * the number of the newest state before this record, or 0
     */
    previous: number;
    /**
     * is empty in a delta that has not been expanded
     */
    state: State & {
        content?: Buffer;
    };
    delta?: Delta;
};
/** @import { Message, NewState, State } from "./store.js" */
/** @typedef {{ time: number, retries: number }} Alarm a time in Unix milliseconds, and the number of failed runs of its handler */
/** @typedef {{ base: number, checksum: Buffer, steps: Buffer }} Delta the number and checksum of a full state, and the encoded steps from it */
/**
 * @typedef {object} StoredRecord
 * @property {number} kind
 * @property {bigint} epoch
 * @property {number} previous the number of the newest state before this record, or 0
 * @property {State & { content?: Buffer }} state is empty in a delta that has not been expanded
 * @property {Delta} [delta]
 */
export declare const MAX_RECORD: number;
/** The latest time of an alarm, in Unix milliseconds: the end of the year 9999. */
export declare const MAX_ALARM_TIME = 253402300799999;
/** The maximum length of the name of a room's kind. */
export declare const MAX_KIND = 32;
/** The kinds of a room's records: a seal, which may point to an earlier state record, and a state, which has the room's content. */
export declare const SEAL = 1, STATE = 2;
export declare const MAGIC_DELTA = "TRS3";
export declare const HEADER_SIZE = 21, CHECKSUM_SIZE = 32;
/** @param {string} text */
export declare const isKindName: (text: string) => boolean;
/** Writes a u64 without allocating a BigInt. @param {Buffer} bytes @param {number} number @param {number} at */
export declare function writeNumber(bytes: Buffer, number: number, at: number): number;
/** @param {string} magic @param {number} kind @param {bigint} epoch @param {number} previous the number of the newest state before this record */
export declare function encodeHeader(magic: string, kind: number, epoch: bigint, previous: number): Buffer;
/**
 * Encodes the part of a record that precedes its content. It throws if the whole record would be too large.
 * @param {number} kind @param {bigint} epoch @param {number} previous @param {NewState} state
 */
export declare function encodeHead(kind: number, epoch: bigint, previous: number, state: NewState): Buffer;
/** Joins the parts of a record, and appends their checksum. @param {Uint8Array[]} parts */
export declare function withChecksum(parts: Uint8Array[]): Buffer;
/** @param {number} kind @param {bigint} epoch @param {number} previous @param {State} state */
export declare const encodeRecord: (kind: number, epoch: bigint, previous: number, state: State) => Buffer;
/**
 * Decodes a record, or returns undefined if it is damaged. It throws for a record of a newer format, whose unknown parts the next commit
 * would lose.
 * @param {Buffer} data @param {string} folder @returns {StoredRecord | undefined}
 */
export declare function decodeRecord(data: Buffer, folder: string): StoredRecord | undefined;
/** Like `decodeRecord`, for a record without its checksum that is not a delta. @param {Buffer} body @param {string} folder @returns {StoredRecord | undefined} */
export declare function decodeFull(body: Buffer, folder: string): StoredRecord | undefined;
