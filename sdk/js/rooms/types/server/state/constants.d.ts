import type { Place } from "./seal.js";
export type Path = () => string;
/** @param {object} object */
export declare const isConstant: (object: object) => boolean;
/** Makes the plain objects that exist now constants, and reports whether the runtime could list them. It walks the whole heap. */
export declare function recordConstants(): boolean;
/** A second record would mistake the objects of running rooms for constants. @param {{ warn: (line: string) => void }} log */
export declare function recordConstantsOnce(log: {
    warn: (line: string) => void;
}): void;
/** Returns the objects that two initial states of a class have in common. @param {object} state @param {object} other */
export declare function commonParts(state: object, other: object): object[];
/**
 * Runs a room's constructor. If that changes an object that the class's initial states share, it undoes the change and throws.
 * @template T @param {string} className @param {object[]} shared @param {() => T} construct
 */
export declare function guardConstructor<T>(className: string, shared: object[], construct: () => T): T;
/** One level of an object, as it was when it was first seen. */
export declare class Origin {
    /** @type {object} */
    object: object;
    /** The room that has added it, or SEVERAL_ROOMS. A constant has none. */
    room: symbol | undefined;
    content: any;
    /** How often the constant has been reset. */
    resets: number;
    /** The last Draft that has tracked the object's parts. */
    draftID: number;
    /** Where the running Sealer has met the object. @type {Place | undefined} */
    place: Place | undefined;
    /** @param {object} object @param {symbol} room */
    constructor(object: object, room: symbol);
}
/** Watches the shared objects that one function adds to its state. */
export declare class ConstantGuard {
    #private;
    /** @param {symbol} room @param {(text: string) => void} warn */
    constructor(room: symbol, warn: (text: string) => void);
    /** Takes note of one level of an added object. @param {object} object @param {Path} path */
    note(object: object, path: Path): Origin;
    /** Takes note of the shared objects anywhere in a value that no engine will seal. @param {object} root */
    search(root: object): void;
    /** Reports whether an object must not change, so that each place in a state can get a copy of its own. @param {Origin} origin */
    isReadOnly({ object, room }: Origin): boolean;
    /** Throws if a shared object has changed. While the function awaited, another one may have reset it, and so erased the evidence. */
    check(): void;
    /** @param {boolean} hasSucceeded */
    end(hasSucceeded: boolean): void;
    /** Resets the constants that have changed, and undoes the function's writes to other shared objects. */
    undo(): void;
}
