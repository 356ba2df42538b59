import { TrackedObject } from "./tracked-object.js";
import type { Draft } from "./draft.js";
export type Path = () => string;
/** The objects that one function has added to its state. */
export declare class AddedObjects {
    #private;
    isOver: boolean;
    /** @param {Draft} draft */
    constructor(draft: Draft);
    /** Returns the object that takes a value's place in this function. @param {any} value */
    resolve(value: any): any;
    /** Makes `resolve` return `object` for `alias`. @param {object} alias @param {object} object */
    alias(alias: object, object: object): void;
    /** Reports whether the object's changes are this function's. @param {TrackedObject} tracked */
    owns({ holders, readers }: TrackedObject): boolean;
    /** Returns the record of an object that needs no `add`. @param {object} value */
    find(value: object): TrackedObject | undefined;
    /**
     * Tracks an object and everything in it, and returns it or its stand-in.
     * @param {object} object @param {Path} path
     * @param {object} [replaced] the added object that it replaces. `log = [...log, x]` need not look at the old items again
     */
    add(object: object, path: Path, replaced?: object): any;
    /** Adds an object that the function goes on to use as it is, so that a stand-in would not help. @param {object} object @param {Path} path */
    addAndRead(object: object, path: Path): void;
    /** Returns what the function gets when it reads an added object back. @param {object} value @param {Path} path */
    read(value: object, path: Path): any;
    /** Call it when the function first awaits. */
    suspend(): void;
    /** Throws if a shared object was changed, and nobody can tell by which room. */
    check(): void;
    /** Restores the constants, or all objects if the function has failed. Code that outlives it gets only stand-ins. @param {boolean} hasSucceeded */
    end(hasSucceeded: boolean): void;
    /** Undoes the writes of a function that keeps running after `end`, once it settles. @param {Promise<unknown>} running */
    timeOut(running: Promise<unknown>): void;
}
