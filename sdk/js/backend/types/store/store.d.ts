import { newestNameFile, recordName, recordNumbers } from "./files.js";
import type { StoredOutbox, StoredSenders } from "../posts/posts.js";
import type { Listing } from "./peek.js";
import type { Alarm, StoredRecord } from "./record.js";
import type { Rope } from "./rope.js";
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
    /**
     * returns the names of all folders, for `listRooms`
     */
    folders?: () => Promise<string[]>;
    /**
     * replaces the bucket in `listRooms` and `readRoom`, if its own reads may write
     */
    readOnly?: ReadOnlyBucket;
};
export type BackgroundCreator = {
    createInBackground?: (folder: string, name: string) => void;
};
export type ReadOnlyBucket = Pick<Bucket, "read" | "list" | "folders">;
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
     * the room's alarm
     */
    alarm?: Alarm;
    /**
     * the room's kind
     */
    kind?: string;
    /**
     * the room's unsent posts. It is absent if the room has never posted
     */
    outbox?: StoredOutbox;
    /**
     * the last post of each sender that `content` includes
     */
    senders?: StoredSenders;
    /**
     * the players who were connected, each as 16 hexadecimal digits. It is absent if they are unknown
     */
    connected?: string[];
    /**
     * the room's name, if it is known. The room keeps the first name that was committed
     */
    name?: string;
};
export type NewState = Omit<State, "content"> & {
    content?: Uint8Array | Rope;
};
export type Version = {
    number: number;
    base: number;
};
export type Remains = Pick<State, "requests" | "outbox" | "senders" | "kind">;
export type Pending = {
    record: Buffer;
    base: number;
    name?: string;
};
/** @import { StoredOutbox, StoredSenders } from "../posts/posts.js" */
/** @import { Listing } from "./peek.js" */
/** @import { Alarm, StoredRecord } from "./record.js" */
/** @import { Rope } from "./rope.js" */
/**
 * Holds immutable files in folders. Each call must see the effects of all calls that have returned, on any machine.
 * @typedef {object} Bucket
 * @property {string} [location] the path or URL, for error messages
 * @property {(folder: string, name: string, data: Buffer) => Promise<boolean>} create writes a file atomically and durably, or returns false if it exists
 * @property {(folder: string, name: string) => Promise<Buffer | undefined>} read returns a file if it exists
 * @property {(folder: string) => Promise<string[]>} list returns the names of a folder's files
 * @property {(folder: string, name: string) => Promise<void>} delete removes a file if it exists
 * @property {() => Promise<string[]>} [folders] returns the names of all folders, for `listRooms`
 * @property {ReadOnlyBucket} [readOnly] replaces the bucket in `listRooms` and `readRoom`, if its own reads may write
 */
/** @typedef {{ createInBackground?: (folder: string, name: string) => void }} BackgroundCreator a bucket that can queue the creation of an empty file */
/** @typedef {Pick<Bucket, "read" | "list" | "folders">} ReadOnlyBucket */
/** @typedef {{ client: string, seq: number }} Message one message. `client` is the client ID in hex, followed by the user ID */
/**
 * The data of one commit.
 * @typedef {object} State
 * @property {Uint8Array} [content] the application's data
 * @property {Message[]} [handled] the last message of each client that `content` includes
 * @property {Message[]} [failed] messages that made a handler throw
 * @property {Buffer} [requests] the encoded list of the requests with an Idempotency-Key that `content` includes
 * @property {Alarm} [alarm] the room's alarm
 * @property {string} [kind] the room's kind
 * @property {StoredOutbox} [outbox] the room's unsent posts. It is absent if the room has never posted
 * @property {StoredSenders} [senders] the last post of each sender that `content` includes
 * @property {string[]} [connected] the players who were connected, each as 16 hexadecimal digits. It is absent if they are unknown
 * @property {string} [name] the room's name, if it is known. The room keeps the first name that was committed
 */
/** @typedef {Omit<State, "content"> & { content?: Uint8Array | Rope }} NewState a State to write. With a Rope, only its changes are written */
/** @typedef {{ number: number, base: number }} Version the number of a state, and that of its base if it is a delta. 0 means none */
/** @typedef {Pick<State, "requests" | "outbox" | "senders" | "kind">} Remains the parts of a state that outlive its deletion. `kind` stays only with unsent posts */
/** @typedef {{ record: Buffer, base: number, name?: string }} Pending a record to create, after the file with the room's new name if it has one */
export { newestNameFile, recordName, recordNumbers };
export declare const MAX_NAME = 64;
/** The content that distinguishes a deleted room from one without a commit. */
export declare const TOMBSTONE = "deleted";
/** The start of the name of a temporary file, which a crash can leave behind. */
export declare const TEMP_PREFIX = "tmp-";
/** Marks a wrapper of a bucket that has passed `checkStore`. @param {Bucket} bucket */
export declare const assumeChecked: (bucket: Bucket) => undefined;
/** The room has a later writer. The caller must give up the room. */
export declare class FencedError extends Error {
    /** The higher epoch that `openStore` has found. */
    storedEpoch: bigint | undefined;
    /** @param {string} folder @param {bigint} [storedEpoch] */
    constructor(folder: string, storedEpoch?: bigint);
}
/** @param {string} room */
export declare function folderName(room: string): string;
/**
 * Returns a record unless it is missing. It does not expand a delta.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} number @param {Buffer} [known] its file, if that was read already
 */
export declare function readRecord(bucket: ReadOnlyBucket, folder: string, number: number, known?: Buffer): Promise<StoredRecord | undefined>;
/**
 * Like `readRecord`, but also reads a delta's base, and returns the whole state. It returns undefined if a writer has deleted the base
 * meanwhile, and throws if the base is lost.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} number
 * @param {number} newest the highest record number that the caller knows @param {Buffer} [known] as for `readRecord`
 * @returns {Promise<StoredRecord | undefined>}
 */
export declare function readExpanded(bucket: ReadOnlyBucket, folder: string, number: number, newest?: number, known?: Buffer): Promise<StoredRecord | undefined>;
/**
 * Returns the room's name, unless it has none or a deletion has removed it.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {string[]} files @param {Buffer} [known] the newest name file, if it was read already
 */
export declare function readName(bucket: ReadOnlyBucket, folder: string, files: string[], known?: Buffer): Promise<string | undefined>;
/** The file store/id contains the store's ID as 8 hexadecimal digits and a newline. */
export declare const ID_FOLDER = "store", ID_NAME = "id";
/** @param {number} id */
export declare const formatID: (id: number) => Buffer;
/** Begins the text that `trunkline store copy` puts in place of the ID. The rest says what to do. */
export declare const CLOSED_PREFIX = "not for backends: ";
/** A bucket is unusable, and the message says what to do. */
export declare class SetupError extends Error {
}
/** Verifies that a bucket can be read, written and listed, and returns its ID. The first check creates a random ID. @param {Bucket} bucket */
export declare function checkStore(bucket: Bucket): Promise<number>;
/** Reports whether a room was ever opened, even if it was deleted since. @param {string[]} files those of its folder */
export declare const isStored: (files: string[]) => boolean;
/**
 * Waits for both, and returns the result of `call`. If both fail, it throws the error of `step`.
 * @template T @param {unknown} step @param {Promise<T>} call
 */
export declare function alongside<T>(step: unknown, call: Promise<T>): Promise<T>;
/**
 * Fences all earlier writers of a room, and returns the last committed state. The state is empty if the room has no commit.
 * It throws a FencedError if the room was opened with a higher epoch, and another error if its last commit is missing.
 * @param {Bucket} bucket @param {string} room the value of `room.id` @param {bigint} epoch
 * @returns {Promise<{ writer: Writer, state: State }>}
 */
export declare function openStore(bucket: Bucket, room: string, epoch: bigint): Promise<{
    writer: Writer;
    state: State;
}>;
/**
 * Acts like `openStore`.
 * @param {Bucket} bucket @param {string} room @param {bigint} epoch
 * @param {object} how
 * @param {Listing} [how.listing] replaces the first listing. It may be of any age, because a backend could pause after that anyway
 * @param {(storeID?: Buffer) => Promise<void>} [how.confirm] checks the store with each further listing. It gets store/id if that was read
 * @returns {Promise<{ writer: Writer, state: State }>}
 */
export declare function openListed(bucket: Bucket, room: string, epoch: bigint, { listing, confirm }: {
    listing?: Listing;
    confirm?: (storeID?: Buffer) => Promise<void>;
}): Promise<{
    writer: Writer;
    state: State;
}>;
/** Commits the states of one room in one epoch. */
export declare class Writer {
    #private;
    /**
     * @param {Bucket} bucket @param {string} folder @param {bigint} epoch
     * @param {{ name: string, data: Buffer }} seal the writer's own seal, which the next writer deletes
     * @param {{ next: number, current: Version, previous: Version }} numbers of the next record and of the two newest states
     * @param {string} [name] what the folder has as the room's name
     * @param {number} [marked] the number of the room's marker
     */
    constructor(bucket: Bucket, folder: string, epoch: bigint, seal: {
        name: string;
        data: Buffer;
    }, numbers: {
        next: number;
        current: Version;
        previous: Version;
    }, name?: string, marked?: number);
    /** How often the room was opened since its last commit, including this writer's open. */
    get opensSinceCommit(): number;
    /** What the writer's tombstone has, once that is stored. */
    get remains(): Remains | undefined;
    /** Stores a state durably. After an error it may be stored too. The caller can commit again, except after a FencedError. @param {NewState} state */
    commit(state: NewState): Promise<void>;
    /**
     * Removes the room's states and its name. One small record stays, which fences earlier writers. After an error the room is whole or
     * deleted, and the caller can delete again, except after a FencedError.
     * @param {Buffer} [requests] the keyed requests that the next open returns
     * @param {Omit<Remains, "requests">} [posts] what the next open returns of the room's posts. To change it, open the room and delete it again
     */
    delete(requests?: Buffer, posts?: Omit<Remains, "requests">): Promise<void>;
}
