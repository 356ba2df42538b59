import type { Draft } from "./draft.js";
import type { Place } from "./seal.js";
/** Stands for a deleted property in a node's overlay. */
export declare const DELETED: unique symbol;
/** Returns the DraftNode behind a proxy, or undefined for any other object. @param {any} object @returns {DraftNode | undefined} */
export declare function nodeOf(object: any): DraftNode | undefined;
/** Marks an object that the function has assigned, as opposed to a part of the snapshot. */
export declare class Added {
    object: object;
    /** @param {object} object */
    constructor(object: object);
}
/**
 * The copy-on-write proxy through which a function uses one object or array of a snapshot.
 * @implements {ProxyHandler<any>}
 */
export declare class DraftNode implements ProxyHandler<any> {
    #private;
    draft: Draft;
    base: any;
    /** `base`, or a copy in which each object is a DraftNode, an Added or an untouched part of the snapshot. */
    content: any;
    /** @type {any} */
    proxy: any;
    /** How deep `base` is in its snapshot. @type {number} */
    depth: number;
    /** Where the Sealer has met the node. @type {Place | undefined} */
    place: Place | undefined;
    /**
     * Spares a copy while `content` is `base`. It has the nodes of the parts that were read, and a record's writes, but never undefined.
     * @type {Map<PropertyKey, unknown> | undefined}
     */
    overlay: Map<PropertyKey, unknown> | undefined;
    /** Whether the function has frozen or sealed the proxy. Its target then has the properties, and enforces that. */
    isLocked: boolean;
    /** Whether items may have moved to other indexes without getting nodes. */
    hasShifted: boolean;
    /** @param {Draft} draft @param {any} base @param {DraftNode} [parent] @param {string | number} [key] */
    constructor(draft: Draft, base: any, parent?: DraftNode, key?: string | number);
    /** Whether the function has changed this level, as opposed to a part of it. */
    get isWritten(): boolean;
    /** Returns the content, which is no longer `base`. */
    ownContent(): any;
    /** Like `ownContent`, for a write. */
    writableContent(): any;
    /** Returns what the function gets for a value of the content, and keeps a new node in its slot. @param {unknown} slot @param {string | number} key */
    read(slot: unknown, key: string | number): any;
    /** Like `read`, for a value that has left the content. @param {unknown} slot @param {string | number} key @returns {any} */
    release(slot: unknown, key: string | number): any;
    /** Returns what the content holds for an assigned value. @param {unknown} value @param {string | number} key */
    accept(value: unknown, key: string | number): unknown;
    /** @param {object} target @param {string | symbol} key */
    get(target: object, key: string | symbol): any;
    /** @param {any} target @param {string | symbol} key @param {unknown} value */
    set(target: any, key: string | symbol, value: unknown): boolean;
    /** @param {unknown} _ @param {string | symbol} key */
    has(_: unknown, key: string | symbol): boolean;
    /** @param {any} target @param {string | symbol} key */
    deleteProperty(target: any, key: string | symbol): boolean;
    ownKeys(): (string | symbol)[];
    /** `Object.keys` calls this for each key, so an untouched part is reported as it is, frozen. @param {object} target @param {string | symbol} key */
    getOwnPropertyDescriptor(target: object, key: string | symbol): TypedPropertyDescriptor<any> | undefined;
    getPrototypeOf(): object | null;
    /** Allows only what `Object.freeze` and `Object.seal` do. @param {object} target @param {string | symbol} key @param {PropertyDescriptor} descriptor */
    defineProperty(target: object, key: string | symbol, descriptor: PropertyDescriptor): boolean;
    setPrototypeOf(): boolean;
    /** Libraries such as Immer freeze their results, which may contain parts of the state. @param {any} target */
    preventExtensions(target: any): boolean;
    /** The path at which the function first read this part. @returns {string} */
    path(): string;
}
