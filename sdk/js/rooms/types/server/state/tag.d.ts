/** @import { TrackedObject } from "./tracked-object.js" */
import type { TrackedObject } from "./tracked-object.js";
/** A base class whose subclasses add their fields to an existing object. */
export declare class Existing {
    /** @param {object} object */
    constructor(object: object);
}
/** Attaches a TrackedObject to its object as a private field. No other code can see that, and it is much cheaper than a WeakMap. */
export declare class Tag extends Existing {
    #private;
    /** @param {TrackedObject} tracked */
    constructor(tracked: TrackedObject);
    /** @param {TrackedObject} tracked */
    static attach(tracked: TrackedObject): Tag | WeakMap<object, TrackedObject>;
    /** @param {object} object */
    static of(object: object): TrackedObject | undefined;
}
