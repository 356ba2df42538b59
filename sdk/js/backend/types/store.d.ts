export type Bucket = {
    /**
     * the path or URL, for error messages
     */
    location?: string;
    /**
     * writes a file atomically and durably, or returns false if it exists
     */
    create: (folder: string, name: string, data: Buffer) => Promise<boolean>;
    /**
     * returns a file if it exists
     */
    read: (folder: string, name: string) => Promise<Buffer | undefined>;
    /**
     * returns the names of a folder's files
     */
    list: (folder: string) => Promise<string[]>;
    /**
     * removes a file if it exists
     */
    delete: (folder: string, name: string) => Promise<void>;
};
export type Message = {
    client: string;
    seq: number;
};
export type State = {
    /**
     * the application's data
     */
    content?: Uint8Array;
    /**
     * the last message of each client that `content` includes
     */
    handled?: Message[];
    /**
     * messages that made a handler throw
     */
    failed?: Message[];
    /**
     * the encoded list of the requests with an Idempotency-Key that `content` includes
     */
    requests?: Buffer;
    /**
     * the room's name, if it is known. The room keeps the first name that was committed
     */
    name?: string;
};
/**
 * Holds immutable files in folders. Each call must see the effects of all calls that have returned, on any machine.
 * @typedef {object} Bucket
 * @property {string} [location] the path or URL, for error messages
 * @property {(folder: string, name: string, data: Buffer) => Promise<boolean>} create writes a file atomically and durably, or returns false if it exists
 * @property {(folder: string, name: string) => Promise<Buffer | undefined>} read returns a file if it exists
 * @property {(folder: string) => Promise<string[]>} list returns the names of a folder's files
 * @property {(folder: string, name: string) => Promise<void>} delete removes a file if it exists
 */
/** @typedef {{ client: string, seq: number }} Message one message. `client` is the client ID in hex, followed by the user ID */
/**
 * The data of one commit.
 * @typedef {object} State
 * @property {Uint8Array} [content] the application's data
 * @property {Message[]} [handled] the last message of each client that `content` includes
 * @property {Message[]} [failed] messages that made a handler throw
 * @property {Buffer} [requests] the encoded list of the requests with an Idempotency-Key that `content` includes
 * @property {string} [name] the room's name, if it is known. The room keeps the first name that was committed
 */
export declare const MAX_RECORD: number;
/** The room has a later writer. The caller must give up the room. */
export declare class FencedError extends Error {
    /** The higher epoch that `openStore` has found. */
    storedEpoch: bigint | undefined;
    /** @param {string} folder @param {bigint} [storedEpoch] */
    constructor(folder: string, storedEpoch?: bigint);
}
/** @param {number} number */
export declare const recordName: (number: number) => string;
/** The file store/id holds the store's ID as 8 hexadecimal digits and a newline. */
export declare const ID_FOLDER = "store", ID_NAME = "id";
/** Verifies that a bucket can be read, written and listed, and returns its ID. The first check creates a random ID. @param {Bucket} bucket */
export declare function checkStore(bucket: Bucket): Promise<number>;
/** Reports whether a room was ever opened. It writes nothing. @param {Bucket} bucket @param {string} room */
export declare const isStored: (bucket: Bucket, room: string) => Promise<boolean>;
/**
 * Fences all earlier writers of a room, and returns the last committed state. The state is empty if the room has no commit.
 * It throws a FencedError if the room was opened with a higher epoch.
 * @param {Bucket} bucket @param {string} room the value of `room.id` @param {bigint} epoch
 * @returns {Promise<{ writer: Writer, state: State }>}
 */
export declare function openStore(bucket: Bucket, room: string, epoch: bigint): Promise<{
    writer: Writer;
    state: State;
}>;
/** Commits the states of one room in one epoch. */
export declare class Writer {
    #private;
    /**
     * @param {Bucket} bucket @param {string} folder @param {bigint} epoch
     * @param {{ name: string, data: Buffer }} seal the writer's own seal, which the next writer deletes
     * @param {{ next: number, current: number, previous: number }} numbers of the next record and of the two newest states
     * @param {boolean} named whether the folder has the room's name
     */
    constructor(bucket: Bucket, folder: string, epoch: bigint, seal: {
        name: string;
        data: Buffer;
    }, numbers: {
        next: number;
        current: number;
        previous: number;
    }, named: boolean);
    /** How often the room was opened since its last commit, including this writer's open. */
    get opensSinceCommit(): number;
    /** Stores a state durably. After an error it may be stored too. The caller can commit again, except after a FencedError. @param {State} state */
    commit(state: State): Promise<void>;
}
