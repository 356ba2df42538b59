import { Guard } from "./guard.js";
import { Loans } from "./loans.js";
import type { BuiltinWatch } from "./builtins.js";
/**
 * Freezes the parts of a state that are new since `before`, and returns the state. It throws unless the state is a JSON object or array.
 * @param {unknown} state @param {object} [before] @returns {object}
 */
export declare function seal(state: unknown, before?: object): object;
/** One function's writable state. Immer drafts the parts that the room already had, and Loans covers the objects that the function adds. */
export declare class Draft {
    #private;
    builtins: BuiltinWatch;
    /** @type {Loans} */
    loans: Loans;
    hasAssignedObjects: boolean;
    /** @param {object} before @param {BuiltinWatch} builtins */
    constructor(before: object, builtins: BuiltinWatch);
    /** @type {object} */
    get state(): object;
    set state(state: object);
    /** Returns what the function gets when it reads an object. @param {object} value @param {Guard} parent @param {string} key */
    expose(value: object, parent: Guard, key: string): any;
    /** Borrows an object that the function may write to without reading it back. @param {object} value @param {() => string} path */
    hold(value: object, path: () => string): void;
    /** Returns the one representation that a value has inside the draft. @param {unknown} value @returns {any} */
    unwrap(value: unknown): any;
    /**
     * Returns the frozen state, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
     * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
     * @param {(topic: string, warning: string) => void} warn
     */
    finish(warn: (topic: string, warning: string) => void): object;
    /** Returns the paths of the frozen objects that the function has added. Call it only after the function has failed. */
    findFrozen(): string[];
    /** Undoes the function's writes to objects outside the room. */
    close(): void;
}
