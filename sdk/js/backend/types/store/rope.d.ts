export type Step = {
    bytes: Uint8Array;
    start: number;
    end: number;
};
export type Pieces = {
    base: Uint8Array;
    steps: Step[];
    ends: number[];
};
/** Returns a rope's pieces, which its public type hides. @type {(rope: Rope) => Pieces} */
export declare let piecesOf: (rope: Rope) => Pieces;
/** Makes a rope and its later edits refer to an equal copy of its bytes. @type {(rope: Rope, base: Uint8Array) => void} */
export declare let rebase: (rope: Rope, base: Uint8Array) => void;
/**
 * Immutable content for incremental commits. If `save` returns an edit of the rope that it returned last, the commit writes only the
 * changes, with an occasional full snapshot. Create it in `load` with `new Rope(room.saved)`, and keep the result of each `edit`.
 * `room.saved` and `readRoom` always have the whole content.
 */
export declare class Rope {
    #private;
    /** @param {string | Uint8Array} [data] is copied. A string is encoded as UTF-8 */
    constructor(data?: string | Uint8Array);
    /** The size in bytes. */
    get length(): number;
    /**
     * Returns a new rope that consists of the given parts. For example, `log.edit([[0, log.length], "one more line\n"])` appends a line.
     * @param {Iterable<string | Uint8Array | readonly [start: number, end: number]>} parts new data, or a byte range of this rope
     */
    edit(parts: Iterable<string | Uint8Array | readonly [start: number, end: number]>): Rope;
    /** Returns a copy of all bytes. */
    toBuffer(): Buffer;
}
/** Collects steps. It replaces the start and end of new bytes with ranges where the base has the same bytes, so callers can be coarse. */
export declare class StepBuilder {
    #private;
    /** @param {Uint8Array} base */
    constructor(base: Uint8Array);
    /** @param {Uint8Array} bytes */
    insert(bytes: Uint8Array): void;
    /** Appends a range of the base. An empty range only says where the base continues. @param {number} start @param {number} end */
    copy(start: number, end: number): void;
    /** Appends an existing step. It must not directly follow `insert`. @param {Step} step */
    append(step: Step): void;
    /** @returns {Pieces} */
    finish(): Pieces;
}
/** Returns the content in consecutive parts, without copying it. @param {Uint8Array | Rope} content */
export declare function chunksOf(content: Uint8Array | Rope): Uint8Array[];
/** Compares two contents. It may return false for equal ropes with different steps. @param {Uint8Array | Rope} a @param {Uint8Array | Rope} b */
export declare function sameBytes(a: Uint8Array | Rope, b: Uint8Array | Rope): boolean;
