import { AddedObjects } from "./added-objects.js";
import type { BuiltinWatch } from "./prototype-pollution.js";
/** @import { BuiltinWatch } from "./prototype-pollution.js" */
/** One function's writable state. DraftNodes cover the parts that the room already had, and AddedObjects those that the function adds. */
export declare class Draft {
    #private;
    room: symbol;
    builtins: BuiltinWatch;
    warn: (topic: string, warning: string) => void;
    /** @type {AddedObjects} */
    added: AddedObjects;
    /** @param {object} before @param {symbol} room @param {BuiltinWatch} builtins @param {(topic: string, warning: string) => void} warn */
    constructor(before: object, room: symbol, builtins: BuiltinWatch, warn: (topic: string, warning: string) => void);
    /** @type {object} */
    get state(): object;
    set state(state: object);
    /**
     * Returns the frozen state, which is the same object if nothing has changed. It throws if JSON cannot hold the state.
     * The draft stays usable, because a timer that has kept a part of it would otherwise throw, and end the process.
     */
    finish(): object;
    /** Returns the paths of the frozen objects that the function has added. Call it only after the function has failed. */
    findFrozen(): string[];
}
