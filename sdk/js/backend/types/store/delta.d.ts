import type { Delta } from "./record.js";
import type { NewState } from "./store.js";
export type Base = {
    number: number;
    /**
     * the record's bytes before its content
     */
    head: Buffer;
    content: Buffer;
    checksum: Buffer;
    /**
     * the total size of its deltas so far
     */
    spent: number;
};
/** Encodes one writer's states, each either in full or as a delta. Each record must be stored before the next is encoded. */
export declare class StateEncoder {
    #private;
    /**
     * Returns a state's record, and the number of its base, or 0 if it is full.
     * @param {number} number @param {bigint} epoch @param {number} previous the number of the state before @param {NewState} state
     */
    encode(number: number, epoch: bigint, previous: number, state: NewState): {
        record: Buffer;
        base: number;
    };
}
/** Returns a delta's whole state, or undefined if the delta is damaged. @param {Delta} delta @param {Buffer} base @param {string} folder */
export declare function expandDelta({ steps }: Delta, base: Buffer, folder: string): (import("./store.js").State & {
    content?: Buffer;
}) | undefined;
