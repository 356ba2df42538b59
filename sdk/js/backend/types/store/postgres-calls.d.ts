export type Call = {
    op: "create" | "delete" | "read" | "list";
    folder: string;
    name?: string;
    /**
     * the content of a new file
     */
    data?: Uint8Array;
    /**
     * the file at which a create peeks
     */
    other?: string;
};
export type Answer = {
    /**
     * the names of a listing, the file of a read, or what a successful create has peeked at
     */
    values: Buffer[];
    /**
     * whether a read must be repeated in a statement of its own
     */
    tooLarge?: boolean;
};
/**
 * @typedef {object} Call
 * @property {"create" | "delete" | "read" | "list"} op
 * @property {string} folder
 * @property {string} [name]
 * @property {Uint8Array} [data] the content of a new file
 * @property {string} [other] the file at which a create peeks
 */
/**
 * @typedef {object} Answer
 * @property {Buffer[]} values the names of a listing, the file of a read, or what a successful create has peeked at
 * @property {boolean} [tooLarge] whether a read must be repeated in a statement of its own
 */
/** The most bytes of file content that one statement with several calls may write or read in total. */
export declare const MAX_BATCH_BYTES: number;
/**
 * A suffix that makes a SELECT fail in a read-only transaction, and so on any standby. A backend that acted on a stale answer could rewind
 * a room. The suffix adds no row and needs no privilege. Behind PgBouncer, a separate statement could reach another server.
 */
export declare const ON_PRIMARY = " UNION ALL SELECT NULL WHERE set_config('transaction_read_only', 'off', true) = 'on'";
/** @param {Call} call */
export declare const isWrite: ({ op }: Call) => boolean;
/** Views bytes as a Buffer, because some drivers return a Uint8Array. @param {Uint8Array} bytes */
export declare const asBuffer: (bytes: Uint8Array) => Buffer;
/**
 * Runs a batch of bucket calls as one statement, and turns its rows into an answer for each call. A row has a call's number as an int32,
 * and then one of its values.
 */
export declare class CallRunner {
    #private;
    usesLZ4: boolean;
    /** @param {string} table the quoted name @param {(text: string, ...values: unknown[]) => Promise<any[]>} query puts the prefix before the values */
    constructor(table: string, query: (text: string, ...values: unknown[]) => Promise<any[]>);
    /**
     * Runs calls in one statement, and returns an answer for each, in order. The calls must be either all reads and listings, or all creates
     * and deletes of different files.
     * @param {Call[]} calls @returns {Promise<Answer[]>}
     */
    execute(calls: Call[]): Promise<Answer[]>;
}
